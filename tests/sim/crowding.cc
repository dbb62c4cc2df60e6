#include "sim/crowding.h"

#include <fmt/format.h>

#include "daemon/host/host.h"
#include "daemon/host/past/history.h"
#include "sim/reach.h"
#include "storage/disk/disk_room.h"

namespace kinfs::sim {
namespace {

constexpr std::int64_t kCrowdedPatienceUs = 120'000'000;

/// The reclaimer reads the nodes of trees from time to time, and asks for no age.
bool spreads_blocks(const cluster::Body& body) {
  const auto* read = std::get_if<cluster::ReadBlock>(&body);
  const auto* list = std::get_if<cluster::CompareItems>(&body);
  return std::holds_alternative<cluster::WriteBlock>(body) || (read != nullptr && read->with_age) ||
         (list != nullptr && list->kind == ItemKind::kBlock);
}

}  // namespace

bool do_lines_rest(World& world) {
  constexpr std::int64_t kQuietUs = 11'000'000;
  auto last_us = world.now_us();
  world.on_send = [&](const cluster::Message& sent) { last_us = spreads_blocks(sent.body) ? world.now_us() : last_us; };
  const bool rests = world.run_until([&] { return world.now_us() - last_us > kQuietUs; }, kCrowdedPatienceUs);
  world.on_send = nullptr;
  return rests;
}

Crowding::Crowding(World& world, std::uint64_t seed) : world_(world), dice_(seed << 8) {
  // With three full hosts, some blocks would have no owner with room.
  for (int draws = 0; draws < 2; ++draws) crowded_.insert(1 + dice_() % (world.hosts() - 1));
  for (std::size_t host = 0; host < world.hosts(); ++host) {
    constexpr std::array<std::uint64_t, 3> kSmallMib{64, 128, 4096}, kLargeMib{1024, 256 << 10, 8 << 20};
    world.set_disk(host, (crowded_.contains(host) ? kSmallMib : kLargeMib).at(dice_() % 3) << 20);
  }
}

void Crowding::begin(std::int64_t within_us) {
  for (const auto host : crowded_) {
    const auto reserve = reserve_of(world_.usage(host).total_bytes);
    const auto brim = kBlockReserves * reserve + kMaxBlockBytes;
    // It is full for good, or fills up with the next blocks, or is only short.
    const auto free_bytes =
        std::array{reserve / 2 * 3, reserve / 2 * 3, brim + 100'000, brim + reserve / 2}.at(dice_() % 4);
    world_.after(static_cast<std::int64_t>(dice_() % within_us),
                 [this, host, free_bytes] { world_.leave_free(host, free_bytes); });
  }
}

void Crowding::judge_history(const std::vector<SimMount*>& mounts) {
  constexpr fs::Caller kViewer{};
  const std::string name = "holiday";
  auto& writer = *mounts.front();
  Bytes film(500'000, '.');  // more than a small disk always keeps
  const bool is_removed = run_to_end(world_, writer.save(fs::kRootNode, name, film, kViewer)) &&
                          world_.run_until([this] { return world_.idle(); }, kCrowdedPatienceUs) &&
                          run_to_end(world_, writer.files().unlink(fs::kRootNode, name, kViewer));
  world_.run_until(world_.now_us() + 2'000'000);
  // A short history gives way to new files.
  if (!is_removed || !run_to_end(world_, writer.save(fs::kRootNode, "poster", Bytes(20'000, '.'), kViewer)))
    return void(world_.complaints.insert("a host with room cannot save a film:" + world_.why_not_idle()));
  if (world_.reclaims()) world_.run_until(world_.now_us() + 20'000'000);
  judge_rest();
  for (const auto host : members_of(world_)) {
    if (world_.usage(host).full) world_.reached.insert(Case::kFullToTheEnd);
    const auto all = world_.daemon_of(host).history().versions({fs::root_directory(), name}, 0, 8);
    const auto is_lost = [&](const fs::PastVersion& one) { return one.name == name && one.is_gap(); };
    if (!crowded_.contains(host) && std::ranges::any_of(all.value(), is_lost))
      world_.complaints.insert(fmt::format("host{} has room, and drops a film from its history", host + 1));
  }
  auto removed = read_history(world_, *mounts.at(dice_() % mounts.size()), 0, {"removed"});
  if (!removed || std::ranges::count(*removed, film, &Texts::value_type::second) == 0)
    world_.complaints.insert("a removed film cannot be read" + (removed ? "" : ": " + removed.error().text));
}

void Crowding::judge_rest() {
  if (!do_lines_rest(world_)) world_.complaints.insert("the lines do not come to rest");
}

void Crowding::judge_change() {
  using enum cluster::ChangeMemberRequest::Change;
  const auto host = std::array{*crowded_.begin(), *crowded_.rbegin(), std::size_t{0}}.at(dice_() % 3);
  if (!world_.joins() || world_.gone(host)) return;
  // The last near host with room may leave later (decay.h).
  const auto has_room = [&](std::size_t other) {
    return other != host && !world_.roams(other) && !crowded_.contains(other);
  };
  const bool may_roam = std::ranges::any_of(members_of(world_), has_room);
  const auto change = world_.roams(host) ? kStay : may_roam && dice_() % 2 == 0 ? kRoam : kShare;
  const cluster::ChangeMemberRequest request{.host = world_.member(host).name, .change = change, .weight = 3};
  const auto before = world_.node(0).layout();
  std::optional<bool> is_refused;
  world_.request(0, request, 5000, [&](const auto& got) { is_refused = got && std::holds_alternative<Error>(*got); });
  const auto has_ended = [&] {
    return is_refused && (*is_refused || world_.node(0).layout() != before) && world_.idle();
  };
  if (!world_.run_until(has_ended, kCrowdedPatienceUs))
    return void(world_.complaints.insert("a change of members has no end:" + world_.why_not_idle()));
  if (!*is_refused && world_.usage(host).full) world_.reached.insert(Case::kChangeOfFullHost);
  judge_rest();
}

}  // namespace kinfs::sim
