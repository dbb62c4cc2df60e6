// Simulated hosts with mounts: three near ones, and two laptops.
#pragma once

#include <deque>

#include "daemon/host/host.h"
#include "sim/reach.h"

namespace kinfs::sim {

class FiveHosts {
 public:
  static constexpr std::size_t kServer = 0, kDesktop = 1, kThirdNearHost = 2, kLaptop = 3, kOtherLaptop = 4;
  static constexpr std::uint64_t kTop = fs::kRootNode;
  static constexpr fs::Caller kRoot{};

  explicit FiveHosts(PlantedBug bug, std::uint64_t seed = 2, std::uint32_t reclaim_after_ms = 3'600'000)
      : world({.seed = seed,
               .hosts = 5,
               .bug = bug,
               .spares_tails = false,
               .compare_interval_ms = 600'000,
               .reclaim_after_ms = reclaim_after_ms,
               .rule = kLatestRule,
               .roaming = 2,
               .has_files = true,
               .keeps_history = true}) {
    for (std::size_t host = 0; host < world.hosts(); ++host)
      mounts.emplace_back(world, host, [](const RowKey&, const Row&) {});
    wait(5);
  }
  FiveHosts(const FiveHosts&) = delete;
  FiveHosts& operator=(const FiveHosts&) = delete;
  ~FiveHosts() {
    for (auto& one : mounts) one.unmount();
    wait(15);
  }
  void wait(std::int64_t seconds) { world.run_until(world.now_us() + seconds * 1'000'000); }
  template <class T>
  T did(Task<Result<T>> call) {
    return run_to_end(world, std::move(call)).value();
  }
  std::uint64_t make_folder(std::uint64_t parent, const std::string& name, std::uint32_t mode) {
    did(mounts[kServer].files().mkdir(parent, name, mode, kRoot));
    return did(mounts[kServer].find(parent, name, kRoot));
  }
  /// Fills a batch of hints, so that the rows before and after travel apart.
  void write_much() {
    for (int i = 0; i < 70; ++i) did(mounts[kServer].save(filler, std::to_string(++files_), "filler", kRoot));
  }
  /// Whether another user can read a file with that text.
  bool shows(std::size_t host, const Bytes& text) {
    const auto texts = read_files(world, mounts[host], 1001).value();
    return std::ranges::any_of(texts, [&](const auto& file) { return file.second == text; });
  }
  Digest128 rows_of(std::size_t host) const {
    ItemSum all;
    for (std::uint16_t p = 0; p < kPartitions; ++p) all.add(world.store(host).sum(ItemKind::kRow, p).digest);
    return all.digest;
  }

  World world;
  std::deque<SimMount> mounts;
  std::uint64_t filler = 0;

 private:
  int files_ = 0;
};

}  // namespace kinfs::sim
