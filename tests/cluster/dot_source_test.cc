// Tests the numbers and clocks of one node: none is used twice, whatever happens to its disk.
#include "cluster/core/disk/dot_source.h"

#include "core_fixture.h"

namespace kinfs::cluster {
namespace {

TEST_F(CoreTest, AFreshDirectoryDoesNotUseTheNumbersOfAFormerOne) {
  config.quorum = {1, 1, 1};
  config.members.resize(1);
  start();
  const auto first = std::get<PutResult>(put("a", {}, {version("v")})).rows.front().added.front();
  EXPECT_GE(first.counter, DotSource::least_at(kWallMs));
  tick(1000);
  // Emptied, with the same key.
  Disk empty;
  Node again(config, empty, 1);
  ASSERT_TRUE(again.start(now));
  for (const auto& effect : again.take_effects()) {
    const auto* save = std::get_if<Save>(&effect.what);
    if (save == nullptr) continue;
    EXPECT_GT(save->batch.meta->counter_floor, first.counter);
  }
}

TEST_F(CoreTest, AHostWhoseNumbersAreUsedUpWritesAgainAfterAStart) {
  config.quorum = {1, 1, 1};
  config.members.resize(1);
  start();
  const auto first = std::get<PutResult>(put("a", {}, {version("v")})).rows.front().added.front();
  auto meta = disk.meta()->value();
  meta.counter_reserved = meta.counter_erased = meta.counter_floor = Dot::kFirstUndated;
  ASSERT_TRUE(disk.apply({.meta = meta}));
  start();
  const auto done = put("a", {}, {version("w")});
  ASSERT_TRUE(std::holds_alternative<PutResult>(done));
  EXPECT_GT(std::get<PutResult>(done).rows.front().added.front().counter, first.counter);
  EXPECT_FALSE(names_partition(disk.meta()->value().incomplete, partition_of(VolumeId{2}, "p")));
}

TEST_F(CoreTest, NoStartVouchesForWhatWasBeforeIt) {
  config.quorum = {1, 1, 1};
  config.members.resize(1);
  start();
  put("a", {}, {version("v")});
  // The process stops, the copy runs on another machine, and this one starts again.
  now.wall_ms += 3'600'000;
  const Dot of_the_copy{config.self, DotSource::least_at(now.wall_ms - 1'800'000)};
  start();
  const auto result = std::get<PutResult>(put("a", {}, {version("w")})).rows.front();
  EXPECT_FALSE(result.context.covers(of_the_copy));
  // Others may have taken an exclusive put that was under way.
  EXPECT_FALSE(result.context.covers(Dot{config.self, result.added.front().counter - 1}));
}

TEST_F(CoreTest, ADotOfOursThatWeDoNotKnowEndsWhatWeVouchFor) {
  config.quorum = {1, 1, 1};
  const auto start_with_dates = [this] {
    start();
    for (const auto peer : {NodeId{2}, NodeId{3}}) receive(peer, 0, Gossip{config.members, true});
  };
  start_with_dates();
  Bytes partition_key = "a";
  while (node->owners(partition_of(VolumeId{2}, partition_key)).front() != config.self) partition_key += "a";
  const auto put_here = [&](Row base) {
    answers.clear();
    RowPut row{"k", std::move(base), {version("v")}, {}};
    node->request(1, PutRequest{VolumeId{2}, partition_key, {std::move(row)}, {}}, 4000, now);
    run();
  };
  put_here({});
  const auto known = std::get<PutResult>(answers.front()).rows.front().added.front();
  // A client was shown a dot of our former life by another host; the one before it lives there, unseen.
  Row shown;
  shown.context.add(Dot{config.self, known.counter + 1'000'000});
  syncs = false;
  put_here(shown);
  EXPECT_EQ(code_of(answers.front()), Errc::kBusy);  // until it is on disk how far the numbers have gone
  tick();
  put_here({});
  EXPECT_EQ(code_of(answers.front()), Errc::kBusy);
  // The former life has used the next counters too, on other rows.
  EXPECT_GT(disk.meta()->value().counter_floor, known.counter + 100'000'000);
  syncs = true;
  start_with_dates();
  put_here({});
  const auto& result = std::get<PutResult>(answers.front()).rows.front();
  EXPECT_GT(result.added.front().counter, known.counter + 1'000'000);
  EXPECT_TRUE(result.context.covers(known));
  EXPECT_FALSE(result.context.covers(Dot{config.self, known.counter + 999'999}));
  EXPECT_EQ(node->counters().dot_clashes, 0u);
}

TEST_F(CoreTest, AReservationThatCouldNotBeSavedIsTriedAgain) {
  start();
  Row shown;
  shown.context.add(Dot{config.self, disk.meta()->value().counter_floor + 1'000'000});
  EXPECT_EQ(code_of(put("a", shown, {version("v")})), Errc::kBusy);
  disk.full = true;
  tick();
  disk.full = false;
  EXPECT_EQ(code_of(put("a", {}, {version("v")})), Errc::kBusy);
  tick(1000);
  tick();
  hear_peers();
  put("a", {}, {version("v")});
  EXPECT_TRUE(next<WriteRows>(0));
}

TEST_F(CoreTest, ALaterLifeOfThisHostUsesLaterIds) {
  const auto ids_of = [&](Node& life) {
    std::vector<std::uint64_t> ids;
    now.mono_ms += 1000;
    now.wall_ms += 1000;
    life.tick(now);
    for (const auto& effect : life.take_effects()) {
      if (const auto* send = std::get_if<Send>(&effect.what)) ids.push_back(send->message.id);
    }
    return ids;
  };
  start();
  const auto first = ids_of(*node);
  ASSERT_FALSE(first.empty());
  start();  // on the same disk
  const auto second = ids_of(*node);
  ASSERT_FALSE(second.empty());
  EXPECT_GT(second.front(), first.back());
  Disk empty;
  Node again(config, empty, 1);
  ASSERT_TRUE(again.start(now));
  const auto third = ids_of(again);
  ASSERT_FALSE(third.empty());
  EXPECT_GT(third.front(), second.back());
}

TEST_F(CoreTest, StartsInARowDoNotDriveTheClockAhead) {
  for (int i = 0; i < 100; ++i) {
    const auto before = node ? node->hlc() : Hlc{};
    start();
    tick();
    EXPECT_GT(node->hlc(), before);
  }
  EXPECT_LT(node->hlc().physical_ms() - now.wall_ms, 62'000);
}

}  // namespace
}  // namespace kinfs::cluster
