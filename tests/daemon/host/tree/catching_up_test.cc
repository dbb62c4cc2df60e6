// Simulated hosts that get changes in another order than they were made in.
#include <gtest/gtest.h>

#include <tuple>

#include "five_hosts.h"

namespace kinfs::sim {
namespace {

enum class Story { kClose, kMoveIn, kOpen, kMoveOut, kGiveAway };
enum class Absent { kLaptop, kDesktop, kWriter, kLaptopThatMeetsAnother };

/// On the server, no other user can read the secret at any time. The row that sees to this changes again later, and so
/// its hint comes last.
void play(FiveHosts& all, Story story, const std::function<void()>& go_away) {
  constexpr auto kTop = FiveHosts::kTop;
  constexpr auto kRoot = FiveHosts::kRoot;
  auto& server = all.mounts[FiveHosts::kServer];
  const bool opens = story >= Story::kOpen;
  all.filler = all.make_folder(kTop, "filler", 0700);
  const auto outer = all.make_folder(kTop, "outer", opens ? 0700 : 0755);
  const auto inner = all.make_folder(outer, "inner", 0755);
  all.did(server.save(inner, "shared", "shared", kRoot));
  if (opens) all.did(server.save(inner, "secret", "secret", kRoot));
  all.wait(5);
  go_away();
  all.wait(8);
  if (opens) all.did(server.chmod(inner, "secret", 0600, kRoot));
  if (story == Story::kClose) all.did(server.chmod(kTop, "outer", 0700, kRoot));
  if (story == Story::kMoveIn) all.did(server.files().rename(outer, "inner", all.filler, "inner", {}, kRoot));
  if (story == Story::kOpen) all.did(server.chmod(kTop, "outer", 0755, kRoot));
  if (story == Story::kMoveOut) all.did(server.files().rename(outer, "inner", kTop, "inner", {}, kRoot));
  if (story == Story::kGiveAway) all.did(server.files().setattr(outer, {.uid = 1001}, 0, kRoot));
  if (!opens) all.did(server.save(inner, "secret", "secret", kRoot));
  all.write_much();
  if (story == Story::kClose) all.did(server.files().setattr(outer, {.mtime_ns = 1}, 0, kRoot));
  if (story == Story::kMoveIn) all.did(server.save(outer, "inner", "a file now", kRoot));
  if (opens) all.did(server.chmod(inner, "secret", 0400, kRoot));
  all.wait(3);
}

/// Cuts the line again each time that some rows have arrived. Returns whether the secret was ever readable.
bool leaks(Story story, Absent absent, PlantedBug bug) {
  FiveHosts all(bug);
  auto& world = all.world;
  const auto reader =
      absent == Absent::kDesktop || absent == Absent::kWriter ? FiveHosts::kDesktop : FiveHosts::kLaptop;
  const auto source = absent == Absent::kLaptopThatMeetsAnother ? FiveHosts::kOtherLaptop : FiveHosts::kServer;
  const auto cut_off = absent == Absent::kWriter ? FiveHosts::kServer : reader;
  const auto connect = [&] {
    world.heal();
    if (absent == Absent::kLaptopThatMeetsAnother) world.begin_trip();
  };
  play(all, story, [&] { world.isolate(cut_off); });
  for (int step = 0; step < 200 && all.rows_of(reader) != all.rows_of(source); ++step) {
    const auto before = all.rows_of(reader);
    connect();
    world.run_until([&] { return all.rows_of(reader) != before; }, 30'000'000);
    world.isolate(cut_off);
    all.wait(8);
    if (all.shows(reader, "secret")) return true;
    if (step != 0) continue;
    world.crash(reader, /*power_cut=*/false);
    world.restart(reader);
    all.wait(15);
    if (all.shows(reader, "secret")) return true;
  }
  connect();
  all.wait(10);
  EXPECT_EQ(all.rows_of(reader), all.rows_of(source));
  world.isolate(cut_off);
  all.wait(8);
  EXPECT_EQ(all.shows(reader, "shared"), story >= Story::kOpen);
  EXPECT_EQ(world.complaints, std::set<std::string>());
  return all.shows(reader, "secret");
}

class CatchingUp : public testing::TestWithParam<std::tuple<int, int>> {};

TEST_P(CatchingUp, NoOtherUserReadsASecretMeanwhile) {
  EXPECT_FALSE(leaks(Story{std::get<0>(GetParam())}, Absent{std::get<1>(GetParam())}, PlantedBug::kNone));
}
INSTANTIATE_TEST_SUITE_P(StoriesAndAbsences, CatchingUp, testing::Combine(testing::Range(0, 5), testing::Range(0, 4)));

TEST(CatchingUpWithABug, TheSecretIsRead) {
  for (const auto absent : {Absent::kLaptop, Absent::kDesktop}) {
    EXPECT_TRUE(leaks(Story::kClose, absent, PlantedBug::kSendUnguarded));
    for (const auto story : {Story::kOpen, Story::kMoveOut, Story::kGiveAway})
      EXPECT_TRUE(leaks(story, absent, PlantedBug::kOpenUnchecked));
  }
  EXPECT_TRUE(leaks(Story::kMoveIn, Absent::kLaptop, PlantedBug::kSendUnguarded));
  EXPECT_TRUE(leaks(Story::kClose, Absent::kWriter, PlantedBug::kSendUnguarded));
  EXPECT_TRUE(leaks(Story::kOpen, Absent::kWriter, PlantedBug::kOpenByQuorum));
}

/// The server, whose clock is ahead, removes a secret. A host that has missed this opens the folder, so no clock tells
/// the order. A laptop gets the opening first.
bool history_leaks(PlantedBug bug) {
  constexpr auto kServer = FiveHosts::kServer, kDesktop = FiveHosts::kDesktop, kLaptop = FiveHosts::kLaptop;
  FiveHosts all(bug, /*seed=*/6);  // the order of arrivals depends on it; few give the one above
  auto& world = all.world;
  const auto folder = all.make_folder(FiveHosts::kTop, "folder", 0700);
  for (const auto* name : {"secret", "shared"}) all.did(all.mounts[kServer].save(folder, name, name, FiveHosts::kRoot));
  all.wait(5);
  for (const auto host : {kDesktop, kLaptop}) world.isolate(host);
  world.set_clock(kServer, 3'600'000);
  all.wait(8);
  all.did(all.mounts[kServer].files().unlink(folder, "secret", FiveHosts::kRoot));
  all.wait(2);
  world.heal();
  for (const auto host : {kServer, FiveHosts::kOtherLaptop, kLaptop}) world.isolate(host);  // the server has the hints
  world.link(kLaptop, kDesktop) = world.link(kDesktop, kLaptop) = {};
  world.run_until(world.now_us() + 100'000);  // the desktop reaches a host now, but has not caught up
  all.did(all.mounts[kDesktop].chmod(FiveHosts::kTop, "folder", 0755, FiveHosts::kRoot));
  for (int i = 0; i < 100; ++i) {
    EXPECT_FALSE(all.shows(kLaptop, "secret"));
    world.run_until(world.now_us() + 100'000);
  }
  world.isolate(kLaptop);
  all.wait(8);
  EXPECT_TRUE(all.shows(kLaptop, "shared"));
  return !read_history(world, all.mounts[kLaptop], 1001, {"removed"}).value().empty();
}

TEST(AWitness, IsNoHostThatGotAnOpeningBeforeAnEarlierRemoval) {
  EXPECT_FALSE(history_leaks(PlantedBug::kNone));
  EXPECT_TRUE(history_leaks(PlantedBug::kWitnessUnchecked));
}

class AnOpening : public testing::Test, protected FiveHosts {
 protected:
  AnOpening() : FiveHosts(PlantedBug::kNone) {}
  /// The laptop gets the opening, and not all that was done before it.
  void send_a_part() {
    play(*this, Story::kOpen, [this] { world.isolate(kLaptop); });
    const auto before = rows_of(kLaptop);
    world.heal();
    ASSERT_TRUE(world.run_until([&] { return rows_of(kLaptop) != before; }, 30'000'000));
    world.isolate(kLaptop);
    wait(8);
    ASSERT_FALSE(shows(kLaptop, "shared"));
  }
};

TEST_F(AnOpening, ShowsAtOnceOnANearHost) {
  did(mounts[kServer].save(make_folder(kTop, "folder", 0700), "file", "shared", kRoot));
  did(mounts[kServer].chmod(kTop, "folder", 0755, kRoot));
  EXPECT_TRUE(shows(kDesktop, "shared"));
}

/// The parameter is the seed.
class AnOpeningByAHostThatHasMissedARemoval : public testing::TestWithParam<int>, protected FiveHosts {
 protected:
  AnOpeningByAHostThatHasMissedARemoval() : FiveHosts(PlantedBug::kNone, GetParam()) {}
  void connect_desktop(std::size_t host) {
    world.link(host, kDesktop) = world.link(kDesktop, host) = {};
    world.wake(kDesktop);
    const auto is_reached = [&](const cluster::PeerView& peer) {
      return !peer.suspected && peer.member.node == world.id_of(host);
    };
    const auto reaches = [&] { return std::ranges::any_of(world.node(kDesktop).peers(), is_reached); };
    ASSERT_TRUE(world.run_until(reaches, 30'000'000));
  }
};

TEST_P(AnOpeningByAHostThatHasMissedARemoval, WaitsForIt) {
  const auto folder = make_folder(kTop, "folder", 0700);
  for (const auto* name : {"secret", "shared"}) did(mounts[kServer].save(folder, name, name, kRoot));
  wait(5);
  for (const auto host : {kDesktop, kLaptop}) world.isolate(host);
  wait(8);
  did(mounts[kServer].files().unlink(folder, "secret", kRoot));
  wait(2);
  for (const auto host : {kServer, kOtherLaptop}) world.isolate(host);  // the server has the hints
  connect_desktop(kLaptop);
  wait(8);
  // Without a quorum, the desktop would open the folder during a cut, with the secret in it.
  connect_desktop(kThirdNearHost);
  ASSERT_NE(rows_of(kDesktop), rows_of(kThirdNearHost));
  did(mounts[kDesktop].chmod(kTop, "folder", 0755, kRoot));
  for (int i = 0; i < 100; ++i) {
    ASSERT_FALSE(shows(kLaptop, "secret"));
    world.run_until(world.now_us() + 100'000);
  }
  wait(130);  // a laptop at rest asks once a minute
  EXPECT_TRUE(shows(kLaptop, "shared"));
  world.isolate(kLaptop);
  wait(8);
  EXPECT_EQ(read_history(world, mounts[kLaptop], 1001, {"removed"}).value(), Texts());
}
INSTANTIATE_TEST_SUITE_P(Seeds, AnOpeningByAHostThatHasMissedARemoval, testing::Range(1, 7));

TEST_F(AnOpening, NeedsNotItsWriterAndNoPauseOfTheWrites) {
  send_a_part();
  world.heal();
  world.isolate(kServer);
  for (std::size_t host = 0; host < kLaptop; ++host) world.link(kLaptop, host).delay_us = 100'000;
  for (int i = 0; i < 600; ++i) {
    did(mounts[kDesktop].save(kTop, "log", std::to_string(i), kRoot));
    did(mounts[kLaptop].save(kTop, "notes", std::to_string(i), kRoot));
    world.run_until(world.now_us() + 30'000);
  }
  world.isolate(kLaptop);
  EXPECT_TRUE(shows(kLaptop, "shared"));
  EXPECT_FALSE(shows(kLaptop, "secret"));
}

TEST_F(AnOpening, OutlastsATouchAndEndsWithAChmod) {
  send_a_part();
  auto& laptop = mounts[kLaptop];
  did(laptop.files().setattr(did(laptop.find(kTop, "outer", kRoot)), {.mtime_ns = 1}, 0, kRoot));
  EXPECT_FALSE(shows(kLaptop, "shared"));
  did(laptop.chmod(kTop, "outer", 0755, kRoot));
  world.crash(kLaptop, /*power_cut=*/false);
  world.restart(kLaptop);
  wait(15);
  EXPECT_TRUE(shows(kLaptop, "shared"));
}

/// A power cut or a full disk may keep rmdir(2) from saying so in the directory's own row. Returns whether a late file
/// of the laptop can be read in the end.
bool keeps_late_file(bool takes_name, bool restarts, PlantedBug bug = PlantedBug::kNone) {
  FiveHosts all(bug);
  auto &server = all.mounts[FiveHosts::kServer], &laptop = all.mounts[FiveHosts::kLaptop];
  all.make_folder(FiveHosts::kTop, "folder", 0755);
  all.wait(20);
  all.world.isolate(FiveHosts::kLaptop);
  all.did(laptop.save(all.did(laptop.find(FiveHosts::kTop, "folder", {})), "late", "late", {}));
  auto& rows = server.files().shared().rows;
  const auto known = all.did(rows.row({fs::root_directory(), "folder"}, fs::Freshness::kNow));
  all.did(rows.put_row(fs::root_directory(), rows.removal(known, "folder", known->view.names.front(), {})));
  if (takes_name) all.did(server.save(FiveHosts::kTop, "folder", "a file", {}));
  all.world.run_until(all.world.now_us() + 20'000);
  for (std::size_t host = 0; restarts && host < FiveHosts::kLaptop; ++host) {
    all.world.crash(host, /*power_cut=*/false);
    all.world.restart(host);
  }
  all.wait(20);
  all.world.heal();
  all.wait(30);
  EXPECT_EQ(all.shows(FiveHosts::kDesktop, "a file"), takes_name);
  return all.shows(FiveHosts::kDesktop, "late");
}

TEST(AnUnnotedRemoval, HidesNoLateFileAfterARestartOrUnderAnotherName) {
  EXPECT_TRUE(keeps_late_file(/*takes_name=*/true, /*restarts=*/false));
  EXPECT_TRUE(keeps_late_file(/*takes_name=*/true, /*restarts=*/true));
  EXPECT_TRUE(keeps_late_file(/*takes_name=*/false, /*restarts=*/true));
  EXPECT_FALSE(keeps_late_file(/*takes_name=*/false, /*restarts=*/true, PlantedBug::kForgetLostNames));
}

}  // namespace
}  // namespace kinfs::sim
