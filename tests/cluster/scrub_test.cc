// A damaged block is found, and written anew from what another owner has; a damaged row from what all others have.
#include "core_fixture.h"
#include "storage/disk/damage.h"

namespace kinfs::cluster {
namespace {

class ScrubTest : public CoreTest {
 protected:
  void SetUp() override {
    config.scrub_interval_ms = 1000;
    for (const auto* bytes : {"one", "two", "three"}) store(bytes);
    start();
  }
  static BlockKey key_of(const Bytes& bytes) { return {VolumeId{2}, "file", 0, sha256(bytes)}; }
  void store(const Bytes& bytes) { ASSERT_TRUE(disk.put_block(key_of(bytes), share(bytes))); }
  /// The next block that is asked for; nullopt: none, in many passes.
  std::optional<Message> asks() { return next<ReadBlock>(1000); }
};

TEST_F(ScrubTest, WhatIsWholeIsReadAgainAndAgain) {
  EXPECT_FALSE(asks());
  EXPECT_GE(node->counters().scrub_passes, 2u);
  EXPECT_GE(node->counters().blocks_scrubbed, 3 * node->counters().scrub_passes);
  EXPECT_EQ(node->counters().blocks_damaged, 0u);
}

/// All these blocks lie in one partition, which takes the scrub much longer than a day.
TEST_F(ScrubTest, ADesktopThatRunsEightHoursADayReadsEachBlockOnce) {
  constexpr std::uint64_t kBlocks = 256;
  for (auto number = 3u; number < kBlocks; ++number) store(std::to_string(number));
  config.scrub_interval_ms = NodeConfig().scrub_interval_ms;
  std::uint64_t read = 0;
  int days = 0;
  for (bool has_ended = false; !has_ended && days < 40; ++days) {
    start();
    for (int minutes = 0; minutes < 8 * 60 && !has_ended; minutes += 2) {
      hear_peers();
      tick(120'000);
      has_ended = node->counters().scrub_passes != 0;
    }
    read += node->counters().blocks_scrubbed;
    config.scrub_from = node->scrub_position();
  }
  EXPECT_EQ(read, kBlocks);
  EXPECT_NEAR(days, 21, 4);
}

TEST_F(ScrubTest, AHostAtRestReadsAllInAFewRuns) {
  constexpr std::uint64_t kBlocks = 32;
  for (auto number = 3U; number < kBlocks; ++number) store(std::to_string(number));
  config.scrub_interval_ms = 1'400'000;
  config.rest_after_ms = 15'000;
  start();
  int runs = 0;
  std::int64_t read_ms = 0;
  for (std::int64_t ms = 0; ms < config.scrub_interval_ms; ms += 500) {
    const auto before = node->counters().blocks_scrubbed;
    hear_peers();
    tick(500);
    if (node->counters().blocks_scrubbed != before && ms - std::exchange(read_ms, ms) > 20'000) ++runs;
  }
  EXPECT_GE(node->counters().blocks_scrubbed, kBlocks);
  EXPECT_LE(runs, 8);
}

TEST_F(ScrubTest, NothingIsReadOnBattery) {
  node->set_machine({.is_on_battery = true});
  EXPECT_FALSE(asks());
  EXPECT_EQ(node->counters().blocks_scrubbed, 0U);
  node->set_machine({});
  EXPECT_FALSE(asks());
  EXPECT_GE(node->counters().blocks_scrubbed, 3U);
}

/// Otherwise `kinfs scrub` would take the rest of this pass for a whole one.
TEST_F(ScrubTest, APassThatHasBegunItsFirstPartitionSaysSo) {
  EXPECT_EQ(node->scrubbed(), 0);
  config.scrub_from = {.partition = 0, .kind = ItemKind::kRow, .after = "a key"};
  start();
  EXPECT_GT(node->scrubbed(), 0);
}

TEST_F(ScrubTest, WhatIsDamagedIsWrittenAnew) {
  ASSERT_TRUE(disk.damage_block(key_of("two")));
  ASSERT_FALSE(disk.get_block(key_of("two")));
  const auto asked = asks();
  ASSERT_TRUE(asked);
  EXPECT_EQ(std::get<ReadBlock>(asked->body).key, key_of("two"));
  receive(asked->to, asked->id, ReadBlockReply{share("two")});
  EXPECT_EQ(**disk.get_block(key_of("two")), "two");
  EXPECT_EQ(node->counters().blocks_restored, 1u);
  EXPECT_EQ(node->beyond_repair(), 0u);
  EXPECT_FALSE(asks());
}

TEST_F(ScrubTest, AnEqualBlockOfAnotherFileRepairsOne) {
  ASSERT_TRUE(disk.put_block({VolumeId{2}, "copy", 0, sha256("two")}, share("two"), 1));
  ASSERT_TRUE(disk.damage_block(key_of("two")));
  EXPECT_FALSE(asks());
  EXPECT_TRUE(disk.get_block(key_of("two")));
  EXPECT_EQ(node->counters().blocks_restored, 1u);
}

TEST_F(ScrubTest, WhatCouldNotBeWrittenIsNotRestored) {
  ASSERT_TRUE(disk.damage_block(key_of("two")));
  auto asked = asks();
  ASSERT_TRUE(asked);
  disk.full = true;
  receive(asked->to, asked->id, ReadBlockReply{share("two")});
  EXPECT_EQ(node->counters().blocks_restored, 0u);
  disk.full = false;
  asked = asks();
  ASSERT_TRUE(asked);
  receive(asked->to, asked->id, ReadBlockReply{share("two")});
  EXPECT_EQ(node->counters().blocks_restored, 1u);
  EXPECT_TRUE(disk.get_block(key_of("two")));
}

TEST_F(ScrubTest, WhoHasOtherBytesOrNoneIsNotBelieved) {
  ASSERT_TRUE(disk.damage_block(key_of("two")));
  auto asked = asks();
  ASSERT_TRUE(asked);
  receive(asked->to, asked->id, ReadBlockReply{share("other bytes")});
  const auto again = next<ReadBlock>(0);
  ASSERT_TRUE(again);
  EXPECT_NE(again->to, asked->to);
  receive(again->to, again->id, ReadBlockReply{nullptr});
  EXPECT_EQ(node->beyond_repair(), 1u);
  EXPECT_EQ(node->counters().blocks_restored, 0u);
  // It is asked for in each pass: one of them may have been restored.
  asked = asks();
  ASSERT_TRUE(asked);
  receive(asked->to, asked->id, ReadBlockReply{share("two")});
  EXPECT_EQ(node->beyond_repair(), 0u);
  EXPECT_TRUE(disk.get_block(key_of("two")));
}

TEST_F(ScrubTest, WhoDoesNotAnswerIsNotWaitedForLong) {
  ASSERT_TRUE(disk.damage_block(key_of("two")));
  const auto asked = asks();
  ASSERT_TRUE(asked);
  const auto again = next<ReadBlock>(static_cast<int>(config.request_timeout_ms) / 10 + 1);
  ASSERT_TRUE(again);
  EXPECT_NE(again->to, asked->to);
  receive(asked->to, asked->id, ReadBlockReply{share("two")});  // too late: it is asked for elsewhere
  receive(again->to, again->id, Refusal{{Errc::kIo, "a disk that fails"}});
  EXPECT_EQ(node->beyond_repair(), 1u);
}

/// A row of one version by host 2, damaged here.
class DamagedRowTest : public ScrubTest {
 protected:
  void SetUp() override {
    ScrubTest::SetUp();
    add_version(row, version("one"), {NodeId{2}, 7});
    Batch batch;
    batch.rows.emplace_back(key, row);
    ASSERT_TRUE(disk.apply(batch));
    ASSERT_TRUE(disk.damage_row(key));
  }
  const RowKey key{VolumeId{2}, "p", "k"};
  Row row;
};

TEST_F(DamagedRowTest, IsMadeFromWhatAllOthersHave) {
  const auto first = next<ReadRow>(1000);
  const auto second = next<ReadRow>(0);
  ASSERT_TRUE(first && second);
  EXPECT_NE(first->to, second->to);
  receive(first->to, first->id, ReadRowReply{row, {}});
  ASSERT_FALSE(disk.get(key));  // the other may have what this one lacks
  Row more = row;
  add_version(more, version("two"), {NodeId{3}, 8});
  receive(second->to, second->id, ReadRowReply{more, {}});
  EXPECT_EQ(*disk.get(key), more);
  EXPECT_EQ(node->counters().rows_restored, 1u);
  EXPECT_EQ(node->rows_waiting(), 0u);
  // What this host made before, and the damaged bytes may have had, is not vouched for.
  const auto meta = **disk.meta();
  EXPECT_NE(meta.counter_erased, 0U);
}

/// What that one had may have been all that was left.
TEST_F(DamagedRowTest, IsLostWhereNobodyHasItAndOneHostIsLost) {
  config.members_grow = true;
  config.quorum = {3, 0, 0};
  start();
  node->request(1, ChangeMemberRequest{"host3", ChangeMemberRequest::Change::kExcuse, true, 1, ""}, 4000, now);
  run();
  const auto asked = next<ReadRow>(1000);
  ASSERT_TRUE(asked);
  EXPECT_EQ(asked->to, NodeId{2});
  receive(asked->to, asked->id, ReadRowReply{});
  EXPECT_EQ(node->counters().rows_lost, 1u);
  EXPECT_EQ(node->counters().rows_restored, 0u);
}

TEST_F(DamagedRowTest, WaitsForWhoCannotGiveItNow) {
  const auto first = next<ReadRow>(1000);
  const auto second = next<ReadRow>(0);
  ASSERT_TRUE(first && second);
  receive(first->to, first->id, ReadRowReply{row, {}});
  receive(second->to, second->id, Refusal{{Errc::kIo, "a disk that fails"}});
  EXPECT_EQ(node->rows_waiting(), 1u);
  EXPECT_FALSE(disk.get(key));
  const auto again = next<ReadRow>(7000);  // a minute
  ASSERT_TRUE(again);
  EXPECT_EQ(std::get<ReadRow>(again->body).key, key);
}

TEST_F(DamagedRowTest, WhoHasItDamagedTooIsNotWaitedFor) {
  const auto first = next<ReadRow>(1000);
  const auto second = next<ReadRow>(0);
  ASSERT_TRUE(first && second);
  receive(first->to, first->id, ReadRowReply{row, {}});
  receive(second->to, second->id, Refusal{{Errc::kCorrupt, "damaged there too"}});
  EXPECT_EQ(*disk.get(key), row);
}

TEST_F(DamagedRowTest, WhatAllHaveDamagedThatHadItIsCountedAsLost) {
  const auto first = next<ReadRow>(1000);
  const auto second = next<ReadRow>(0);
  ASSERT_TRUE(first && second);
  receive(first->to, first->id, ReadRowReply{});
  receive(second->to, second->id, Refusal{{Errc::kCorrupt, "damaged there too"}});
  EXPECT_TRUE(disk.get(key)->empty());
  EXPECT_EQ(node->counters().rows_lost, 1u);
  EXPECT_EQ(node->counters().rows_restored, 0u);
}

TEST_F(DamagedRowTest, WhatIsDamagedEverywhereIsNotTakenForAbsent) {
  for (int i = 0; i < 2; ++i) {
    const auto asked = next<ReadRow>(1000);
    ASSERT_TRUE(asked);
    receive(asked->to, asked->id, Refusal{{Errc::kCorrupt, "damaged there too"}});
  }
  EXPECT_EQ(disk.get(key).error().code, Errc::kCorrupt);
  EXPECT_EQ(node->rows_waiting(), 1u);
}

TEST_F(DamagedRowTest, IsForgottenWhereAllOthersHaveForgottenIt) {
  const auto first = next<ReadRow>(1000);
  const auto second = next<ReadRow>(0);
  ASSERT_TRUE(first && second);
  receive(first->to, first->id, ReadRowReply{});
  receive(second->to, second->id, ReadRowReply{});
  EXPECT_TRUE(disk.get(key)->empty());
  EXPECT_EQ(disk.items(ItemKind::kRow, partition_of(key.volume, key.partition_key), {}, 10)->items.size(), 0u);
}

TEST_F(DamagedRowTest, TheSumsAreThoseOfWhatIsThereSoonAfter) {
  config.scrub_interval_ms = 7 * 24 * 3'600'000;  // not by the pass over everything
  start();
  node->scrub();
  for (int i = 0; i < 2; ++i) {
    const auto asked = next<ReadRow>(1000);
    ASSERT_TRUE(asked);
    receive(asked->to, asked->id, ReadRowReply{row, {}});
  }
  ASSERT_TRUE(disk.get(key));
  for (int i = 0; i < 10; ++i) tick(100);
  const auto partition = partition_of(key.volume, key.partition_key);
  const auto here = disk.items(ItemKind::kRow, partition, {}, 10);
  ASSERT_EQ(here->items.size(), 1u);
  EXPECT_EQ(disk.sum(ItemKind::kRow, partition), (ItemSum{1, here->items[0].digest}));
  EXPECT_GT(node->counters().sums_corrected, 0u);
}

TEST_F(DamagedRowTest, APutOfItIsDoneByAnotherOwner) {
  EXPECT_EQ(code_of(put("k", row, {version("two")})), Errc::kInternal);  // no answer yet
  const auto forward = next<Forward>(0);
  ASSERT_TRUE(forward);
  EXPECT_NE(forward->to, config.self);
  receive(forward->to, forward->id, ForwardReply{PutResult{}});
  ASSERT_EQ(answers.size(), 1u);
  EXPECT_TRUE(std::holds_alternative<PutResult>(answers.front()));
}

/// What is written over it could not say what it supersedes.
TEST_F(DamagedRowTest, WhatNoOwnerCanReadIsNotWrittenOver) {
  put("k", row, {version("two")});
  for (int i = 0; i < 2; ++i) {
    EXPECT_TRUE(answers.empty());
    const auto forward = next<Forward>(0);
    ASSERT_TRUE(forward);
    receive(forward->to, forward->id, ForwardReply{Error{Errc::kCorrupt, "damaged there too"}});
  }
  ASSERT_EQ(answers.size(), 1u);
  EXPECT_EQ(code_of(answers.front()), Errc::kCorrupt);
  EXPECT_EQ(disk.get(key).error().code, Errc::kCorrupt);
}

/// So that a later read, which may reach others, does not show less.
TEST_F(CoreTest, WhoLacksSomethingKeepsWhatItShows) {
  const RowKey key{VolumeId{2}, "p", "k"};
  start();
  disk.lose_rows(partition_of(key.volume, key.partition_key));
  config.last_run.clear();
  start();
  hear_peers();
  Row row;
  add_version(row, version("theirs"), {NodeId{2}, 7});
  node->request(1, GetRequest{key.volume, key.partition_key, key.sort_key}, 4000, now);
  run();
  for (int replies = 0; replies < 2; ++replies) {
    const auto asked = next<ReadRow>(0);
    ASSERT_TRUE(asked);
    receive(asked->to, asked->id, ReadRowReply{row, {}});
  }
  EXPECT_EQ(answers.size(), 1u);
  EXPECT_EQ(*disk.get(key), row);
}

/// A part of the database was lost before this start.
TEST_F(CoreTest, WhatWasLostIsNotTakenForAbsentUntilAllOthersWereComparedWith) {
  const RowKey key{VolumeId{2}, "p", "k"};
  const auto partition = partition_of(key.volume, key.partition_key);
  start();
  disk.lose_rows(partition);
  config.last_run.clear();
  start();
  EXPECT_EQ(node->incomplete(), 1u);
  receive(NodeId{2}, 77, ReadRow{key});
  const auto answer = next<ReadRowReply>(0);
  ASSERT_TRUE(answer);
  EXPECT_TRUE(std::get<ReadRowReply>(answer->body).lacks);
  receive(NodeId{2}, 78, ReadPage{key.volume, key.partition_key, "", {}});
  const auto page = next<ReadPageReply>(0);
  ASSERT_TRUE(page);
  EXPECT_TRUE(std::get<ReadPageReply>(page->body).lacks);
  // Both others have nothing else: they answer what they are asked. Rows come first.
  bool asked_for_rows = false, asked_for_blocks = false;
  for (int i = 0; i < 2000 && node->lacks_blocks(); ++i) {
    while (!sent.empty()) {
      const auto asked = std::move(sent.front());
      sent.pop_front();
      if (std::holds_alternative<ComparePartitions>(asked.body)) {
        (node->incomplete() != 0 ? asked_for_rows : asked_for_blocks) = true;
        receive(asked.to, asked.id, ComparePartitionsReply{});
      }
    }
    hear_peers();
    tick();
  }
  EXPECT_TRUE(asked_for_rows && asked_for_blocks);
  EXPECT_EQ(node->incomplete(), 0u);
  EXPECT_EQ((**disk.meta()).incomplete, "");
  receive(NodeId{2}, 79, ReadRow{key});
  const auto whole = next<ReadRowReply>(0);
  ASSERT_TRUE(whole);
  EXPECT_FALSE(std::get<ReadRowReply>(whole->body).lacks);
}

/// What an owner has that lost something is shown, and does not make a quorum; and it is given what others have.
TEST_F(CoreTest, AnOwnerThatLacksSomethingDoesNotCount) {
  config.compare_interval_ms = 0;  // a read asks all
  start();
  Row row;
  add_version(row, version("value"), {NodeId{2}, 1});
  const auto get = [&](const Row& of_two, const Row& of_three) {
    answers.clear();
    sent.clear();
    node->request(1, GetRequest{VolumeId{2}, "p", "k"}, 4000, now);
    run();
    for (const auto& m : std::exchange(sent, {})) {
      if (!std::holds_alternative<ReadRow>(m.body)) continue;
      receive(m.to, m.id, ReadRowReply{m.to == NodeId{2} ? of_two : of_three, {}, false, {}, true});
    }
    return answers.empty() ? Answer{Error{Errc::kInternal, "no answer"}} : answers.front();
  };
  const auto absent = get({}, {});
  ASSERT_TRUE(std::holds_alternative<GetResult>(absent)) << "this host, which is an owner, has a replica of its own";
  EXPECT_TRUE(std::get<GetResult>(absent).degraded);
  const auto found = get(row, {});
  ASSERT_TRUE(std::holds_alternative<GetResult>(found));
  EXPECT_TRUE(std::get<GetResult>(found).degraded);
  EXPECT_EQ(std::get<GetResult>(found).row, row);
  const auto given = next<WriteRows>(0);
  ASSERT_TRUE(given);
  EXPECT_EQ(given->to, NodeId{3});
}

TEST_F(CoreTest, BlocksAreComparedThoughAnotherHostDoesNotAnswerForItsRows) {
  const RowKey key{VolumeId{2}, "p", "k"};
  start();
  disk.lose_rows(partition_of(key.volume, key.partition_key));
  config.last_run.clear();
  start();
  bool blocks = false;
  for (int i = 0; i < 3000 && !blocks; ++i) {
    while (!sent.empty()) {
      const auto asked = std::move(sent.front());
      sent.pop_front();
      const auto* compare = std::get_if<ComparePartitions>(&asked.body);
      if (compare == nullptr || asked.to != NodeId{2}) continue;
      blocks = blocks || std::any_of(compare->sums.begin(), compare->sums.end(),
                                     [](const auto& sum) { return sum.kind == ItemKind::kBlock; });
      receive(asked.to, asked.id, ComparePartitionsReply{});
    }
    hear_peers();
    tick();
  }
  EXPECT_TRUE(blocks);
  EXPECT_EQ(node->incomplete(), 1u);
}

/// The others are away, or lost.
TEST_F(CoreTest, WhatIsLeftOfAPartitionIsShownThoughRowsMayBeMissing) {
  const RowKey key{VolumeId{2}, "p", "k"};
  const auto partition = partition_of(key.volume, key.partition_key);
  start();
  disk.lose_rows(partition);
  Row row;
  add_version(row, version("left"), {NodeId{2}, 7});
  Batch batch;
  batch.rows.emplace_back(key, row);
  ASSERT_TRUE(disk.apply(batch));
  config.last_run.clear();
  start();
  ASSERT_EQ(node->incomplete(), 1u);
  node->request(1, GetRequest{key.volume, key.partition_key, key.sort_key}, 60'000, now);
  node->request(2, GetRequest{key.volume, key.partition_key, "another"}, 60'000, now);
  run();
  for (int i = 0; i < 600 && answers.size() < 2; ++i) tick(20);
  ASSERT_EQ(answers.size(), 2u);
  for (const auto& answer : answers) {
    if (const auto* got = std::get_if<GetResult>(&answer)) {
      EXPECT_EQ(got->row, row);
      EXPECT_TRUE(got->degraded);
    } else {
      EXPECT_EQ(std::get<Error>(answer).code, Errc::kUnavailable);
    }
  }
}

TEST_F(CoreTest, WhoIsAloneHasAllThatThereIs) {
  const RowKey key{VolumeId{2}, "p", "k"};
  config.members.resize(1);
  config.quorum = {1, 1, 1};
  start();
  disk.lose_rows(partition_of(key.volume, key.partition_key));
  config.last_run.clear();
  start();
  tick();
  EXPECT_EQ(node->incomplete(), 0u);
  EXPECT_EQ((**disk.meta()).incomplete, "");
}

}  // namespace
}  // namespace kinfs::cluster
