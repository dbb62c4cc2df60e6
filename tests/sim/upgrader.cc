#include "sim/upgrader.h"

#include <fmt/format.h>

#include <algorithm>

namespace kinfs::sim {
namespace {

Levels levels_of(const RunOptions& options) { return options.levels.value_or(static_cast<Levels>(options.seed % 3)); }

}  // namespace

FormatLevel first_level(const RunOptions& options) {
  return levels_of(options) == Levels::kLatest ? kLatestLevel : FormatLevel::kLineages;
}

Upgrader::Upgrader(World& world, const std::vector<std::unique_ptr<SimMount>>& mounts, const RunOptions& options)
    : world_(world), mounts_(mounts), rises_(levels_of(options) == Levels::kRising) {}

void Upgrader::upgrade_within(std::int64_t time_us) {
  if (!rises_) return;
  for (std::size_t host = 0; host < world_.hosts(); ++host) {
    const auto daemon_us = world_.between(0, time_us);
    world_.after(daemon_us, [this, host] { world_.upgrade(host); });
    world_.after(world_.between(daemon_us, time_us), [this, host] { mounts_[host]->client().upgrade(); });
  }
  watch();
}

/// No mount is of a later release than its daemon.
FormatLevel Upgrader::common_level() const {
  auto level = kLatestLevel;
  for (const auto& mount : mounts_) level = std::min(level, mount->client().reads());
  return level;
}

void Upgrader::watch() {
  if (common_level() == kLatestLevel) return;
  for (std::size_t host = 0; host < world_.hosts(); ++host) {
    if (world_.up(host) && world_.node(host).format_level() > common_level()) {
      world_.complaints.insert(fmt::format("host{} is at a format level that not all can read", host + 1));
    }
  }
  world_.after(20'000, [this] { watch(); });
}

void Upgrader::wait_for_level() {
  const auto is_there = [this](const auto& mount) { return mount->client().level() == common_level(); };
  if (!world_.run_until([&] { return std::ranges::all_of(mounts_, is_there); }, 60'000'000)) {
    world_.complaints.insert("the format level does not rise");
  }
}

}  // namespace kinfs::sim
