// Simulated hosts: a server, a desktop, and a laptop that has room for 40 files.
#include <fmt/format.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>

#include "daemon/base/status.h"
#include "daemon/host/host.h"
#include "daemon/host/tree/choice_keeper.h"
#include "sim/copy_checker.h"
#include "sim/reach.h"
#include "storage/disk/disk_room.h"

namespace kinfs::sim {
namespace {

constexpr std::size_t kServer = 0, kDesktop = 1, kLaptop = 2;
constexpr std::size_t kFileBytes = 20'000, kFilesThatFit = 40;
constexpr std::int64_t kDayMs = 86'400'000;

class Home {
 public:
  explicit Home(std::uint64_t seed = 3, PlantedBug bug = {}, std::uint64_t room_bytes = kFilesThatFit * kFileBytes)
      : world({.seed = seed,
               .bug = bug,
               .sync_after_ms = 3000,
               .compare_interval_ms = 600'000,
               .reclaim_after_ms = 300'000,
               .rule = kLatestRule,
               .roaming = 1,
               .room_bytes = room_bytes,
               .has_files = true,
               .keeps_history = true}) {
    std::filesystem::create_directories(folder_);
    for (std::size_t host = 0; host < world.hosts(); ++host) mounts_.emplace_back(world, host, ignored_);
    add_choices();
    wait(20);
  }
  ~Home() {
    EXPECT_EQ(world.complaints, std::set<std::string>());
    for (auto& one : mounts_) one.unmount();
    wait(12);
    world.crash(kLaptop, false);
    std::filesystem::remove_all(folder_);
  }
  void wait(std::int64_t seconds) { world.run_until(world.now_us() + seconds * 1'000'000); }
  template <class T>
  T did(Task<Result<T>> call) {
    auto out = run_to_end(world, std::move(call));
    if (!out) throw std::runtime_error(out.error().text);
    return std::move(*out);
  }
  SimMount& on(std::size_t host) { return host == kLaptop ? mounts_.back() : mounts_[host]; }
  fs::Caller new_program() { return {.thread = ++programs_}; }
  /// The new mount has nothing in its memory.
  void remount() {
    mounts_.back().die();
    mounts_.emplace_back(world, kLaptop, ignored_, mounts_.size());
  }
  void restart() {
    world.crash(kLaptop, false);
    world.restart(kLaptop);
    add_choices();
    remount();
    wait(5);
  }
  /// Returns the node of the folder, and the last name.
  std::pair<std::uint64_t, std::string> place(std::size_t host, std::string path) {
    auto folder = fs::kRootNode;
    for (auto slash = path.find('/'); slash != std::string::npos; slash = path.find('/')) {
      folder = did(on(host).find(folder, path.substr(0, slash), {}));
      path.erase(0, slash + 1);
    }
    return {folder, path};
  }
  void save(std::size_t host, const std::string& path, std::size_t bytes = kFileBytes) {
    auto& text = texts_[path] = Bytes(bytes, 'x');
    for (std::size_t at = 0; at + 1 < bytes; at += 8) text[at] = static_cast<char>(world.random()());
    const auto [folder, name] = place(host, path);
    did(on(host).save(folder, name, text, new_program()));
  }
  void rename(std::size_t host, const std::string& from, const std::string& to) {
    const auto source = place(host, from), target = place(host, to);
    did(on(host).files().rename(source.first, source.second, target.first, target.second, {}, {.thread = programs_}));
    for (const auto& path : below(from)) texts_[to + path.substr(from.size())] = texts_.extract(path).mapped();
  }
  void save_by_rename(std::size_t host, const std::string& path) {
    save(host, path + ".tmp");
    rename(host, path + ".tmp", path);
  }
  void link(const std::string& from, const std::string& to) {
    const auto source = place(kServer, from), target = place(kServer, to);
    const auto node = did(on(kServer).find(source.first, source.second, {}));
    did(on(kServer).files().link(node, target.first, target.second, {}));
    texts_[to] = texts_[from];
  }
  void fill(const std::string& path, std::size_t files, std::size_t bytes = kFileBytes) {
    const auto [folder, name] = place(kServer, path);
    did(on(kServer).mkdir(folder, name, {}));
    for (std::size_t i = 0; i < files; ++i) save(kServer, fmt::format("{}/{}", path, i), bytes);
    wait(5);
  }
  std::vector<std::string> below(const std::string& top) const {
    std::vector<std::string> out;
    for (const auto& [path, text] : texts_) {
      if (top.empty() || path == top || path.starts_with(top + "/")) out.push_back(path);
    }
    return out;
  }
  /// Whether the laptop reads the latest version.
  bool reads(const std::string& path, fs::Caller program, std::size_t bytes = 1 << 20) {
    const auto [folder, name] = place(kLaptop, path);
    const auto file = did(on(kLaptop).open(folder, name, {.read = true}, program));
    const auto text = run_to_end(world, on(kLaptop).files().read(file.handle, 0, bytes));
    on(kLaptop).files().release(file.handle);
    return text && *text == texts_.at(path).substr(0, bytes);
  }
  void use(const std::string& path) {
    EXPECT_TRUE(reads(path, new_program())) << path;
    wait(2);
  }
  void scan(const std::string& top, bool is_one_program, std::size_t bytes = 1 << 20) {
    const auto program = new_program();
    for (const auto& path : below(top)) EXPECT_TRUE(reads(path, is_one_program ? program : new_program(), bytes));
    wait(10);
  }
  /// Counts the files that open without the other hosts. That is no use: the files stay open until their mount ends.
  std::size_t offline(const std::vector<std::string>& paths) {
    wait(10);
    world.isolate(kLaptop);
    remount();
    world.wake(kLaptop);
    wait(13);
    const std::size_t count = std::ranges::count_if(paths, [&](const std::string& path) {
      const auto [folder, name] = place(kLaptop, path);
      const auto file = did(on(kLaptop).open(folder, name, {.read = true}, new_program()));
      const auto text = run_to_end(world, on(kLaptop).files().read(file.handle, 0, texts_.at(path).size()));
      return text && *text == texts_.at(path);
    });
    remount();
    reconnect();
    return count;
  }
  std::size_t offline(const char* top) { return offline(below(top)); }
  void reconnect() {
    world.heal();
    world.wake(kLaptop);
    wait(5);
  }
  void choose(const char* command, const std::string& path) { did(ask_daemon(world, kLaptop, command, {path})); }
  daemon::Status::OwnCopy status() { return world.daemon_of(kLaptop).status().own_copy; }

  World world;

 private:
  void add_choices() {
    pins_ = daemon::Pins::open(folder_).value();
    evictions_ = daemon::Pins::open(folder_, "evictions").value();
    auto& host = world.daemon_of(kLaptop);
    host.add<daemon::ChoiceKeeper>(host, env_, *pins_, *evictions_);
  }

  const std::string folder_ = testing::TempDir() + "choices-" + std::to_string(::getpid());
  const MountClient::Shows ignored_ = [](const RowKey&, const Row&) {};
  MountEnv env_{world, kLaptop};
  std::optional<daemon::Pins> pins_, evictions_;
  std::deque<SimMount> mounts_;
  std::map<std::string, Bytes> texts_;
  std::uint32_t programs_ = 0;
};

/// Returns how many percent of the files that were used in the last week open offline, over all mornings. The idle
/// hours of a day pass on the wall clocks alone.
double live_a_month(std::uint64_t seed, PlantedBug bug, int days = 30) {
  Home home(seed, bug);
  auto& world = home.world;
  std::vector<std::string> folders;
  for (int i = 0; i < 10; ++i) home.fill(folders.emplace_back(fmt::format("folder{}", i)), kFilesThatFit);
  const auto path_of = [&](std::int64_t file) { return fmt::format("{}/{}", folders[file % 10], file / 10); };
  const auto edit = [&](std::size_t host, std::int64_t file) {
    world.chance() < 0.5 ? home.save(host, path_of(file)) : home.save_by_rename(host, path_of(file));
    home.wait(3);
  };
  std::map<std::int64_t, int> used_on;
  const auto recent = [&] { return std::next(used_on.begin(), world.between(0, std::ssize(used_on) - 1))->first; };
  std::size_t wanted = 0, opened = 0;
  for (int day = 0; day < days; ++day) {
    for (std::size_t host = 0; host < world.hosts(); ++host) world.set_clock(host, day * kDayMs);
    for (int turn = 0; turn < 6; ++turn) {
      const auto file = turn < 2 ? world.between(0, 10 * kFilesThatFit - 1) : recent();
      used_on[file] = day;
      world.chance() < 0.3 ? edit(kLaptop, file) : home.use(path_of(file));
    }
    std::erase_if(used_on, [&](const auto& one) { return one.second <= day - 7; });
    if (day % 3 == 2) world.crash(kLaptop, false);
    for (const auto host : {kServer, kDesktop, kServer}) edit(host, recent());
    if (day % 5 == 4) {
      auto& folder = folders[recent() % 10];
      home.rename(kDesktop, folder, folder + "+");
      folder += "+";
    }
    if (day % 3 == 2) home.restart();
    home.wait(3);
    home.scan("", /*is_one_program=*/day % 2 == 0, day % 5 == 1 ? 4096 : kFileBytes);
    std::vector<std::string> paths;
    paths.reserve(used_on.size());
    for (const auto& [file, on] : used_on) paths.push_back(path_of(file));
    wanted += paths.size();
    opened += home.offline(paths);
    EXPECT_LE(world.store(kLaptop).usage().block_bytes, kFilesThatFit * kFileBytes) << "day " << day;
  }
  fmt::print("{} of {} files opened offline\n", opened, wanted);
  return 100.0 * static_cast<double>(opened) / static_cast<double>(wanted);
}

TEST(AMonth, TheFilesOfTheLastWeekOpenOffline) { EXPECT_GE(live_a_month(1, PlantedBug::kNone), 99); }
TEST(AMonth, FindsScansThatCountAsUse) { EXPECT_LT(live_a_month(1, PlantedBug::kCountScans, 7), 90); }
TEST(AMonth, FindsUsesThatARestartForgets) { EXPECT_LT(live_a_month(1, PlantedBug::kForgetUses, 7), 90); }

class FullLaptop : public testing::Test, public Home {
 protected:
  FullLaptop() {
    fill("archive", 2 * kFilesThatFit);
    fill("work", 3);
  }
};

TEST_F(FullLaptop, AUseGoesAlongWithMovesAndLinks) {
  for (const auto& path : below("work")) use(path);
  world.crash(kLaptop, false);
  rename(kServer, "work/0", "work/moved");
  save_by_rename(kServer, "work/moved");
  link("work/1", "archive/link");
  save(kServer, "work/1");
  link("work/2", "work/link");
  restart();
  save_by_rename(kServer, "work/2");
  EXPECT_EQ(offline("work"), 4u);
}

TEST_F(FullLaptop, AWrongClockChangesNoOrder) {
  use("work/0");
  for (const std::int64_t days : {-400, 400}) {
    world.set_clock(kLaptop, days * kDayMs);
    restart();
    scan("archive", /*is_one_program=*/true);
    EXPECT_EQ(offline("work/0"), 1u);
  }
}

TEST_F(FullLaptop, ASlowLookAtHeadsIsNoUse) {
  use("work/0");
  for (const auto& path : below("archive")) {
    EXPECT_TRUE(reads(path, new_program(), 4096));
    wait(2);
  }
  EXPECT_EQ(status().files_in_use, 1u);
}

TEST_F(FullLaptop, AFileCountsThatIsReadDuringAScan) {
  const auto backup = new_program();
  for (const auto& path : below("archive")) {
    EXPECT_TRUE(reads(path, backup));
    EXPECT_TRUE(path != "archive/30" || reads("work/0", new_program()));
  }
  save(kServer, "work/0");
  EXPECT_EQ(offline("work/0"), 1u);
  EXPECT_EQ(status().files_in_use, 1u);
}

TEST_F(FullLaptop, ADocumentOutlastsLaterReadsAndCopies) {
  save_by_rename(kLaptop, "work/0");
  for (const auto& path : below("archive")) use(path);
  for (std::size_t i = 0; i < 2 * kFilesThatFit; ++i) save(kLaptop, fmt::format("archive/copy{}", i));
  EXPECT_EQ(offline("work/0"), 1u);
  EXPECT_EQ(offline("archive/9"), 1u);  // was read last
}

TEST_F(FullLaptop, ItRestsWhileAFileInUseCannotCome) {
  use("work/0");
  world.link(kServer, kLaptop).block_delay_us = world.link(kDesktop, kLaptop).block_delay_us = 900'000'000;
  save(kServer, "work/0");
  wait(2);
  world.isolate(kLaptop);
  wait(120);
  EXPECT_EQ(status().files_stuck, 1u);
  EXPECT_GT(world.node(kLaptop).rested_ms(), 60'000);
  reconnect();
  EXPECT_EQ(offline("work/0"), 1u);
}

class Evicting : public testing::Test, public Home {
 protected:
  Evicting() {
    fill("films", 20);
    fill("work", 2);
  }
};

TEST_F(Evicting, OnlyFilesOutsideCome) {
  use("films/0");
  choose("evict", "/films");
  EXPECT_EQ(offline("films"), 0u);
  restart();
  rename(kServer, "films", "movies");
  const auto fetched = world.node(kLaptop).counters().blocks_got;
  fill("movies/new", 2);
  fill("work/new", 2);
  EXPECT_EQ(world.node(kLaptop).counters().blocks_got, fetched + 2);
  EXPECT_EQ(offline("movies"), 0u);
  EXPECT_EQ(offline("work"), 4u);
  rename(kServer, "movies/new", "out");
  rename(kServer, "work/new", "movies/in");
  EXPECT_EQ(offline("out"), 2u);
  EXPECT_EQ(offline("movies"), 0u);
  choose("unpin", "/movies");
  EXPECT_EQ(offline("movies"), 22u);
}

TEST_F(Evicting, AFileStaysAfterAReadButNotAfterAScan) {
  choose("evict", "/films");
  wait(5);
  use("films/7");
  scan("films", /*is_one_program=*/true);
  EXPECT_EQ(offline("films"), 1u);
  save(kServer, "films/7");
  EXPECT_EQ(offline("films"), 0u);
}

TEST_F(Evicting, TheNearestChoiceCounts) {
  fill("films/good", 2);
  link("films/0", "work/link");
  choose("pin", "/");
  choose("pin", "/films/good");
  choose("evict", "/films");
  choose("evict", "/work/0");
  EXPECT_EQ(offline("films"), 3u);
  EXPECT_EQ(offline("work"), 2u);
  choose("pin", "/");
  EXPECT_TRUE(status().evictions.empty());
  EXPECT_EQ(offline("films"), 22u);
}

TEST_F(Evicting, AnEvictedVolumeKeepsTheFilesInUse) {
  choose("evict", "/");
  wait(5);
  use("work/0");
  save_by_rename(kLaptop, "work/new");
  save_by_rename(kServer, "work/0");
  EXPECT_EQ(offline("work"), 2u);
  EXPECT_EQ(offline("films"), 0u);
}

TEST_F(Evicting, ALastCopyStaysUntilAnotherDiskHasIt) {
  for (const auto host : {kServer, kDesktop}) world.set_disk(host, 1 << 30, 924 << 20);
  choose("evict", "/films");
  wait(5);
  save(kLaptop, "films/own");
  EXPECT_EQ(offline("films/own"), 1u);
  EXPECT_EQ(status().evicted_still_here, 1u);
  world.set_disk(kServer, 1 << 30);
  wait(30);
  EXPECT_EQ(offline("films"), 0u);
  use("films/own");
}

TEST_F(Evicting, AnUnreadableFolderIsReportedAndWalkedAfterItsRepair) {
  const auto top =
      world.store(kLaptop).get({kVolumeHome, fs::partition_key(fs::root_directory()), fs::sort_key("films")});
  const auto films = fs::view_of(top.value(), "films").names.at(0).entry.directory_id;
  ASSERT_TRUE(world.damage_row(kLaptop, {kVolumeHome, fs::partition_key(films), fs::sort_key("7")}));
  choose("evict", "/films");
  wait(3);
  EXPECT_EQ(status().unread_folders, 1u);
  scrub_disks(world);
  wait(10);
  EXPECT_EQ(status().unread_folders, 0u);
  EXPECT_EQ(offline("films"), 0u);
}

TEST(ALaptopFullOfCopies, AWriteWaitsForTheirEviction) {
  constexpr std::uint64_t kMiB = 1 << 20;
  Home home(3, {}, 1024 * kMiB);
  home.fill("photos", 8, kMiB);
  for (const auto& path : home.below("photos")) home.use(path);
  home.choose("pin", "/photos/0");
  home.world.set_disk(kLaptop, 1024 * kMiB);
  home.wait(2);
  const auto counted = [&] {
    const auto without_copies = free_for_programs(home.world.usage(kLaptop), 0);
    return (home.did(home.on(kLaptop).files().statfs()).free_bytes - without_copies + kMiB / 2) / kMiB;
  };
  EXPECT_EQ(counted(), 0u) << "young blocks would stay if their files were removed";
  home.wait(360);
  EXPECT_EQ(counted(), 7u);
  home.world.link(kServer, kLaptop).delay_us = 300'000;
  home.world.leave_free(kLaptop, 129 * kMiB);
  home.save(kLaptop, "video", 4 * kMiB);
  EXPECT_EQ(home.offline("photos/0"), 1u);
  home.world.isolate(kLaptop);
  home.world.wake(kLaptop);
  home.wait(5);
  const auto saved = run_to_end(home.world, home.on(kLaptop).save_sparse("fits", 2, kMiB));
  EXPECT_TRUE(saved) << "a write must not wait for hosts that are away";
}

}  // namespace
}  // namespace kinfs::sim
