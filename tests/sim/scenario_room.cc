#include "sim/scenario_room.h"

#include <fmt/format.h>

namespace kinfs::sim {
namespace {

Result<void> check_spared(World& world, std::size_t host, std::int64_t ms) {
  int blocks = 0, lists = 0;
  auto before = std::exchange(world.on_send, [&](const cluster::Message& message) {
    if (const auto* compare = std::get_if<cluster::CompareItems>(&message.body))
      lists += compare->kind == ItemKind::kBlock;
    blocks += world.host_of(message.to) == host &&
              cluster::is_one_of<cluster::WriteBlock, cluster::ReadBlockReply>(message.body);
  });
  world.run_until(world.now_us() + ms * 1000);
  world.on_send = std::move(before);
  if (blocks + lists == 0) return {};
  return fail(Errc::kInvalid, fmt::format("{} blocks were sent, and {} lists of blocks asked for", blocks, lists));
}

Result<void> check_asleep(World& world, std::int64_t ms) {
  std::optional<std::size_t> writer;
  const auto began_us = world.now_us();
  auto before = std::exchange(world.on_save, [&](std::size_t host, const Batch& /*batch*/) { writer = host; });
  world.run_until([&] { return writer.has_value(); }, ms * 1000);
  world.on_save = std::move(before);
  if (!writer) return {};
  return fail(Errc::kInvalid,
              fmt::format("host {} writes after {} ms", *writer + 1, (world.now_us() - began_us) / 1000));
}

Result<void> check_settling(World& world, bool settles) {
  const auto is_settled = [&] {
    for (std::size_t host = 0; host < world.hosts(); ++host) {
      if (world.up(host) && world.node(host).layouts().changing()) return false;
    }
    return true;
  };
  if (world.run_until(is_settled, 90'000'000) == settles) return {};
  return fail(Errc::kInvalid, settles ? "the change does not come to its end" : "the change has ended");
}

Result<void> check_obstacle(World& world, std::size_t host, std::size_t full) {
  const auto& obstacle = world.node(host).obstacle();
  if (obstacle && world.host_of(obstacle->node) == full && obstacle->error.code == Errc::kNoSpace) return {};
  return fail(Errc::kInvalid, obstacle ? obstacle->error.text : "there is none");
}

}  // namespace

std::optional<Result<void>> step_of_room(World& world, const std::vector<std::string>& words) {
  const auto is = [&](const char* what, std::size_t count) { return words[0] == what && words.size() == count; };
  const auto host = [&](std::size_t at) { return std::stoul(words[at]) - 1; };
  if (is("disk", 4)) return world.leave_free(host(1), std::stoull(words[3]) << 20), Result<void>();
  if (is("syncs", 4)) return world.slow_disk(host(1), std::stol(words[3]) * 1000), Result<void>();
  if (is("asleep", 3)) return check_asleep(world, std::stol(words[2]));
  if (is("spared", 4)) return check_spared(world, host(1), std::stol(words[3]));
  if (is("members", 2) || is("members", 3)) return check_settling(world, words.back() == "settled");
  if (is("obstacle", 5)) return check_obstacle(world, host(2), host(4));
  if (is("block-hints", 7)) {
    const auto count = world.store(host(2)).block_hints(world.id_of(host(4)), 0, SIZE_MAX).value().size();
    return count == std::stoul(words[6]) ? Result<void>() : fail(Errc::kInvalid, fmt::format("there are {}", count));
  }
  return std::nullopt;
}

}  // namespace kinfs::sim
