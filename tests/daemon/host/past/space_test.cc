// Simulated households whose server has a small disk. The checker knows only what statfs(2) has promised, and the
// contents that programs have saved.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include "daemon/base/status.h"
#include "daemon/host/host.h"
#include "fs/format/space_call.h"
#include "sim/reach.h"

namespace kinfs::sim {
namespace {

constexpr std::size_t kFilmBytes = 2 << 20;
constexpr std::int64_t kGraceS = 20;  // for which blocks stay after their version
constexpr std::uint32_t kUsualGraceS = 300;
constexpr fs::Caller kProgram{.thread = 7};

/// A server that takes 28 MiB of files, a laptop at home, and one that may travel.
class SmallServer {
 public:
  static constexpr std::size_t kServer = 0, kAtHome = 1, kTraveller = 2;
  explicit SmallServer(std::uint64_t seed = 1, PlantedBug bug = PlantedBug::kNone,
                       std::optional<std::uint64_t> laptop_room_bytes = std::nullopt, std::uint32_t grace_s = kGraceS)
      : world(options(seed, bug, laptop_room_bytes, grace_s)) {
    for (std::size_t host = 0; host < world.hosts(); ++host) {
      world.set_disk(host, host == kServer ? 64 << 20 : 1024 << 20);
      mounts.emplace_back(world, host, [](const RowKey&, const Row&) {});
    }
    wait(20);
  }
  ~SmallServer() {
    EXPECT_EQ(world.complaints, std::set<std::string>());
    for (auto& one : mounts) one.unmount();
    wait(12);
  }
  SmallServer(const SmallServer&) = delete;
  SmallServer& operator=(const SmallServer&) = delete;

  void wait(std::int64_t seconds) { world.run_until(world.now_us() + seconds * 1'000'000); }
  /// Lets the account catch up with all that has happened.
  void settle() { wait(3 * kGraceS); }
  std::uint64_t df() { return run_to_end(world, mounts[kServer].files().statfs()).value().free_bytes; }
  Bytes noise(std::size_t bytes) {
    Bytes text(bytes, '.');
    for (std::size_t at = 0; at < bytes; at += 64) text[at] = static_cast<char>(world.random()());
    return text;
  }
  /// Saves as cp(1) does, and enters the content into `files`.
  Result<Unit> save(const std::string& name, const Bytes& text, std::size_t host = kServer) {
    auto& mount = mounts[host];
    if (!files.contains(name)) (void)run_to_end(world, mount.make(fs::kRootNode, name, kProgram));
    const auto file = run_to_end(world, mount.open(fs::kRootNode, name, {.write = true, .truncate = true}, kProgram));
    if (!file) return tl::unexpected(file.error());
    Result<Unit> done = Unit{};
    for (std::size_t at = 0; done && at < text.size(); at += kChunkBytes) {
      done = run_to_end(world, mount.files().write(file->handle, at, text.substr(at, kChunkBytes), false, kProgram))
                 .map([](std::size_t) { return Unit{}; });
    }
    const auto synced = run_to_end(world, mount.files().fsync(file->handle));
    (void)run_to_end(world, mount.files().flush(file->handle, kProgram.thread));
    mount.files().release(file->handle);
    files[name] = text;
    wait(1);
    return done ? synced : done;
  }
  Texts save_films(const std::string& prefix, int count, std::size_t bytes = kFilmBytes) {
    Texts out;
    for (int i = 0; i < count; ++i) {
      const auto name = fmt::format("{}{}", prefix, i);
      const auto done = save(name, out[name] = noise(bytes));
      EXPECT_TRUE(done) << name << ": " << done.error().text;
    }
    return out;
  }
  void remove(const std::string& name) {
    EXPECT_TRUE(run_to_end(world, mounts[kServer].files().unlink(fs::kRootNode, name, {})));
    EXPECT_TRUE(run_to_end(world, mounts[kServer].client().flush()));
    files.erase(name);
  }
  /// Returns how many of these were overwritten before the first refusal, which must leave its file as it was.
  std::size_t overwrite(const Texts& old, std::size_t host = kServer) {
    std::size_t count = 0;
    for (const auto& [name, text] : old) {
      const auto done = save(name, noise(text.size()), host);
      if (!done) {
        EXPECT_EQ(done.error().code, Errc::kNoSpace);
        EXPECT_TRUE(read(mounts[host], name) == text) << name;
        break;
      }
      ++count;
    }
    return count;
  }
  void set_travelling(bool is_away) {
    is_away ? world.isolate(kTraveller) : world.heal();
    world.wake(kTraveller);
    wait(30);
  }
  /// Returns how many of these contents the server has neither in a file nor in its history.
  std::size_t lost(const Texts& wanted) {
    std::set<Bytes> texts;
    for (const auto& [path, text] : read_history(world, new_mount(), 0, {"versions"}).value_or(Texts()))
      texts.insert(text);
    return std::ranges::count_if(wanted, [&](const auto& one) { return !texts.contains(one.second); });
  }
  Result<Bytes> read(SimMount& mount, const std::string& name) {
    const auto file = run_to_end(world, mount.open(fs::kRootNode, name, {.read = true}, kProgram));
    if (!file) return tl::unexpected(file.error());
    auto text = run_to_end(world, mount.files().read(file->handle, 0, 64 << 20));
    mount.files().release(file->handle);
    return text;
  }
  /// Returns the contents of `files`, as a new mount reads them.
  Texts live_files() {
    Texts out;
    auto& reader = new_mount();
    for (const auto& [name, text] : files) out[name] = read(reader, name).value_or("unreadable");
    return out;
  }
  /// It has no blocks in its cache.
  SimMount& new_mount() {
    return mounts.emplace_back(
        world, kServer, [](const RowKey&, const Row&) {}, mounts.size());
  }
  bool reports(std::size_t host, daemon::Problem::Kind kind) {
    const auto problems = world.daemon_of(host).fresh_status().problems;
    return std::ranges::count(problems, kind, &daemon::Problem::kind) != 0;
  }

  World world;
  std::deque<SimMount> mounts;
  Texts files;

 private:
  static constexpr std::size_t kChunkBytes = 128 << 10;
  static WorldOptions options(std::uint64_t seed, PlantedBug bug, std::optional<std::uint64_t> laptop_room_bytes,
                              std::uint32_t grace_s) {
    WorldOptions out{.seed = seed,
                     .hosts = 3,
                     .compare_interval_ms = 2000,
                     .reclaim_after_ms = grace_s * 1000,
                     .rule = kLatestRule,
                     .roaming = 2,
                     .room_bytes = laptop_room_bytes,
                     .has_files = true,
                     .keeps_history = true};
    out.bug = bug;
    return out;
  }
};

/// Removes or saves a file, lets the laptop leave or return, or lets time pass.
void draw_step(SmallServer& home, int step) {
  auto& world = home.world;
  const auto some = home.files.empty() ? home.files.end()
                                       : std::next(home.files.begin(), world.between(0, std::ssize(home.files) - 1));
  const auto choice = world.between(0, 5);
  const bool has_file = some != home.files.end(), has_space = home.df() > 2 * kFilmBytes;
  if (choice == 0) return home.set_travelling(world.chance() < 0.7);
  if (choice == 1 && has_file) return home.remove(Bytes(some->first));
  if (choice == 2 && has_file && has_space) {
    const auto name = some->first;
    EXPECT_TRUE(home.save(name, home.noise(kFilmBytes)));
  } else if (choice == 3 && has_file && has_space) {  // a copy takes no space, and its removal frees none
    EXPECT_TRUE(home.save("copy", Bytes(some->second)));
    home.remove("copy");
  } else if (has_space) {
    home.save_films(fmt::format("film{}-", step), 1);
  }
}

TEST(FreeSpace, CanBeWrittenWithinSecondsAndComesBack) {
  for (std::uint64_t seed = 0; seed < 2; ++seed) {
    SmallServer home(seed, PlantedBug::kNone, std::nullopt, seed % 2 == 0 ? kGraceS : kUsualGraceS);
    const auto empty = home.df();
    for (int step = 0; step < 8; ++step) {
      SCOPED_TRACE(fmt::format("seed {}, step {}", seed, step));
      draw_step(home, step);
      home.wait(home.world.between(0, 3 * kGraceS));
      const auto began_us = home.world.now_us();
      const auto done = home.save("probe", home.noise(home.df() / 10 * 9));
      ASSERT_TRUE(done) << done.error().text;
      EXPECT_LT(home.world.now_us() - began_us, 15'000'000);
      home.remove("probe");
    }
    home.settle();
    EXPECT_GT(home.df() + home.files.size() * kFilmBytes, empty / 10 * 9) << seed;
    EXPECT_TRUE(home.live_files() == home.files) << seed;
  }
}

TEST(FreeSpace, AWriteWaitsOnlySecondsForAFileThatWasRemovedJustNow) {
  for (const auto host : {SmallServer::kServer, SmallServer::kAtHome}) {
    SmallServer home(1, PlantedBug::kNone, std::nullopt, kUsualGraceS);
    ASSERT_TRUE(home.save("old", home.noise(20 << 20), host));
    home.wait(10);
    home.remove("old");
    EXPECT_LT(home.df(), 10U << 20);
    const auto began_us = home.world.now_us();
    home.save_films("new", 1, 20 << 20);
    EXPECT_LT(home.world.now_us() - began_us, 20'000'000) << host;
    EXPECT_TRUE(home.live_files() == home.files);
  }
}

TEST(FreeSpace, ShowsAFilmThatWasWatchedAndRemovedAlsoIfTheLaptopThenLeaves) {
  SmallServer home(1, PlantedBug::kNone, std::nullopt, kUsualGraceS);
  const auto empty = home.df();
  home.save_films("old", 1, 20 << 20);
  auto& player = home.mounts[SmallServer::kTraveller];
  const auto file = run_to_end(home.world, player.open(fs::kRootNode, "old0", {.read = true}, kProgram)).value();
  home.wait(50);
  player.files().release(file.handle);
  home.wait(2);
  home.remove("old0");
  home.wait(12);
  EXPECT_GT(home.df(), empty / 10 * 9);
  home.set_travelling(true);
  EXPECT_GT(home.df(), empty / 10 * 9);
  const auto began_us = home.world.now_us();
  home.save_films("new", 1, 20 << 20);
  EXPECT_LT(home.world.now_us() - began_us, 10'000'000);
}

TEST(FreeSpace, AWriteThatWaitsDoesNotHoldUpAnInstant) {
  SmallServer home(1, PlantedBug::kNone, std::nullopt, kUsualGraceS);
  home.save_films("old", 1, 24 << 20);
  home.save_films("new", 1, 64 << 10);
  home.remove("old0");
  auto& mount = home.mounts[SmallServer::kServer];
  const auto file = run_to_end(home.world, mount.open(fs::kRootNode, "new0", {.write = true}, kProgram)).value();
  bool is_written = false;
  spawn(mount.files().write(file.handle, 0, home.noise(8 << 20), /*append=*/true, kProgram),
        [&](Result<std::size_t>&& done) { is_written = done.has_value(); });
  std::optional<fs::ChangeGate::Pause> pause;
  spawn(mount.files().pause(), [&](fs::ChangeGate::Pause&& made) { pause = made; });
  home.wait(1);
  ASSERT_TRUE(pause);
  mount.files().end_pause(*pause);
  EXPECT_FALSE(is_written);
  home.wait(20);
  EXPECT_TRUE(is_written);
  mount.files().release(file.handle);
}

TEST(FreeSpace, AWriteThatCannotFitFailsAtOnce) {
  SmallServer home;
  const auto began_us = home.world.now_us();
  EXPECT_EQ(home.save("film", home.noise(40 << 20)).error().code, Errc::kNoSpace);
  EXPECT_LT(home.world.now_us() - began_us, 10'000'000);
}

/// Returns whether a removed file that a program on `host` has opened just before can still be read after the disk has
/// filled, which happens `after_s` later.
bool open_file_outlasts_full_disk(PlantedBug bug, std::size_t host = SmallServer::kServer, std::int64_t after_s = 0) {
  SmallServer home(1, bug, 0, kUsualGraceS);
  const auto film = home.save_films("old", 1, 12 << 20).at("old0");
  home.wait(10);
  auto& reader = host == SmallServer::kServer ? home.new_mount() : home.mounts[host];
  const auto file = run_to_end(home.world, reader.open(fs::kRootNode, "old0", {.read = true}, kProgram)).value();
  home.remove("old0");
  home.wait(after_s);
  const auto promised = home.df();
  const auto began_us = home.world.now_us();
  (void)home.save("new", home.noise(24 << 20));
  if (bug == PlantedBug::kNone) {
    EXPECT_LT(promised, 20U << 20);
    EXPECT_LT(home.world.now_us() - began_us, 30'000'000);
  }
  const auto text = run_to_end(home.world, reader.files().read(file.handle, 0, film.size()));
  reader.files().release(file.handle);
  return text == film;
}

TEST(FreeSpace, AnOpenFileDoesNotGiveWay) {
  EXPECT_TRUE(open_file_outlasts_full_disk(PlantedBug::kNone));
  EXPECT_TRUE(open_file_outlasts_full_disk(PlantedBug::kNone, SmallServer::kAtHome));
  EXPECT_TRUE(open_file_outlasts_full_disk(PlantedBug::kNone, SmallServer::kAtHome, 20));
}

TEST(FreeSpace, TheCheckerFindsAnOpenFileThatGivesWay) {
  EXPECT_FALSE(open_file_outlasts_full_disk(PlantedBug::kYieldOpenFiles));
}

TEST(FreeSpace, FilesThatALaptopMayNeedGiveWayOnlyToAWriteThatWouldFail) {
  for (const bool fills_disk : {false, true}) {
    SmallServer home(1, PlantedBug::kNone, 0);
    const auto films = home.save_films("old", 10);
    home.settle();
    home.set_travelling(true);
    auto& laptop = home.mounts[SmallServer::kTraveller].files();
    for (const auto& [name, text] : films) {
      ASSERT_TRUE(run_to_end(home.world, laptop.rename(fs::kRootNode, name, fs::kRootNode, name + "-moved", {}, {})));
      home.remove(name);
    }
    home.settle();
    home.save_films("new", fills_disk ? 10 : 2);
    home.set_travelling(false);
    home.settle();
    auto& reader = home.new_mount();
    const auto whole = std::ranges::count_if(
        films, [&](const auto& one) { return home.read(reader, one.first + "-moved") == one.second; });
    EXPECT_TRUE(fills_disk ? whole >= 1 && whole <= 4 : whole == 10) << whole;
    EXPECT_EQ(home.reports(SmallServer::kServer, daemon::Problem::Kind::kLostFiles), fills_disk);
  }
}

TEST(FreeSpace, AFilmGivesWayThatALaptopHasSentJustBeforeItLeft) {
  SmallServer home;
  ASSERT_TRUE(home.save("old", home.noise(20 << 20), SmallServer::kTraveller));
  home.wait(5);
  home.set_travelling(true);
  home.settle();
  home.remove("old");
  home.settle();
  EXPECT_GT(home.df(), 20U << 20);
  home.save_films("new", 1, 20 << 20);
}

TEST(FreeSpace, AFilmGivesWayThatALaptopHasMadeAndRemovedWhileItWasAway) {
  SmallServer home(1, PlantedBug::kNone, std::nullopt, kUsualGraceS);
  home.set_travelling(true);
  ASSERT_TRUE(home.save("old", home.noise(24 << 20), SmallServer::kTraveller));
  home.wait(30);
  ASSERT_TRUE(run_to_end(home.world, home.mounts[SmallServer::kTraveller].files().unlink(fs::kRootNode, "old", {})));
  home.set_travelling(false);
  ASSERT_GT(home.world.usage(SmallServer::kServer).block_bytes, 20U << 20);
  const auto began_us = home.world.now_us();
  home.save_films("new", 1, 20 << 20);
  EXPECT_LT(home.world.now_us() - began_us, 20'000'000);
}

TEST(FreeSpace, ComesBackWhenALaptopRemovesAFilmThatDoesNotFit) {
  for (const auto laptop_room_bytes : {std::optional<std::uint64_t>(), std::optional<std::uint64_t>(0)}) {
    SmallServer home(1, PlantedBug::kNone, laptop_room_bytes, kUsualGraceS);
    ASSERT_TRUE(home.save("film", home.noise(12 << 20), SmallServer::kTraveller));
    home.wait(10);
    ASSERT_TRUE(home.save("film", home.noise(40 << 20), SmallServer::kTraveller));
    home.wait(20);
    ASSERT_TRUE(run_to_end(home.world, home.mounts[SmallServer::kTraveller].files().unlink(fs::kRootNode, "film", {})));
    home.files.clear();
    home.wait(100);
    EXPECT_FALSE(home.read(home.new_mount(), "film")) << laptop_room_bytes.has_value();
    EXPECT_GT(home.df(), 20U << 20) << laptop_room_bytes.has_value();
    home.save_films("new", 1, 20 << 20);
  }
}

TEST(FreeSpace, ASaveThatALaptopHasSentInPartIsNoFreeSpace) {
  SmallServer home;
  home.save_films("plan", 1, 1 << 20);
  home.settle();
  const auto before = home.world.usage(SmallServer::kServer).block_bytes, promised = home.df();
  auto& laptop = home.mounts[SmallServer::kTraveller];
  const auto file = run_to_end(home.world, laptop.open(fs::kRootNode, "plan0", {.write = true}, kProgram)).value();
  const auto& text = home.files["plan0"] = home.noise(20 << 20);
  ASSERT_TRUE(run_to_end(home.world, laptop.files().write(file.handle, 0, text, false, kProgram)));
  ASSERT_TRUE(run_to_end(home.world, laptop.files().flush(file.handle, kProgram.thread)));
  laptop.files().release(file.handle);
  const auto has_part = [&] { return home.world.usage(SmallServer::kServer).block_bytes > before + (8 << 20); };
  home.world.run_until(has_part, 60'000'000);
  home.set_travelling(true);
  home.settle();
  home.settle();
  ASSERT_TRUE(has_part());
  ASSERT_FALSE(home.live_files() == home.files);
  EXPECT_LT(home.df(), promised - (7 << 20));
}

TEST(FreeSpace, RemovedFilesGiveWayToTheChangesOfALaptop) {
  SmallServer home;
  const auto films = home.save_films("old", 12);
  home.settle();
  home.set_travelling(true);
  for (const auto& [name, text] : films) home.remove(name);
  home.settle();
  ASSERT_TRUE(home.save("new", home.noise(20 << 20), SmallServer::kAtHome));
  home.settle();
  home.settle();
  home.world.isolate(SmallServer::kAtHome);
  EXPECT_TRUE(home.live_files() == home.files);
}

constexpr std::size_t kSmallPhotoBytes = 512 << 10;

/// A program on `host` overwrites photos that fill the server by half, and then other programs fill the rest.
std::size_t photos_lost_to_a_bad_program(std::size_t host, PlantedBug bug) {
  SmallServer home(host, bug);
  const auto photos = home.save_films("photo", 36, kSmallPhotoBytes);
  home.save_films("letter", 1, 64 << 10);
  home.settle();
  const auto hit = home.overwrite(photos, host);
  if (bug == PlantedBug::kNone) {
    EXPECT_TRUE(hit >= 8 && hit < photos.size()) << hit;
    EXPECT_TRUE(home.reports(host, daemon::Problem::Kind::kManyOverwrites));
  }
  home.settle();
  (void)home.save("film", home.noise(16 << 20));
  home.world.isolate(SmallServer::kAtHome);
  home.world.isolate(SmallServer::kTraveller);
  return home.lost(photos);
}

TEST(Overwrites, TheLastGoodVersionsOfManyFilesStay) {
  EXPECT_EQ(photos_lost_to_a_bad_program(SmallServer::kServer, PlantedBug::kNone), 0U);
  EXPECT_EQ(photos_lost_to_a_bad_program(SmallServer::kAtHome, PlantedBug::kNone), 0U);
}

TEST(Overwrites, TheCheckerFindsVersionsThatGiveWay) {
  EXPECT_NE(photos_lost_to_a_bad_program(SmallServer::kServer, PlantedBug::kForgetOverwrites), 0U);
}

TEST(Overwrites, OtherSavesGoOnAndOneCommandOnAnyHostEndsTheProtection) {
  SmallServer home;
  auto photos = home.save_films("photo", 36, kSmallPhotoBytes);
  const auto letter = home.save_films("letter", 1, 64 << 10);
  const auto hit = home.overwrite(photos);
  photos.erase(photos.begin(), std::next(photos.begin(), static_cast<std::ptrdiff_t>(hit)));
  ASSERT_FALSE(photos.empty());
  EXPECT_EQ(home.overwrite(letter), 1U);
  home.save_films("note", 1, 64 << 10);
  home.world.crash(SmallServer::kServer, false);
  home.world.restart(SmallServer::kServer);
  home.settle();
  EXPECT_EQ(home.overwrite(photos), 0U);
  const fs::SpaceRequest allow{.verb = fs::SpaceRequest::Verb::kAllowOverwrites, .for_ns = INT64_MAX};
  ASSERT_TRUE(run_to_end(home.world, ask_daemon(home.world, SmallServer::kAtHome, fs::SpaceCall::kName,
                                                fs::SpaceCall::encode_request(allow))));
  home.wait(5);
  EXPECT_FALSE(home.reports(SmallServer::kServer, daemon::Problem::Kind::kManyOverwrites));
  EXPECT_EQ(home.overwrite(photos), photos.size());
}

TEST(Overwrites, TheProtectionEndsAfterADayAndSparesANightlyJob) {
  SmallServer home;
  home.save_films("photo", 36, kSmallPhotoBytes);
  std::vector<std::size_t> nights;
  for (std::int64_t day = 1; day <= 5; ++day) {
    nights.push_back(home.overwrite(Texts(home.files)));
    for (std::size_t host = 0; host < home.world.hosts(); ++host) home.world.set_clock(host, day * 86'400'000);
    home.settle();
    if (nights.back() == home.files.size()) break;
    home.files = home.live_files();
  }
  EXPECT_LT(nights.front(), 36U);
  EXPECT_EQ(nights.back(), 36U);
}

TEST(Overwrites, TheProtectionDoesNotHoldUpTheChangesOfALaptop) {
  SmallServer home;
  const auto photos = home.save_films("photo", 30, kSmallPhotoBytes);
  ASSERT_GE(home.overwrite(photos), 16U);
  home.settle();
  home.files.clear();
  ASSERT_TRUE(home.save("film", home.noise(home.df() + (6 << 20)), SmallServer::kAtHome));
  home.settle();
  home.world.isolate(SmallServer::kAtHome);
  home.world.isolate(SmallServer::kTraveller);
  EXPECT_TRUE(home.live_files() == home.files);
}

TEST(Overwrites, OneLargeFileCanBeRewrittenOnATightDisk) {
  SmallServer home;
  home.overwrite(home.save_films("letter", 9, 32 << 10));
  for (int round = 0; round < 4; ++round) home.save_films("image", 1, 11 << 20);
}

TEST(Overwrites, AProgramThatWritesInPlaceIsStoppedToo) {
  SmallServer home;
  const auto photos = home.save_films("photo", 36, kSmallPhotoBytes);
  home.settle();
  auto& mount = home.mounts[SmallServer::kServer];
  Result<std::size_t> done = 0U;
  std::size_t at = 0;
  for (auto one = photos.begin(); done && one != photos.end(); ++one) {
    const auto file = run_to_end(home.world, mount.open(fs::kRootNode, one->first, {.write = true}, kProgram)).value();
    for (at = 0; done && at < kSmallPhotoBytes; at += 16 << 10)
      done = run_to_end(home.world, mount.files().write(file.handle, at, home.noise(16 << 10), false, kProgram));
    (void)run_to_end(home.world, mount.files().flush(file.handle, kProgram.thread));
    mount.files().release(file.handle);
    home.wait(1);
  }
  EXPECT_FALSE(done);
  EXPECT_EQ(at, 16U << 10);  // at its first write
  EXPECT_EQ(home.lost(photos), 0U);
}

}  // namespace
}  // namespace kinfs::sim
