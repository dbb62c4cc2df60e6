#include "sim/mutex_workload.h"

#include <fmt/format.h>

#include <memory>

#include "sim/mount.h"

namespace kinfs::sim {
namespace {

constexpr std::int64_t kMutexFromUs = 1'000'000, kMutexUntilUs = 4'000'000;
constexpr std::int64_t kLongTurnUs = 500'000;  // menders look at a directory by then

struct MutexRun {
  explicit MutexRun(const WorldOptions& options) : world(options), by_directory(world.chance() < 0.5) {}
  Task<Unit> take_turns(SimMount* mount);
  void complain(const std::string& words) {
    world.trace("VIOLATION: " + words);
    if (result.violations.empty()) result.violations.push_back(words);
  }

  World world;
  const bool by_directory;
  int holders = 0;
  RunResult result;
};

Task<Unit> MutexRun::take_turns(SimMount* mount) {
  const std::string name = "turn", host = mount->client().host();
  const fs::Caller caller{0, 0, 1};
  co_await rest(world, kMutexFromUs);
  while (world.now_us() < kMutexUntilUs) {
    co_await rest(world, world.between(100, 2000));
    const auto there = co_await mount->find(fs::kRootNode, name, caller);
    if (there != 0) continue;
    auto making = by_directory ? mount->mkdir(fs::kRootNode, name, caller) : mount->make(fs::kRootNode, name, caller);
    const auto made = co_await making;
    ++result.operations;
    if (!made && made.error().code != Errc::kExists) complain(host + " cannot make the name: " + made.error().text);
    if (!made) continue;
    ++result.lines;
    world.trace(host + " has the name");
    if (++holders > 1) complain(host + " has got a name that another host holds");
    const auto dice = world.chance();
    co_await rest(world, dice < 0.15 ? kLongTurnUs : world.between(0, dice < 0.3 ? 20'000 : 300));
    --holders;
    auto removing =
        by_directory ? mount->files().rmdir(fs::kRootNode, name) : mount->files().unlink(fs::kRootNode, name, caller);
    const auto removed = co_await removing;
    world.trace(host + " has removed the name");
    if (!removed) complain(host + " cannot remove the name that it holds: " + removed.error().text);
  }
  co_return Unit{};
}

}  // namespace

RunResult run_mutex(const RunOptions& options) {
  WorldOptions w;
  w.has_files = true;
  w.seed = options.seed;
  w.hosts = std::array<std::size_t, 5>{3, 2, 3, 4, 5}[options.seed % 5];
  w.bug = options.bug;
  w.trace = options.trace;
  w.leases = !options.no_leases;
  w.rule = kLatestRule;
  w.compare_interval_ms = options.seed % 3 == 0 ? 0 : 60'000;  // with 0, mounts hear of changes and get no lease
  MutexRun run(w);
  auto& world = run.world;
  std::vector<std::unique_ptr<SimMount>> mounts;
  std::size_t ended = 0;
  for (std::size_t host = 0; host < world.hosts(); ++host) {
    mounts.push_back(std::make_unique<SimMount>(world, host, [](const RowKey&, const Row&) {}));
    spawn(run.take_turns(mounts.back().get()), [&ended](Unit) { ++ended; });
  }
  for (world.run_until(kMutexFromUs); world.now_us() < kMutexUntilUs; world.run_until(world.now_us() + 20'000)) {
    const auto from = world.random()() % world.hosts(), to = world.random()() % world.hosts();
    world.link(from, to).delay_us = world.chance() < 0.7 ? 0 : world.between(0, 10'000);
  }
  if (!world.run_until([&] { return ended == mounts.size(); }, 60'000'000)) run.complain("a call has no end");
  const auto left = run_to_end(world, mounts.front()->list(fs::kRootNode));
  if (!left || !left->empty()) run.complain("the name is there, and nobody holds it");
  for (const auto& mount : mounts) mount->die();
  world.run_until(world.now_us() + 1'000'000);  // the last calls end
  for (const auto& words : world.complaints) run.complain(words);
  run.result.counters = world.counters();
  run.result.hosts = world.hosts();
  return run.result;
}

}  // namespace kinfs::sim
