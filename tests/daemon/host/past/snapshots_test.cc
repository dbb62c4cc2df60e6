// Snapshots that outlast the history, arrive in parts, or are damaged.
#include <ranges>

#include "fs/restore/wanted.h"
#include "snapshot_fixture.h"

namespace kinfs::fs::test {
namespace {

TEST_F(KeptSnapshots, GetTheEndsThatCameBeforeThemWhenTheHistoryDropsThese) {
  for (const auto* name : {"open", "closed"}) did(a.write(name, name));
  cut(c);
  did(chmod(a, "closed", 0600));
  did(a.mv("open", "renamed"));
  for (const auto* name : {"renamed", "closed"}) did(a.rm(name));
  const auto kept = snapshot_on(c, "kept");
  reunite();
  turn_histories_off();
  let_daemons_work();
  EXPECT_TRUE(stranger_reads("open"));
  EXPECT_FALSE(stranger_reads("closed"));
  did(cluster.wait(past.reader().snapshots().remove(kept)));
  let_daemons_work();
  EXPECT_EQ(live_rows_of(kept), 0);
}

TEST_F(KeptSnapshots, GetTheEndsOfManyFilesInFewPuts) {
  constexpr int kFiles = 60, kSnapshots = 40;
  for (int file = 0; file < kFiles; ++file) MUST(a.write(std::to_string(file), "text"));
  record();
  for (int number = 0; number < kSnapshots; ++number) snapshot_on(a, "kept" + std::to_string(number));
  for (int file = 0; file < kFiles; ++file) MUST(a.rm(std::to_string(file)));
  const auto before = cluster.calls.puts;
  let_daemons_work();
  EXPECT_EQ(cluster.calls.puts - before, 1U);
}

TEST_F(KeptSnapshots, GrowNeitherBySavesNorByLaterFiles) {
  did(a.write("f", "first"));
  const auto kept = snapshot_on(a, "kept");
  const auto rows = live_rows_of(kept);
  did(a.write("f", "in place"));
  did(a.write("new", "by rename"));
  did(a.mv("new", "f"));
  turn_histories_off();
  let_daemons_work();
  EXPECT_EQ(live_rows_of(kept), rows);
  EXPECT_TRUE(stranger_reads("f"));
}

TEST_F(KeptSnapshots, ArePartialUntilTheirRowsArriveAndStopNoForgetting) {
  did(a.write("key", "secret"));
  did(a.write("report", "text"));
  send_head_alone();
  snapshot_on(a, "nightly");
  did(a.rm("key"));
  settle::HistoryCall listing, forgetting;
  listing.set_lists_snapshots(true);
  listing.set_checks_snapshots(true);
  forgetting.set_forgets(true);
  forgetting.set_path("key");
  EXPECT_EQ(partial_in(listing), Contents{"trip"});
  EXPECT_EQ(partial_in(forgetting), Contents{"trip"});
  EXPECT_EQ(found_in("at"), Contents{"text"});
  reunite();
  EXPECT_EQ(partial_in(listing), Contents{});
  EXPECT_EQ(partial_in(forgetting), Contents{});
  EXPECT_EQ(found_in("at/trip"), Contents{"text"});
}

TEST_F(KeptSnapshots, LoseTheRowsThatArriveAfterTheirRemoval) {
  did(a.write("key", "secret"));
  const auto trip = send_head_alone();
  did(cluster.wait(past.reader().snapshots().remove(trip)));
  cluster.heal();
  ASSERT_GT(live_rows_of(trip), 0);
  let_daemons_work();
  EXPECT_EQ(live_rows_of(trip), 0);
}

TEST_F(KeptSnapshots, BringBackNoFileThatLacksALeaf) {
  write_far("replaced", "lost");
  write_far("removed", "lost");
  write_far("sound", "kept");
  snapshot_on(a, "kept");
  did(a.write("replaced", "new"));
  did(a.rm("removed"));
  ASSERT_EQ(std::erase_if(cluster.blocks, [](const auto& block) { return *block.second == "lost"; }), 2U);
  for (const bool roams : {false, true}) {  // a laptop reads them only after it has made the plan
    did(a.rm("sound"));
    a.client.is_roaming = roams;
    EXPECT_EQ(missing_in_restore(), (Contents{"removed", "replaced"}));
    a.client.is_roaming = false;
    agree({"replaced", "sound"});
    everywhere("replaced", "new");
  }
}

TEST_F(KeptSnapshots, KeepAClosedFolderClosedWhenAnOpenOneTakesItsName) {
  did(a.mkdir("d"));
  did(a.write("d/f", "secret"));
  snapshot_on(a, "kept");
  ASSERT_TRUE(stranger_reads("d/f"));
  did(chmod(a, "d", 0700));
  did(a.rm("d/f"));
  did(a.rmdir("d"));
  did(a.mkdir("d"));
  EXPECT_FALSE(stranger_reads("d/f"));
  turn_histories_off();
  let_daemons_work();
  EXPECT_FALSE(stranger_reads("d/f"));
}

TEST_F(KeptSnapshots, HideAFileWhoseSecondEndIsLost) {
  did(a.write("f", "secret"));
  snapshot_on(a, "kept");
  did(a.rm("f"));
  turn_histories_off();
  let_daemons_work();
  ASSERT_TRUE(stranger_reads("f"));
  ASSERT_EQ(missing_in_restore(), Contents{});
  later();  // without record(), no daemon sees the file's second life
  MUST(chmod(a, "f", 0600));
  did(a.rm("f"));
  let_daemons_work();
  EXPECT_FALSE(stranger_reads("f"));
}

TEST_F(KeptSnapshots, AreListedThoughTheCheckOfOneFails) {
  write_far("f", "end");
  send_head_alone();
  reunite();
  settle::HistoryCall listing;
  listing.set_lists_snapshots(true);
  listing.set_checks_snapshots(true);
  cluster.fail_block_gets(Errc::kIo, 1);
  EXPECT_EQ(partial_in(listing), Contents{"trip"});
  EXPECT_EQ(partial_in(listing), Contents{});
}

TEST_F(KeptSnapshots, AreNotCheckedForAUserWhoMayNotReadThem) {
  did(cluster.wait(a.fs.setattr(*a.parent_of("f"), {.mode = 0700}, 0, a.caller)));
  send_head_alone();
  settle::HistoryCall listing;
  listing.set_lists_snapshots(true);
  listing.set_checks_snapshots(true);
  const auto told = cluster.wait(answer_history_call(past, kPastBit, listing, user(kStrangerUid))).value();
  EXPECT_EQ(told.snapshots_size(), 1);
  EXPECT_EQ(told.partial_snapshots_size(), 0);
  EXPECT_EQ(partial_in(listing), Contents{"trip"});
}

TEST_F(KeptSnapshots, AreDamagedIfNoHostCanBringARootBlock) {
  write_far("f", "end");
  send_head_alone();
  reunite();
  const auto is_damaged = [this] {
    settle::HistoryCall listing;
    listing.set_lists_snapshots(true);
    listing.set_checks_snapshots(true);
    const auto told = cluster.wait(answer_history_call(past, kPastBit, listing, root_user())).value();
    return unpack<Snapshot>(told.snapshots(0)).value().is_damaged;
  };
  const auto blocks = std::exchange(cluster.blocks, {});
  away = {"host3"};
  EXPECT_FALSE(is_damaged());
  away.clear();
  EXPECT_TRUE(is_damaged());
  cluster.blocks = blocks;
  EXPECT_FALSE(is_damaged());
}

TEST_F(KeptSnapshots, HideARestoredFileWhoseSecondEndAndMarkerAreLost) {
  turn_histories_off();
  for (const auto* name : {"closed", "hidden", "linked", "open"}) did(a.write(name, name));
  did(ln(a, "linked", "link"));
  snapshot_on(a, "kept");
  for (const auto* name : {"closed", "hidden", "link", "linked", "open"}) did(a.rm(name));
  let_daemons_work();
  are_ends_put = false;
  ASSERT_EQ(missing_in_restore(), Contents{});
  record();
  did(a.mv("hidden", "elsewhere"));
  for (const auto* name : {"closed", "elsewhere", "linked"}) did(chmod(a, name, 0600));
  did(a.mv("elsewhere", "hidden"));
  for (const auto* name : {"closed", "hidden", "link", "linked"}) {
    did(a.rm(name));
    did(a.write(name, "another file"));
  }
  lose_waiting_ends();
  for (const auto* name : {"closed", "hidden", "linked"}) EXPECT_FALSE(stranger_reads(name)) << name;
  EXPECT_TRUE(stranger_reads("open"));
  did(a.rm("open"));
  EXPECT_TRUE(stranger_reads("open"));
}

TEST_F(KeptSnapshots, HideAFileThatALateEditBroughtBackIfItsSecondEndIsLost) {
  turn_histories_off();
  for (const auto* name : {"f", "twice"}) did(a.write(name, name));
  snapshot_on(a, "kept");
  cut(c);
  did(c.write("f", "late"));
  did(c.rm("twice"));
  for (const auto* name : {"f", "twice"}) did(a.rm(name));
  are_ends_put = false;
  reunite();
  did(chmod(a, "f", 0600));
  did(a.rm("f"));
  did(a.write("f", "another file"));
  lose_waiting_ends();
  EXPECT_FALSE(stranger_reads("f"));
  EXPECT_TRUE(stranger_reads("twice"));
}

TEST_F(KeptSnapshots, FollowAFileThatIsRestoredUnderAnEarlierName) {
  did(a.write("f", "secret"));
  snapshot_on(a, "kept");
  const auto then = moment();
  did(a.mv("f", "g"));
  did(a.rm("g"));
  ASSERT_EQ(missing_in_restore(), Contents{});
  record();
  EXPECT_TRUE(stranger_reads("f"));
  EXPECT_TRUE(stranger_reads("f", then));
  did(chmod(a, "f", 0600));
  EXPECT_FALSE(stranger_reads("f", then));
  EXPECT_FALSE(stranger_reads("f"));
  did(a.rm("f"));
  turn_histories_off();
  let_daemons_work();
  EXPECT_FALSE(stranger_reads("f"));
}

TEST_F(KeptSnapshots, KeepTheLastRightsOfAFolderThatIsMadeAgain) {
  for (const auto* name : {"d", "d/sub", "open"}) did(a.mkdir(name));
  for (const auto* name : {"d/early", "d/f", "d/sub/f", "open/f"}) did(a.write(name, name));
  snapshot_on(a, "kept");
  did(a.rm("d/early"));
  did(chmod(a, "d", 0700));
  for (const auto* name : {"d/f", "d/sub/f", "open/f"}) did(a.rm(name));
  for (const auto* name : {"d/sub", "d", "open"}) did(a.rmdir(name));
  did(cluster.wait(a.fs.mkdir(*a.parent_of("d"), "d", 0700, a.caller)));
  did(chmod(a, "d", 0755));
  did(a.mkdir("open"));
  expect_for_good({"open/f"}, {"d/early", "d/f", "d/sub", "d/sub/f"});
}

TEST_F(KeptSnapshots, HideTheRemovedFilesOfAFolderThatWasClosedWhateverTheClocksSay) {
  for (const auto* name : {"d", "d/sub"}) did(a.mkdir(name));
  for (const auto* name : {"d/before", "d/slow", "d/fast", "d/sub/f", "moved", "d/after", "d/live"})
    did(a.write(name, name));
  snapshot_on(a, "kept");
  did(a.rm("d/before"));
  did(chmod(a, "d", 0700));
  did(a.mv("moved", "d/moved"));
  for (const auto* name : {"d/moved", "d/sub/f"}) did(a.rm(name));
  did(a.mv("d/sub", "sub"));
  set_clock(b, -kOneHourMs);
  did(b.rm("d/slow"));
  set_clock(c, kOneHourMs);
  did(c.rm("d/fast"));
  did(chmod(a, "d", 0755));
  did(a.rm("d/after"));
  did(chmod(a, "d", 0775));
  did(cluster.wait(a.fs.setattr(*a.parent_of("d"), {.mode = 0775}, 0, a.caller)));
  expect_for_good({"d/live"}, {"d/before", "d/after", "d/slow", "d/fast", "d/sub/f", "moved"});
}

TEST_F(KeptSnapshots, TakeAFolderForClosedWhileItsRightsAreUnknown) {
  did(a.mkdir("d"));
  did(a.write("d/f", "secret"));
  snapshot_on(a, "kept");
  MUST(chmod(a, "d", 0700));  // no daemon sees this mode
  MUST(a.rm("d/f"));
  did(chmod(a, "d", 0755));
  expect_for_good({}, {"d/f"});
}

TEST_F(KeptSnapshots, ShowTheRemovedFilesOfAFolderFromTheFuture) {
  set_clock(b, 1000 * kOneHourMs);
  did(b.mkdir("d"));
  did(a.write("d/f", "text"));
  snapshot_on(a, "kept");
  did(a.rm("d/f"));
  expect_for_good({"d/f"}, {});
}

TEST_F(KeptSnapshots, ShowTheRemovedFilesOfAFolderThatHasStayedOpen) {
  for (const auto* name : {"safe", "safe/d", "open", "visitor"}) did(a.mkdir(name));
  for (const auto* name : {"safe/d/f", "visitor/f"}) did(a.write(name, name));
  for (const auto* name : {"safe", "safe/d"}) did(chmod(a, name, 0700));
  did(a.mv("safe/d", "d"));
  did(chmod(a, "d", 0755));
  snapshot_on(a, "kept");
  MUST(chmod(a, "d", 0777));  // no daemon sees this mode
  did(chmod(a, "d", 0775));
  did(a.mv("d", "open/d"));
  did(a.mv("visitor", "safe/visitor"));
  set_clock(b, kOneHourMs);
  for (const auto* name : {"open/d/f", "safe/visitor/f"}) did(b.rm(name));
  did(a.mv("safe/visitor", "visitor"));
  expect_for_good({"d/f"}, {"visitor/f"});
}

/// The file f is open, and is in the snapshot "kept" and in the history.
class SecondLives : public KeptSnapshots {
 protected:
  void SetUp() override {
    record();
    did(a.write("f", "secret"));
    snapshot_on(a, "kept");
    then = moment();
  }
  void lose_records() {
    let_daemons_work();
    has_room = are_ends_put = false;
  }
  void close_and_replace(Mount& host, const std::string& name) {
    did(chmod(host, name, 0600));
    did(host.rm(name));
    did(host.write(name, "another file"));
  }
  /// Checks while the notes wait on the disks, and when only the rows have them.
  void expect_reading(bool may, const std::string& name = "f", const std::string& snapshot = "kept") {
    for (const auto* when : {"at once", "later"}) {
      EXPECT_EQ(stranger_reads(name, "at/" + snapshot), may) << when;
      EXPECT_EQ(stranger_reads(name, then), may) << when;
      lose_waiting_ends();
      for (int turn = 0; turn < 3; ++turn) let_daemons_work();
      EXPECT_FALSE(has_waiting_returns());
    }
    EXPECT_EQ(found_in(then + "/" += name), Contents{"secret"});
  }
  void restore() {
    ASSERT_EQ(missing_in_restore(), Contents{});
    record();
  }
  std::string then;
};

TEST_F(SecondLives, ThatEndOpenCloseNothing) {
  for (int life = 0; life < 3; ++life) {
    did(a.rm("f"));
    restore();
    did(a.write("f", "edited"));
  }
  did(a.rm("f"));
  expect_reading(true);
  expect_for_good({"f"}, {});
}

TEST_F(SecondLives, VoidTheFirstEndAlsoInALateSnapshot) {
  cut(c);
  snapshot_on(c, "late");
  did(a.rm("f"));
  lose_records();
  restore();
  close_and_replace(a, "f");
  reunite();
  expect_reading(false, "f", "late");
  turn_histories_off();
  let_daemons_work();
  EXPECT_FALSE(stranger_reads("f", "at/late"));
}

TEST_F(SecondLives, CountUnderAnEarlierNameAndWithASlowClock) {
  did(b.mv("f", "g"));
  snapshot_on(a, "renamed");
  then = moment();
  did(b.rm("g"));
  ASSERT_TRUE(stranger_reads("g", then));
  lose_records();
  set_clock(a, -kOneHourMs);
  restore();
  close_and_replace(a, "f");
  set_clock(a, 0);
  expect_reading(false, "g", "renamed");
}

TEST_F(SecondLives, CountIfOnlyOtherHostsHaveTheirRows) {
  keeps = [](std::size_t host, const RowKey&) { return host == 1; };
  did(a.rm("f"));
  ASSERT_TRUE(stranger_reads("f", then));
  lose_records();
  restore();
  close_and_replace(a, "f");
  expect_reading(false);
}

TEST_F(SecondLives, CountIfBothRemovalsWereMadeApart) {
  cut(c);
  did(a.rm("f"));
  lose_records();
  close_and_replace(c, "f");
  reunite();
  did(a.rm("f"));
  lose_waiting_ends();
  expect_reading(false);
}

TEST_F(SecondLives, CountIfALateEditMeetsAnotherFile) {
  did(a.write("other", "another file"));
  cut(c);
  did(a.rm("f"));
  did(a.mv("other", "f"));
  lose_records();
  did(c.write("f", "late"));
  did(chmod(c, "f", 0600));
  reunite();
  const auto names = a.ls();
  ASSERT_EQ(names.size(), 2U);
  for (const auto& name : names | std::views::reverse) did(a.rm(name));
  did(a.write("f", "a third file"));
  expect_reading(false);
}

TEST_F(SecondLives, CountIfALostHostHandsOverAnEditAfterTheRemovalWasReaped) {
  const RowKey key{kVolumeHome, partition_key(root_directory()), sort_key("f")};
  cut(c);
  did(a.rm("f"));
  lose_records();
  did(c.write("f", "late"));
  did(chmod(c, "f", 0600));
  const RowPut late{key.sort_key, cluster.rows(2).at(key)};
  reap(key);
  did(cluster.wait(a.client.put(kVolumeHome, key.partition_key, {late}, {})));
  did(b.rm("f"));
  did(b.write("f", "another file"));
  expect_reading(false);
}

TEST_F(SecondLives, CountForASiblingThatStays) {
  cut(c);
  did(a.write("f", "one"));
  did(c.write("f", "two"));
  reunite();
  const auto names = a.ls();
  ASSERT_EQ(names.size(), 2U);
  did(a.rm(*std::ranges::max_element(names)));
  ASSERT_TRUE(stranger_reads("f"));
  lose_records();
  close_and_replace(a, "f");
  expect_reading(false);
}

TEST_F(SecondLives, AreNotNotedForEverydayWork) {
  reaped = a.client.next_hlc();
  for (auto* host : {&a, &a, &b}) {
    did(host->write("new", "by rename"));
    did(host->mv("new", "f"));
    did(host->mv("f", "f~"));
    did(host->write("f", "beside a backup"));
    did(host->rm("f~"));
    did(host->mv("f", "g"));
    did(host->mv("g", "f"));
    did(ln(*host, "f", "link"));
    did(host->write("link", "linked"));
    did(host->rm("link"));
    did(host->write("f", "in place"));
    did(host->rm("f"));
    did(host->write("f", "anew"));
  }
  let_daemons_work();
  for (const auto& [key, row] : cluster.rows(0)) EXPECT_NE(key.partition_key, kReturnsPartition);
}

TEST(NotedReturns, OfOneFileAreBoundedAndFailClosed) {
  Returns all;
  Return one;
  for (; add_return(one, &all); ++one.version.event.sequence) ASSERT_LT(all.size(), 1000U);
  ASSERT_EQ(all.size(), 1U);
  EXPECT_TRUE(all.front().is_untraceable);
  Row damaged;
  damaged.versions.push_back({.value = "bad"});
  EXPECT_TRUE(returns_in(damaged).at(0).is_untraceable);
}

using WrongClocks = KeptSnapshots;

TEST_F(WrongClocks, OpenNoHistoryIfNoHostHasSeenAFolderClosed) {
  did(a.mkdir("d"));
  did(a.write("d/f", "secret"));
  const auto then = moment();
  ASSERT_TRUE(stranger_reads("d/f", then));
  MUST(chmod(a, "d", 0700));
  set_clock(b, 500);
  MUST(b.rm("d/f"));
  MUST(chmod(a, "d", 0755));
  later(2000);
  record();
  EXPECT_FALSE(stranger_reads("d/f", then));
}

TEST_F(WrongClocks, OpenNoHistoryIfNoHostHasBothRows) {
  for (const auto* name : {"d", "d/sub"}) did(a.mkdir(name));
  did(a.write("d/sub/f", "secret"));
  const auto then = moment();
  ASSERT_TRUE(stranger_reads("d/sub/f", then));
  keeps = [](std::size_t host, const RowKey& key) { return host == (key.sort_key.empty() ? 1U : 2U); };
  did(chmod(a, "d", 0700));
  set_clock(b, kOneHourMs);
  did(b.rm("d/sub/f"));
  did(chmod(a, "d", 0755), 2 * kOneHourMs);
  EXPECT_FALSE(stranger_reads("d/sub/f", then));
}

/// Host b removes d/sub/f while d is closed. By its clock, and on all other hosts, that comes after the opening.
class LateRemovals : public KeptSnapshots {
 protected:
  void SetUp() override {
    record();
    for (const auto* name : {"d", "d/sub", "open"}) did(a.mkdir(name));
    did(chmod(a, "d", 0700));
    for (const auto* name : {"d/sub/f", "d/sub/later", "open/f"}) did(a.write(name, "text"));
    cut(b);
    set_clock(b, kOneHourMs);
    for (const auto* name : {"d/sub/f", "open/f"}) did(b.rm(name));
  }
  void expect_hidden_in(const std::string& folder) {
    reunite();
    record(2 * kOneHourMs);
    did(c.rm(folder + "/later"));
    for (const auto* absent : {"none", "host2"}) {
      away = {absent};
      EXPECT_FALSE(stranger_reads(folder + "/f", "removed")) << absent;
      EXPECT_TRUE(stranger_reads(folder + "/later", "removed")) << absent;
      EXPECT_TRUE(stranger_reads("open/f", "removed")) << absent;
    }
    EXPECT_EQ(found_in("removed/" + folder + "/f"), Contents{"text"});
  }
};

TEST_F(LateRemovals, StayHiddenInAnOpenedFolderWhileTheirHostIsAway) {
  did(chmod(a, "d", 0755), 60'000);
  expect_hidden_in("d/sub");
}

TEST_F(LateRemovals, StayHiddenInAMovedFolderWhileTheirHostIsAway) {
  did(a.mv("d/sub", "sub"), 60'000);
  expect_hidden_in("sub");
}

TEST(DeepFolders, AreWalkedAndFreedWithoutRecursion) {
  constexpr std::size_t kLevels = 100'000;
  Wanted top;
  auto way = std::make_shared<const PastWay>();
  const std::weak_ptr first = way;
  auto* last = &top;
  for (std::size_t level = 1; level < kLevels; ++level) {
    last = &last->children["d"];
    way = std::make_shared<PastWay>(PastWay{.above = way});
  }
  EXPECT_EQ(names_from(top).size(), kLevels);
  way.reset();
  EXPECT_TRUE(first.expired());
}

}  // namespace
}  // namespace kinfs::fs::test
