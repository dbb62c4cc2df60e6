// Simulated households with the default limits of the history. Each seed draws the hosts, the files and the mishap.
// The checker knows only the contents that programs have saved, and looks for them through a mount.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include "daemon/host/host.h"
#include "daemon/host/past/history.h"
#include "sim/reach.h"

namespace kinfs::sim {
namespace {

constexpr std::uint64_t kMib = 1 << 20;
constexpr std::uint64_t kServerDisk = 64 * kMib;  // its margin is 48 MiB, so it can spare 16
constexpr std::uint64_t kLaptopDisk = 256 * kMib, kLaptopMargin = 192 * kMib;
constexpr std::size_t kPhotoBytes = 600'000;

enum class UndoBug : std::uint8_t { kNone, kAllAreSteps, kNoLonePast };

struct FamilyOptions {
  std::uint64_t seed = 1;
  std::size_t servers = 1;
  UndoBug bug = UndoBug::kNone;
  std::uint32_t reclaim_after_ms = 5000;
  std::optional<std::uint64_t> laptop_room_bytes = {};
};

/// Some servers, and one laptop.
class Family {
 public:
  explicit Family(const FamilyOptions& options)
      : world({.seed = options.seed,
               .hosts = options.servers + 1,
               .compare_interval_ms = 2000,
               .reclaim_after_ms = options.reclaim_after_ms,
               .rule = kLatestRule,
               .roaming = 1,
               .room_bytes = options.laptop_room_bytes,
               .has_files = true,
               .keeps_history = true}),
        laptop(options.servers) {
    for (std::size_t host = 0; host < world.hosts(); ++host) {
      world.set_disk(host, host == laptop ? kLaptopDisk : kServerDisk);
      mounts_.emplace_back(world, host, [](const RowKey&, const Row&) {});
      if (options.bug == UndoBug::kAllAreSteps) history(host).take_all_for_steps();
      if (options.bug == UndoBug::kNoLonePast) history(host).ignore_lone_past();
    }
    wait(20);
  }
  ~Family() {
    EXPECT_EQ(world.complaints, std::set<std::string>());
    for (auto& one : mounts_) one.unmount();
    wait(12);
  }
  Family(const Family&) = delete;
  Family& operator=(const Family&) = delete;

  void wait(std::int64_t seconds) { world.run_until(world.now_us() + seconds * 1'000'000); }
  daemon::History& history(std::size_t host) { return world.daemon_of(host).history(); }
  /// Returns the content, which is like no other.
  Bytes save(std::size_t host, const std::string& name, std::size_t bytes = kPhotoBytes) {
    Bytes text(bytes, '.');
    for (std::size_t at = 0; at < bytes; at += 64) text[at] = static_cast<char>(world.random()());
    const auto done = run_to_end(world, mounts_[host].save(fs::kRootNode, name, text, {}));
    EXPECT_TRUE(done) << name << ": " << done.error().text;
    wait(1);
    return text;
  }
  Texts save_all(std::size_t host, const std::string& prefix, std::size_t count) {
    Texts out;
    for (std::size_t i = 0; i < count; ++i) out[fmt::format("{}{}", prefix, i)];
    for (auto& [name, text] : out) text = save(host, name);
    wait(10);
    return out;
  }
  void remove(std::size_t host, const std::string& name) {
    EXPECT_TRUE(run_to_end(world, mounts_[host].files().unlink(fs::kRootNode, name, {})));
    EXPECT_TRUE(run_to_end(world, mounts_[host].client().flush()));  // the store has it before a test measures that
  }
  void rename(std::size_t host, const std::string& from, const std::string& to) {
    EXPECT_TRUE(run_to_end(world, mounts_[host].files().rename(fs::kRootNode, from, fs::kRootNode, to, {}, {})));
  }
  void travel() {
    world.isolate(laptop);
    world.wake(laptop);
    wait(30);
  }
  void come_home() {
    world.heal();
    world.wake(laptop);
    wait(30);
  }
  void restart_laptop() {
    mounts_[laptop].die();
    world.crash(laptop, false);
    world.restart(laptop);
    mounts_.emplace_back(
        world, laptop, [](const RowKey&, const Row&) {}, mounts_.size());
    wait(30);
  }
  /// Returns the index of the mount that was made last, which save() takes in place of a host.
  std::size_t last_mount() const { return mounts_.size() - 1; }
  /// Returns how many of these contents are neither in a file nor in the history.
  std::size_t lost(const Texts& wanted) {
    const auto found = read_history(world, mounts_.front(), 0, {"versions"});
    EXPECT_TRUE(found) << found.error().text;
    std::set<Bytes> texts;
    for (const auto& [path, text] : found.value_or(Texts())) texts.insert(text);
    return std::ranges::count_if(wanted, [&](const auto& one) { return !texts.contains(one.second); });
  }
  /// Returns how many of these files the laptop cannot read now.
  std::size_t evicted(const Texts& files) {
    auto& fresh = mounts_.emplace_back(
        world, laptop, [](const RowKey&, const Row&) {}, mounts_.size());
    const std::size_t count = std::ranges::count_if(files, [&](const auto& one) {
      return run_to_end(world, fresh.read(fs::kRootNode, one.first, {})).value_or(Bytes()) != one.second;
    });
    return count;
  }

  World world;
  const std::size_t laptop;

 private:
  std::deque<SimMount> mounts_;
};

/// Returns the number of lost photos. They take more than a tenth of a server's disk, and fit on it twice.
std::size_t lost_by_mishap(std::uint64_t seed, UndoBug bug) {
  Family home({.seed = seed, .servers = 1 + seed / 3 % 3, .bug = bug});
  auto& world = home.world;
  const auto host = static_cast<std::size_t>(world.between(0, static_cast<std::int64_t>(home.laptop)));
  const auto photos = home.save_all(host, "photo", 13);
  if (world.chance() < 0.5) home.travel();
  for (const auto& [name, text] : photos) {
    if (seed % 3 == 0) home.remove(host, name);
    if (seed % 3 == 1) home.save(host, name);
    if (seed % 3 == 2) home.save(host, "new"), home.rename(host, "new", name);
  }
  home.wait(5);
  home.come_home();
  home.save(0, "later");
  // With the planted bug, only the laptop's larger disk may still have them.
  if (host != home.laptop) world.isolate(home.laptop);
  home.wait(30);
  return home.lost(photos);
}

TEST(Undo, HoldsWhileTheDisksHaveRoom) {
  for (std::uint64_t seed = 0; seed < 9; ++seed) EXPECT_EQ(lost_by_mishap(seed, UndoBug::kNone), 0U) << seed;
}

TEST(Undo, TheCheckerFindsATenthThatLimitsAllVersions) {
  EXPECT_TRUE(std::ranges::any_of(std::array{0U, 1U, 2U, 3U, 4U, 5U},
                                  [](unsigned seed) { return lost_by_mishap(seed, UndoBug::kAllAreSteps) != 0; }));
}

TEST(Undo, OnlyTheStepsOfAFileThatIsSavedAgainAndAgainKeepToATenth) {
  Family home({});
  home.travel();
  const Texts early{{"first", home.save(0, "database")}, {"removed", home.save(0, "photo")}};
  home.remove(0, "photo");
  Texts steps;
  for (int i = 0; i < 20; ++i) steps[std::to_string(i)] = home.save(0, "database");
  home.wait(5);
  EXPECT_EQ(home.lost(early), 0U);
  const auto kept = steps.size() - home.lost(steps) - 2;  // one is live, and one is the second state of its run
  EXPECT_LE(kept * kPhotoBytes, kServerDisk / 10);
  EXPECT_GT((kept + 2) * kPhotoBytes, kServerDisk / 10);
}

TEST(Undo, AFullDiskTakesOnlyItsMarginAlthoughTheBlocksGoLate) {
  Family home({.reclaim_after_ms = 300'000});
  home.travel();
  home.world.set_disk(0, 128 * kMib);  // its margin is 96 MiB, and it is full below 64
  const auto photos = home.save_all(0, "photo", 70);
  for (const auto& [name, text] : photos) home.remove(0, name);
  home.wait(5);
  home.world.leave_free(0, 63 * kMib);
  home.wait(130);
  EXPECT_NEAR(static_cast<double>(home.lost(photos)), 33.0 * kMib / kPhotoBytes, 1.5);
}

TEST(Undo, ALaptopWithoutRoomFollowsAServerThatGivesUpVersions) {
  Family home({.laptop_room_bytes = 0});
  const auto old = home.save_all(0, "old", 25);
  for (const auto& [name, text] : old) home.remove(0, name);
  home.wait(20);
  ASSERT_EQ(home.lost(old), 0U);
  home.save_all(0, "new", 15);
  EXPECT_GT(home.world.usage(0).free_bytes, 46 * kMib);
  EXPECT_LT(home.lost(old), 15U);
}

struct Trip {
  std::size_t lost_photos = 0, evicted_films = 0, lost_files = 0;
};

/// The laptop is full of the server's films. Offline, its user saves five photos, removes them, and saves more.
Trip remove_photos_on_a_trip(std::uint64_t seed, UndoBug bug) {
  Family home({.seed = seed, .servers = 1 + seed % 2, .bug = bug});
  auto files = home.save_all(0, "film", 12);
  home.travel();
  const auto photos = home.save_all(home.laptop, "photo", 5);
  for (const auto& [name, text] : photos) home.remove(home.laptop, name);
  home.world.leave_free(home.laptop, kLaptopMargin);
  auto later = home.save_all(home.laptop, "card", static_cast<std::size_t>(home.world.between(6, 10)));
  const auto evicted_films = home.evicted(files);
  EXPECT_EQ(home.evicted(later), 0U);
  home.world.set_disk(home.laptop, kLaptopDisk);
  home.come_home();
  files.merge(later);
  return {home.lost(photos), evicted_films, home.lost(files)};
}

TEST(LonePast, OutlastsCopiesOfItsOwnSize) {
  for (std::uint64_t seed = 0; seed < 4; ++seed) {
    const auto trip = remove_photos_on_a_trip(seed, UndoBug::kNone);
    EXPECT_EQ(trip.lost_photos + trip.lost_files, 0U) << seed;
    EXPECT_TRUE(trip.evicted_films >= 3 && trip.evicted_films <= 6) << seed << ": " << trip.evicted_films;
  }
}

TEST(LonePast, TheCheckerFindsALaptopThatPrefersItsCopies) {
  EXPECT_NE(remove_photos_on_a_trip(0, UndoBug::kNoLonePast).lost_photos, 0U);
}

TEST(LonePast, GoesOnceNoCopyIsLeft) {
  Family home({});
  const auto films = home.save_all(0, "film", 1);
  home.travel();
  const auto photos = home.save_all(home.laptop, "photo", 8);
  for (const auto& [name, text] : photos) home.remove(home.laptop, name);
  home.world.leave_free(home.laptop, kLaptopMargin);
  const auto later = home.save_all(home.laptop, "card", 6);
  EXPECT_EQ(home.evicted(films), 1U);
  EXPECT_EQ(home.evicted(later), 0U);
  EXPECT_LT(home.history(home.laptop).state().bytes, 6 * kPhotoBytes);
}

TEST(LonePast, APastThatTheServerHasEvictsNothing) {
  for (const auto& [is_from_laptop, goes_at_home] : {std::pair(false, false), {true, false}, {true, true}}) {
    Family home({});
    const auto films = home.save_all(0, "film", 6);
    const auto photos = home.save_all(is_from_laptop ? home.laptop : 0, "photo", 5);
    if (!goes_at_home) home.travel();
    for (const auto& [name, text] : photos) home.remove(home.laptop, name);
    home.wait(10);
    if (goes_at_home) home.travel();
    home.world.leave_free(home.laptop, kLaptopMargin);
    home.save_all(home.laptop, "card", 6);
    EXPECT_EQ(home.evicted(films), 0U);
    home.world.set_disk(home.laptop, kLaptopDisk);
    home.come_home();
    EXPECT_EQ(home.lost(photos), 0U);
  }
}

TEST(LonePast, ARestartDoesNotForgetWhatWasSent) {
  Family home({});
  const auto films = home.save_all(0, "film", 6);
  for (const auto& [name, text] : home.save_all(home.laptop, "photo", 5)) home.remove(home.laptop, name);
  home.wait(10);
  home.restart_laptop();
  home.travel();
  home.world.leave_free(home.laptop, kLaptopMargin);
  home.save_all(home.last_mount(), "card", 6);
  EXPECT_EQ(home.evicted(films), 0U);
}

TEST(LonePast, EvictsNeitherPinnedFilesNorLastCopies) {
  for (const bool has_new_disk : {false, true}) {
    Family home({});
    auto& world = home.world;
    auto films = home.save_all(0, "film", 6);
    if (has_new_disk) {
      world.link(home.laptop, 0).block_delay_us = 900'000'000;
      world.empty_disk(0);
      world.restart(0);
      home.wait(20);
    } else {
      std::set<Bytes> ids;
      for (const auto& key : world.store(home.laptop).block_keys()) ids.insert(key.file_id);
      world.daemon_of(home.laptop).node().pin(ids, 0);
    }
    home.travel();
    for (const auto& [name, text] : home.save_all(home.laptop, "photo", 5)) home.remove(home.laptop, name);
    world.leave_free(home.laptop, kLaptopMargin);
    home.save_all(home.laptop, "card", 6);
    EXPECT_EQ(home.evicted(films), 0U) << has_new_disk;
  }
}

}  // namespace
}  // namespace kinfs::sim
