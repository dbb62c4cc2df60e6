// The history on simulated hosts with unequal disks. Unless a test changes them, the disks have 1 TiB.
#include <gtest/gtest.h>

#include "cluster/core/upkeep/tree_shape.h"
#include "daemon/base/history_handover.h"
#include "daemon/host/host.h"
#include "daemon/host/past/history.h"
#include "fs/restore/restore.h"
#include "sim/crowding.h"
#include "sim/reach.h"

namespace kinfs::sim {
namespace {

constexpr std::uint64_t kSmallDisk = 32 << 20;  // it sheds below 18 MiB, and its history always keeps 128 KiB
constexpr std::uint64_t kFilmBytes = 500'000;

struct Household {
  explicit Household(std::size_t hosts = 3, PlantedBug bug = PlantedBug::kNone, bool joins = false)
      : world({.seed = 4,
               .hosts = hosts,
               .bug = bug,
               .compare_interval_ms = 2000,
               .reclaim_after_ms = 5000,
               .joins = joins,
               .rule = kLatestRule,
               .has_files = true,
               .keeps_history = true}) {
    wait(5);
    for (std::size_t host = 1; joins && host < hosts; ++host) {
      world.request(0, cluster::AdmitRequest{world.member(host)}, 5000, [this, host](const auto& answer) {
        world.join(host, std::get<cluster::Admitted>(answer.value()).members);
      });
      wait(15);
    }
  }
  ~Household() {
    EXPECT_EQ(world.complaints, std::set<std::string>());
    mount.unmount();
    wait(2);
  }
  Household(const Household&) = delete;
  Household& operator=(const Household&) = delete;

  void wait(std::int64_t seconds) { world.run_until(world.now_us() + seconds * 1'000'000); }
  daemon::History& history(std::size_t host) { return world.daemon_of(host).history(); }
  void set_days(std::size_t host, int days) {
    EXPECT_TRUE(history(host).set_limits({.days = days}));
    wait(2);
  }
  void save(const std::string& name, std::size_t bytes = kFilmBytes) {
    EXPECT_TRUE(run_to_end(world, mount.save(fs::kRootNode, name, Bytes(bytes, '.'), {})));
    wait(1);
  }
  void remove_films(int count) {
    for (int i = 0; i < count; ++i) {
      const auto name = "film" + std::to_string(i);
      save(name);
      EXPECT_TRUE(run_to_end(world, mount.files().unlink(fs::kRootNode, name, {})));
    }
    wait(2);
  }
  /// The disk takes rows, and no blocks even after the films have gone.
  void fill(std::size_t host) {
    world.set_disk(host, kSmallDisk);
    world.leave_free(host, 9 << 20);
  }
  std::uint64_t films_on(std::size_t host) const { return world.usage(host).block_bytes / kFilmBytes; }
  std::size_t readable_films() {
    const auto texts = read_history(world, mount, 0, {"removed"});
    EXPECT_TRUE(texts) << texts.error().text;
    return texts.value_or(Texts()).size();
  }
  /// Returns the number of versions that `kinfs leave` would name on the first host.
  std::size_t left_behind() {
    using daemon::HandoverCall;
    auto asking = ask_daemon(world, 0, HandoverCall::kName, HandoverCall::encode_request({.moves_blocks = true}));
    return run_to_end(world, std::move(asking)).and_then(HandoverCall::decode_response).value().left_behind.size();
  }
  fs::PastVersion record_of(std::size_t host, const std::string& name) {
    auto all = history(host).versions({fs::root_directory(), name}, 0, 8).value();
    std::erase_if(all, [&](const fs::PastVersion& one) { return one.name != name || one.size != kFilmBytes; });
    return all.at(0);
  }

  World world;
  SimMount mount{world, 0, [](const RowKey&, const Row&) {}};
};

TEST(UnequalDisks, AFullHostShedsOnlyItsOwnCopiesOfTheHistory) {
  Household home;
  home.save("live");
  home.remove_films(3);
  home.fill(2);
  home.wait(70);
  EXPECT_EQ(home.films_on(2), 1U);
  EXPECT_EQ(home.readable_films(), 3U);
  for (const std::size_t host : {0, 1, 2}) EXPECT_FALSE(home.history(host).state().is_shortened);
  home.world.set_disk(2, 1 << 30);
  home.wait(15);
  EXPECT_EQ(home.films_on(2), 4U);
}

TEST(UnequalDisks, ASmallDiskKeepsWhatItCanSpareAlsoAfterARestart) {
  Household home;
  home.world.set_disk(2, kSmallDisk);
  home.remove_films(10);
  home.wait(40);
  EXPECT_EQ(home.films_on(2), 10U);
  home.world.leave_free(2, 17 << 20);
  home.wait(40);
  EXPECT_GE(home.world.usage(2).free_bytes, 18U << 20);
  EXPECT_TRUE(do_lines_rest(home.world));
  const auto before = home.world.counters().blocks_exchanged;
  home.world.crash(2, /*power_cut=*/false);
  home.world.restart(2);
  home.wait(20);
  EXPECT_EQ(home.world.counters().blocks_exchanged, before);
  EXPECT_EQ(home.readable_films(), 10U);
  EXPECT_FALSE(home.history(2).state().is_shortened);
  EXPECT_TRUE(home.history(2).state().take_room(kSmallDisk));
}

TEST(UnequalDisks, ARestoredFileGetsItsCopyBack) {
  Household home;
  home.world.leave_free(2, 200 << 20);
  home.remove_films(2);
  home.wait(40);
  ASSERT_EQ(home.films_on(2), 0U);
  const auto ask = [&](Bytes question) { return ask_daemon(home.world, 0, fs::kPastCommand, {std::move(question)}); };
  auto& files = home.mount.files();
  fs::PastTree past(home.mount.client(), files.shared().env, files.shared().rows, ask, 0, 0, 0);
  fs::Restores restores(files, &past);
  settle::RestoreCall call;
  call.set_path("film0");
  home.world.link(0, 2).block_delay_us = home.world.link(1, 2).block_delay_us = 900'000'000;  // the first fetches fail
  do {
    call.set_plan(run_to_end(home.world, restores.answer(call, user_with(0))).value().plan());
  } while (call.plan() != 0);
  home.wait(30);
  EXPECT_EQ(home.films_on(2), 0U);
  home.world.heal();
  home.wait(30);
  EXPECT_EQ(home.films_on(2), 1U);
}

TEST(UnequalDisks, ANewerServerKeepsTheVersionsWhileTheirHostIsAway) {
  Household home(2);
  home.set_days(0, 0);
  home.remove_films(2);
  home.set_days(0, 30);
  home.fill(1);
  home.wait(40);
  EXPECT_EQ(home.films_on(1), 0U);
  home.world.crash(1, /*power_cut=*/false);
  home.wait(60);
  EXPECT_EQ(home.readable_films(), 2U);
}

TEST(UnequalDisks, AVersionThatNoHostAdoptsIsALastCopy) {
  Household home(2);
  home.set_days(0, 0);
  home.remove_films(2);
  home.fill(1);
  home.wait(25);
  EXPECT_EQ(home.films_on(1), 2U);
  home.wait(45);
  EXPECT_EQ(home.films_on(1), 0U);
  EXPECT_TRUE(home.record_of(1, "film0").is_gap());
}

TEST(UnequalDisks, AFullHostKeepsTheRecordsOfShedVersionsWhileTheServerIsAway) {
  Household home(2);
  home.remove_films(2);
  home.fill(0);
  home.wait(40);
  home.world.crash(1, /*power_cut=*/false);
  home.wait(70);
  EXPECT_FALSE(home.history(0).state().is_shortened);
}

TEST(UnequalDisks, AShedVersionLeavesAGapOnceNoHostHasIt) {
  Household home;
  home.remove_films(2);
  home.world.leave_free(0, 200 << 20);
  home.wait(40);
  ASSERT_EQ(home.films_on(0), 0U);
  home.world.crash(2, /*power_cut=*/false);
  home.world.empty_disk(1);
  home.world.restart(1);
  home.wait(60);
  EXPECT_FALSE(home.record_of(0, "film0").is_gap());
  home.world.empty_disk(2);
  home.world.restart(2);
  home.wait(60);
  EXPECT_TRUE(home.record_of(0, "film0").is_gap());
  EXPECT_TRUE(home.history(0).state().is_shortened);
}

TEST(UnequalDisks, AServerThatLeavesNamesTheVersionsThatOnlyItHasRoomFor) {
  Household home(2);
  home.world.leave_free(1, 200 << 20);
  home.remove_films(2);
  home.wait(40);
  EXPECT_EQ(home.left_behind(), 2U);
  home.world.set_disk(1, 4ULL << 30, (4096ULL - 300) << 20);  // it neither sheds nor fetches
  home.wait(10);
  EXPECT_EQ(home.left_behind(), 2U);
}

TEST(UnequalDisks, ALeaveWaitsWithItsHistoryUntilTheHeirHasRoomOrItIsDropped) {
  for (const bool drops : {false, true}) {
    Household home(2, PlantedBug::kNone, /*joins=*/true);
    auto& world = home.world;
    world.leave_free(0, 100 << 20);
    home.wait(5);
    home.remove_films(2);
    home.wait(30);
    ASSERT_EQ(home.films_on(0), 0U);
    world.request(1, cluster::ChangeMemberRequest{world.member(1).name}, 5000, [](const auto&) {});
    home.wait(30);
    ASSERT_FALSE(world.node(1).has_left());
    EXPECT_EQ(world.node(1).obstacle().value().error.code, Errc::kNoSpace);
    drops ? home.set_days(1, 0) : world.set_disk(0, 1 << 30);
    home.wait(80);
    EXPECT_TRUE(world.node(1).has_left());
    EXPECT_EQ(home.films_on(0), drops ? 0U : 2U);
  }
}

TEST(UnequalDisks, AHostDoesNotRelyOnOneWithFewerDays) {
  Household home(2);
  home.set_days(1, 90);
  home.remove_films(2);
  home.world.leave_free(1, 200 << 20);
  home.wait(40);
  EXPECT_EQ(home.films_on(1), 2U);
}

TEST(UnequalDisks, AnAdoptionEndsWhenTheHeirGetsFewerDays) {
  Household home(2);
  for (const auto* name : {"a", "b", "c", "d", "e", "f"}) home.save(name);
  for (const auto* name : {"a", "b", "c", "d", "e", "f"})
    ASSERT_TRUE(run_to_end(home.world, home.mount.files().unlink(fs::kRootNode, name, {})));
  // The shortage lasts for an adoption, but ends before the blocks may go.
  home.world.leave_free(1, 200 << 20);
  home.wait(4);
  ASSERT_NE(home.history(1).table().lent().block_bytes, 0U);
  home.world.leave_free(1, 300 << 20);
  home.wait(40);
  ASSERT_EQ(home.films_on(1), 6U);
  home.set_days(0, 7);
  home.world.set_disk(1, 4ULL << 30, (4096ULL - 200) << 20);
  home.wait(40);
  EXPECT_EQ(home.films_on(1), 6U);
}

TEST(UnequalDisks, ARottenCopyIsNoReasonToShed) {
  Household home(2);
  home.remove_films(1);
  for (const auto& key : home.world.store(0).block_keys()) {
    if (home.world.store(0).get_block(key).value()->size() == BlockTree::kLeafBytes) home.world.damage_block(0, key);
  }
  home.world.leave_free(1, 200 << 20);
  home.wait(40);
  EXPECT_EQ(home.readable_films(), 1U);
}

TEST(UnequalDisks, AVersionGoesOnlyIfAllOfItsOwnersAreFull) {
  constexpr int kFilms = 12;
  Household home(4);
  home.remove_films(kFilms);
  std::size_t on_server = 0;
  for (int i = 0; i < kFilms; ++i) {
    const auto tree = home.record_of(0, "film" + std::to_string(i)).version.tree;
    const auto owners = home.world.node(0).owners(*cluster::partitions_of_file(tree->file_id, 0).begin());
    on_server += std::ranges::count(owners, home.world.id_of(0));
  }
  ASSERT_LT(on_server, kFilms);
  for (const std::size_t host : {1, 2, 3}) home.fill(host);
  home.wait(90);
  EXPECT_EQ(home.readable_films(), on_server);
  for (const std::size_t host : {1, 2, 3}) EXPECT_EQ(home.films_on(host), 0U);
}

TEST(UnequalDisks, TheLinesRestWhileAStandInKeepsBlocksForFullOwners) {
  for (const auto bug : {PlantedBug::kNone, PlantedBug::kSendToFullHost}) {
    Household home(4, bug);
    for (const std::size_t host : {2, 3}) home.world.isolate(host);
    home.wait(5);
    for (const auto* name : {"a", "b", "c", "d"}) home.save(name, 17'000);
    for (const std::size_t host : {2, 3}) home.fill(host);
    home.world.heal();
    EXPECT_EQ(do_lines_rest(home.world), bug == PlantedBug::kNone);
    for (const std::size_t host : {0, 1}) EXPECT_EQ(home.world.store(host).block_keys().size(), 4U);
  }
}

/// Each of two hosts takes the other for the roomier one, and their questions cross.
std::uint64_t copies_after_crossing(PlantedBug bug) {
  Household home(2, bug);
  auto& world = home.world;
  home.remove_films(1);
  home.wait(30);
  std::set<Bytes> files{home.record_of(0, "film0").version.tree->file_id};
  world.link(0, 1).delay_us = world.link(1, 0).delay_us = 100'000;
  const auto mislead = [&] {
    for (const std::size_t host : {0, 1}) {
      world.daemon_of(host).node().set_past_duty({{world.id_of(1 - host)}, true, UINT64_MAX}, files);
      if (!files.empty()) world.wake(host);
    }
    files.clear();
    return false;
  };
  world.run_until(mislead, 10'000'000);
  return home.films_on(0) + home.films_on(1);
}

TEST(UnequalDisks, TwoShortHostsDoNotRelyOnEachOther) {
  EXPECT_NE(copies_after_crossing(PlantedBug::kNone), 0U);
  EXPECT_EQ(copies_after_crossing(PlantedBug::kShedTogether), 0U);
}

TEST(UnequalDisks, AnOpenFileOfAFullHostOutlastsTheDiskOfTheServer) {
  Household home(2);
  home.fill(0);
  home.wait(3);
  auto& files = home.mount.files();
  const auto made = run_to_end(home.world, files.create(fs::kRootNode, "film", 0644, {.write = true}, {})).value();
  ASSERT_TRUE(run_to_end(home.world, files.write(made.opened.handle, 0, Bytes(kFilmBytes, '.'), /*append=*/false)));
  ASSERT_TRUE(home.world.run_until([&] { return home.world.usage(1).block_bytes != 0; }, 1'000'000));
  home.world.run_until(home.world.now_us() + 50'000);
  home.world.crash(1, /*power_cut=*/false);
  home.world.empty_disk(1);
  home.world.restart(1);
  ASSERT_EQ(home.world.usage(1).block_bytes, 0U);
  EXPECT_TRUE(run_to_end(home.world, files.flush(made.opened.handle)));
  files.release(made.opened.handle);
  EXPECT_EQ(home.films_on(1), 1U);
}

}  // namespace
}  // namespace kinfs::sim
