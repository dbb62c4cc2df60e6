#include "sim/decay.h"

#include <fmt/format.h>

#include "daemon/base/history_handover.h"
#include "sim/copy_checker.h"
#include "sim/reach.h"

namespace kinfs::sim {

Decay::Decay(World& world, Kinds kinds, std::size_t mounted) : world_(world), kinds_(kinds) {
  if (kinds.leaves && world.hosts() > mounted) leaver_ = world.hosts() - 1;
  frail_ = leaver_.value_or(world.between(0, static_cast<std::int64_t>(world.hosts()) - 1));
}

HostSet Decay::near_hosts_but(std::size_t host) const {
  auto out = members_of(world_);
  std::erase_if(out, [&](std::size_t other) { return other == host || world_.roams(other); });
  return out;
}

// --- While the programs work ---

void Decay::begin(std::int64_t end_us, std::function<void(std::size_t host)> on_new_disk) {
  end_us_ = end_us;
  on_new_disk_ = std::move(on_new_disk);
  const auto delay_us = world_.between(0, end_us - world_.now_us());
  if (kinds_.rot) rot_spare_blocks();
  if (leaver_) return world_.after(delay_us, [this] { dismiss(*leaver_); });
  // A host with an empty disk relies on its clock for new numbers.
  if (kinds_.new_disks && kinds_.clock_ms == 0) world_.after(delay_us, [this] { replace_spare_disk(); });
}

void Decay::saved(std::size_t host, const Batch& batch) {
  if (!kinds_.new_disks || world_.now_us() >= end_us_) return;
  for (const auto& [key, row] : batch.rows) {
    for (const auto& version : row.versions) histories_[{key, version.event}].insert(host);
  }
}

void Decay::lost_power(std::size_t host) {
  if (host == frail_) return;
  for (auto& [version, hosts] : histories_) hosts.erase(host);
}

bool Decay::has_spare(const BlockKey& key) const {
  return std::ranges::any_of(near_hosts_but(frail_), [&](std::size_t host) { return world_.store(host).synced(key); });
}

void Decay::rot_spare_blocks() {
  if (world_.now_us() >= end_us_) return;
  for (const auto& key : world_.store(frail_).block_keys()) {
    if (world_.chance() < 0.3 && has_spare(key) && world_.store(frail_).get_block(key)) {
      world_.damage_block(frail_, key);
      world_.reached.insert(Case::kRotAtWork);
    }
  }
  world_.after(world_.between(100'000, 1'500'000), [this] { rot_spare_blocks(); });
}

bool Decay::is_disk_spare() const {
  const auto others = near_hosts_but(frail_);
  if (others.empty() || !world_.all_know_what(frail_)) return false;
  for (const auto& [version, hosts] : histories_) {
    if (hosts.contains(frail_) && common(hosts, others).empty()) return false;
  }
  return std::ranges::all_of(world_.store(frail_).block_keys(), [&](const BlockKey& key) {
    return std::ranges::any_of(others, [&](std::size_t host) { return *world_.store(host).has_block(key); });
  });
}

void Decay::replace_spare_disk() {
  if (world_.now_us() >= end_us_) return;
  if (!is_disk_spare()) return world_.after(200'000, [this] { replace_spare_disk(); });
  for (const auto host : near_hosts_but(frail_)) world_.write_back(host);
  world_.renew_disk(frail_);
  world_.reached.insert(Case::kNewDiskAtWork);
  on_new_disk_(frail_);
  world_.after(world_.between(50'000, 2'000'000), [this] { world_.restart(frail_); });
}

/// Returns whether no version stays behind.
Task<bool> Decay::hand_history_over(std::size_t host) {
  using daemon::HandoverCall;
  for (daemon::HandoverRequest request{.moves_blocks = true};;) {
    auto asking = ask_daemon(world_, host, HandoverCall::kName, HandoverCall::encode_request(request));
    const auto answer = co_await asking;
    const auto report = answer.and_then(HandoverCall::decode_response);
    if (!report || !report->left_behind.empty()) co_return false;
    request = report->rest;
    if (request.next == 0) co_return true;
  }
}

/// Does as `kinfs leave`, until the host has gone: it may be down, and a power cut may take the request.
Task<Unit> Decay::leave(std::size_t host) {
  const auto name = world_.member(host).name;
  for (; !world_.gone(host); world_.retire_who_left()) {
    bool is_ready = !world_.says_gone(host, name);
    // In the last phase the history has been judged, and the heirs may be short of room for it.
    if (is_ready && !is_finishing_) is_ready = co_await hand_history_over(host);
    if (is_ready) world_.request(host, cluster::ChangeMemberRequest{name}, 5000, [](const auto&) {});
    co_await rest(world_, 300'000);
  }
  co_return Unit{};
}

void Decay::dismiss(std::size_t host) {
  spawn(leave(host), [this](Unit) { world_.reached.insert(Case::kLeave); });
}

// --- The last phase ---

void Decay::write_photos(SimMount& mount) {
  for (const auto* name : {"photo1", "photo2"}) {
    const auto stride = world_.chance() < 0.3 ? kSpanBytes : BlockTree::kLeafBytes;
    const auto done = run_to_end(world_, mount.save_sparse(name, 2, stride));
    if (!done) world_.complaints.insert("a photo cannot be saved: " + done.error().text);
  }
}

void Decay::rot_but_on(const TrueFile::Block& block, const HostSet& spared) {
  for (const auto host : block.holders) {
    // Files may share the block, and a second flip would mend it.
    if (!spared.contains(host) && world_.store(host).get_block(block.key)) world_.damage_block(host, block.key);
  }
}

void Decay::rot_files() {
  for (const auto& file : files_on_disks(world_, members_of(world_))) {
    const auto dice = world_.chance();
    if (dice < 0.3 && !file.blocks.empty()) rot_but_on(any_of(file.blocks), {});
    for (const auto& block : file.blocks) {
      if (dice > 0.4 && !block.holders.empty()) rot_but_on(block, {any_of(block.holders)});
    }
  }
}

/// A host must not take last copies away. It says that the others are full, and a person frees their disks.
void Decay::make_room_for(std::size_t leaver) {
  const auto is_decided = [&] {
    if (world_.gone(leaver)) return true;
    const auto& obstacle = world_.node(leaver).obstacle();
    return obstacle && obstacle->error.code == Errc::kNoSpace;
  };
  if (!world_.run_until(is_decided, 120'000'000)) world_.complaints.insert("a leave has no end, and names no reason");
  if (world_.gone(leaver)) return;
  for (const auto host : near_hosts_but(leaver)) world_.set_disk(host, world_.usage(host).total_bytes);
}

void Decay::remove_host() {
  const auto host = any_of(members_of(world_));
  const auto others = near_hosts_but(host);
  if (others.empty()) return;
  if (world_.chance() < 0.5) {
    leaver_ = host;
    dismiss(host);
    const auto is_crowded = [this](std::size_t other) { return world_.usage(other).free_bytes < (256 << 20); };
    if (std::ranges::all_of(others, is_crowded)) make_room_for(host);
  } else {
    world_.lose_for_good(host);
    const auto& name = world_.member(host).name;
    const cluster::ChangeMemberRequest request{name, cluster::ChangeMemberRequest::Change::kExcuse, /*force=*/true};
    const auto asked = any_of(others);
    for (int tries = 0; tries < 20 && !world_.says_gone(asked, name); ++tries) {
      world_.request(asked, request, 5000, [](const auto&) {});
      world_.run_until(world_.now_us() + 500'000);
    }
  }
  await_copying();
}

void Decay::replace_any_disk() {
  const auto members = members_of(world_);
  if (members.size() < 2) return;
  for (const auto host : members) world_.set_clock(host, kinds_.clock_ms);
  const auto host = any_of(members);
  world_.renew_disk(host);
  world_.run_until(world_.now_us() + 100'000);
  world_.restart(host);
  world_.reached.insert(Case::kNewDisk);
  await_copying();
}

void Decay::await_copying() {
  const auto is_whole = [this](std::size_t host) {
    return world_.node(host).knows_members() && world_.node(host).incomplete() == 0 &&
           !world_.node(host).may_lack_blocks();
  };
  for (int looks = 0; looks < 1200; ++looks) {
    world_.run_until(world_.now_us() + 100'000);
    if (!is_busy() && std::ranges::all_of(members_of(world_), is_whole) && world_.idle()) return;
  }
  world_.complaints.insert("the copying has no end:" + world_.why_not_idle());
}

void Decay::check() {
  if (!world_.complaints.empty()) return;
  const auto members = members_of(world_);
  auto running = members, without = members;
  std::erase_if(running, [this](std::size_t host) { return !world_.up(host); });
  std::erase_if(without, [this](std::size_t) { return world_.chance() < 0.5; });
  for (const auto& file : check_copies(world_, {{any_of(running), without}})) {
    if (file.copies_on(members) == 0) world_.reached.insert(Case::kLostFile);
    if (file.is_split_among(members)) world_.reached.insert(Case::kSplitFile);
  }
}

void Decay::finish(SimMount& mount) {
  is_finishing_ = true;
  if (kinds_.rot) write_photos(mount);
  mount.die();
  await_copying();
  if (kinds_.rot) rot_files();
  if (kinds_.leaves && !leaver_) {
    remove_host();
  } else if (kinds_.new_disks && !world_.reached.contains(Case::kNewDiskAtWork)) {
    replace_any_disk();
  }
  const auto members = members_of(world_);
  if (kinds_.rot) {
    // Only a full disk keeps the scrub from mending what it can.
    const auto share = world_.chance() < 0.6 ? 0.9 : 0;
    for (const auto host : members) world_.fill_disk(host, world_.chance() < share);
    scrub_disks(world_);
  }
  check();
  if (members.size() < 2 || !(kinds_.rot || kinds_.new_disks) || world_.chance() < 0.6) return;
  const auto absent = any_of(members);
  world_.trace(fmt::format("host{} goes away", absent + 1));
  world_.chance() < 0.5 ? world_.isolate(absent) : world_.crash(absent, /*power_cut=*/false);
  for (const auto host : members) world_.wake(host);
  world_.run_until(world_.now_us() + 2'000'000);
  world_.reached.insert(Case::kAbsentHost);
  check();
}

}  // namespace kinfs::sim
