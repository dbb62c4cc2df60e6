// Snapshots that share their rows, and the instants that they are made of.
#include <fmt/format.h>

#include <random>

#include "snapshot_fixture.h"

namespace kinfs::fs::test {
namespace {

class SharedSnapshots : public KeptSnapshots {
 protected:
  void remove(const Snapshot& snapshot) {
    did(cluster.wait(past.reader().snapshots().remove(snapshot)));
    let_daemons_work();
  }
  bool is_stored(const std::string& text) const {
    return std::ranges::any_of(cluster.rows(0), [&](const auto& one) {
      const auto has_text = [&](const Version& version) { return version.value.find(text) != Bytes::npos; };
      return one.first.partition_key.starts_with(kSnapshotPrefix) && std::ranges::any_of(one.second.versions, has_text);
    });
  }
  void forget(const std::string& path) {
    settle::HistoryCall call;
    call.set_forgets(true);
    call.set_path(path);
    did(cluster.wait(answer_history_call(past, kPastBit, call, root_user())));
  }
  void fill(int folders, int files) {
    for (int folder = 0; folder < folders; ++folder) {
      MUST(a.mkdir(fmt::format("d{}", folder)));
      for (int file = 0; file < files; ++file) MUST(a.write(fmt::format("d{}/f{}", folder, file), "text"));
    }
  }
};

TEST_F(SharedSnapshots, CostWhatHasChanged) {
  fill(4, 100);
  const auto first = snapshot_on(a, "first");
  const auto rows = live_rows_of(first);
  ASSERT_GT(rows, 400);
  snapshot_on(a, "same");
  EXPECT_EQ(live_rows_of(first), rows);
  did(a.write("d2/f7", "changed"));
  snapshot_on(a, "changed");
  EXPECT_LE(live_rows_of(first), rows + 8);
  EXPECT_EQ(found_in("at/same/d2"), Contents{"text"});
  EXPECT_EQ(found_in("at/changed/d2"), (Contents{"text", "changed"}));
}

TEST_F(SharedSnapshots, AreReadOnceWhateverTheirNumber) {
  fill(10, 5);
  for (int day = 0; day < 5; ++day) {
    did(a.write("d3/f0", fmt::format("day {}", day)));
    snapshot_on(a, fmt::format("day{}", day));
  }
  std::multiset<std::string> paths;
  SeenMembers seen;
  auto& snapshots = past.reader().snapshots();
  const auto all = cluster.wait(snapshots.list(std::nullopt)).value();
  for (const auto& one : all) {
    MUST(cluster.wait(snapshots.each_version(one, &seen, [&](const auto& folder, const auto&, const auto& record) {
      if (record.name.starts_with('f')) paths.insert(folder + "/" + record.name);
    })));
  }
  EXPECT_EQ(paths.count("d3/f0"), 5U);
  EXPECT_EQ(paths.size(), 54U);
}

TEST_F(SharedSnapshots, KeepWhatAnotherOneHasAndFreeTheRest) {
  for (const auto* name : {"both", "old"}) did(a.write(name, std::string(name) + " text"));
  const auto first = snapshot_on(a, "first");
  did(a.rm("old"));
  const auto second = snapshot_on(a, "kept");
  did(a.rm("both"));
  let_daemons_work();
  remove(first);
  EXPECT_FALSE(is_stored("old text"));
  EXPECT_EQ(found_in("at/kept"), Contents{"both text"});
  expect_for_good({"both"}, {});
  for (const auto& [key, row] : cluster.rows(0))
    EXPECT_FALSE(key.partition_key.starts_with(kEndsPrefix) && row.is_live() &&
                 key.sort_key.find("old") != Bytes::npos);
  remove(second);
  EXPECT_EQ(live_rows_of(second), 0);
}

TEST_F(SharedSnapshots, SurviveTheRemovalOfTheirBaseOnTheOtherSideOfACut) {
  did(a.write("f", "text"));
  const auto base = snapshot_on(c, "base");
  cut(c);
  remove(base);
  snapshot_on(c, "trip");
  reunite();
  let_daemons_work();
  EXPECT_EQ(found_in("at"), Contents{"text"});
  EXPECT_EQ(found_in("at/trip"), Contents{"text"});
}

TEST_F(SharedSnapshots, SurviveTheRemovalOfTheirBaseWhileTheyAreMade) {
  did(a.write("f", "text"));
  const auto base = snapshot_on(a, "base");
  const auto instant = instant_of(a);
  remove(base);
  did(snapshot_of(instant, a, "next"));
  let_daemons_work();
  EXPECT_EQ(found_in("at/next"), Contents{"text"});
}

TEST_F(SharedSnapshots, GetBackTheRowsThatWereCollected) {
  did(a.write("f", "text"));
  remove(snapshot_on(a, "first"));
  ASSERT_FALSE(is_stored("text"));
  snapshot_on(a, "second");
  let_daemons_work();
  EXPECT_EQ(found_in("at/second"), Contents{"text"});
}

TEST_F(SharedSnapshots, AreCollectedAfterARestart) {
  did(a.write("f", "text"));
  const auto first = snapshot_on(a, "first");
  instant_of(a);
  remove(first);
  ASSERT_TRUE(is_stored("text"));
  restart_daemons();
  let_daemons_work();
  EXPECT_EQ(live_rows_of(first), 0);
}

TEST_F(SharedSnapshots, FailIfTheirInstantHasEnded) {
  did(a.write("f", "text"));
  const auto instant = instant_of(a);
  restart_daemons();
  EXPECT_EQ(snapshot_of(instant, a, "late").error().code, Errc::kUnavailable);
  EXPECT_TRUE(cluster.wait(past.reader().snapshots().list(std::nullopt))->empty());
}

TEST_F(SharedSnapshots, AllForgetAVersionButNoFileThatHasOnlyLeftThePath) {
  did(a.mkdir("d"));
  did(a.write("d/f", "moved on"));
  did(a.write("d/key", "secret"));
  snapshot_on(a, "first");
  did(a.write("d/other", "other"));
  snapshot_on(a, "second");
  did(a.rm("d/key"));
  did(a.mv("d", "e"));
  did(a.write("e/later", "later"));
  snapshot_on(a, "third");
  did(a.rm("e/later"));
  for (const auto* path : {"d/key", "d/f", "d"}) forget(path);
  EXPECT_FALSE(is_stored("secret"));
  EXPECT_EQ(found_in("at/third"), (Contents{"moved on", "other", "later"}));
}

TEST_F(SharedSnapshots, ForgetWhatARemovedOneKeepsForAHostThatIsAway) {
  did(a.write("key", "secret"));
  const auto trip = snapshot_on(c, "trip");
  did(a.rm("key"));
  turn_histories_off();
  cut(c);
  remove(trip);
  ASSERT_TRUE(is_stored("secret"));
  forget("key");
  EXPECT_FALSE(is_stored("secret"));
}

TEST_F(SharedSnapshots, KeepNoEndsFromBeforeTheOldestOne) {
  did(a.mkdir("d"));
  did(a.write("d/f", "text"));
  const auto first = snapshot_on(a, "first");
  for (const auto mode : {0700U, 0755U, 0700U, 0755U}) did(chmod(a, "d", mode));
  snapshot_on(a, "kept");
  did(a.rm("d/f"));
  let_daemons_work();
  remove(first);
  const auto is_end = [](const auto& one) {
    return one.first.partition_key.starts_with(kEndsPrefix) && one.second.is_live();
  };
  EXPECT_LE(std::ranges::count_if(cluster.rows(0), is_end), 2);
  expect_for_good({"d/f"}, {});
}

TEST(OrdersToForget, MissTheRecordsOfLaterSnapshots) {
  const auto pool = pool_of_host(NodeId{1});
  const Forgetting order{.runs = {RunPart{}}, .pools = {{snapshot_tag(pool), 7}}};
  EXPECT_FALSE(order.has_missed(pool, 7));
  EXPECT_TRUE(order.has_missed(pool, 8));
  EXPECT_TRUE(order.has_missed(pool_of_host(NodeId{2}), 1));
}

TEST_F(SharedSnapshots, HaveTheirInstantAndItsBlocks) {
  cluster.hold_for_ms = 30'000;
  write_far("film", "end");
  did(a.write("f", "then"));
  const auto instant = instant_of(a);
  did(a.write("f", "later"));
  did(a.write("new", "new"));
  cluster.held.clear();
  did(a.rm("film"));
  EXPECT_EQ(cluster.held.size(), 1U);
  for (int turn = 0; turn < 5; ++turn) let_daemons_work();
  EXPECT_GE(cluster.held.size(), 3U);
  const auto made = snapshot_of(instant, a, "kept");
  did(made);
  EXPECT_EQ(made->files, 2U);
  EXPECT_EQ(found_in("at/kept/f"), Contents{"then"});
  cluster.held.clear();
  for (int turn = 0; turn < 5; ++turn) let_daemons_work();
  EXPECT_TRUE(cluster.held.empty());
}

TEST_F(SharedSnapshots, APauseHoldsChangesBackForThreeSecondsAtMost) {
  const auto top = *a.parent_of("d");
  for (const bool is_ended : {true, false}) {
    const auto pause = cluster.wait(a.fs.pause());
    bool is_made = false;
    spawn(a.fs.mkdir(top, is_ended ? "d" : "e", 0755, a.caller), [&](const auto& done) { is_made = done.has_value(); });
    (void)a.ls();
    EXPECT_FALSE(is_made);
    if (is_ended) a.fs.end_pause(pause);
    if (!is_ended) cluster.advance_ms(3000);
    a.fs.tick();
    while (cluster.step()) {
    }
    EXPECT_TRUE(is_made);
  }
}

TEST(SnapshotIndexes, FindEachRangeAsASortedListDoes) {
  const auto pool = pool_of_host(NodeId{1});
  for (const std::size_t count : {0, 1, 2, 33, 5000}) {
    std::mt19937 dice(count);
    std::set<Bytes> keys;
    while (keys.size() < count) keys.insert(fmt::format("d{:03}/{}", dice() % 100 * (dice() % 2), dice()));
    SnapshotMembers members;
    for (const auto& key : keys) members.push_back({key, {}});
    Batch batch;
    FakeCluster cluster(1);
    Mount host(cluster, 0);
    Snapshots snapshots(host.client, host.env);
    std::vector<RowChange> changes;
    const auto nodes = build_index(members);
    for (const auto& [key, value] : nodes) changes.push_back(snapshots.change_of(key, {}, value));
    MUST(cluster.wait(snapshots.put(pool, std::move(changes))));
    MemStore disk;
    batch.rows.assign(cluster.rows(0).begin(), cluster.rows(0).end());
    MUST(disk.apply(batch));
    SnapshotIndex index(disk);
    for (int folder = -1; folder <= 100; ++folder) {
      const auto prefix = folder < 0 ? Bytes() : fmt::format("d{:03}/", folder);
      std::vector<Bytes> wanted, found;
      std::ranges::copy_if(keys, std::back_inserter(wanted), [&](const Bytes& key) { return key.starts_with(prefix); });
      const auto got = at_once(index.members(pool + "/1", nodes.back().first, prefix)).value();
      std::ranges::transform(got, std::back_inserter(found), &SnapshotMember::key);
      EXPECT_EQ(found, wanted) << count << " " << prefix;
    }
  }
}

}  // namespace
}  // namespace kinfs::fs::test
