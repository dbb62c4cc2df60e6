// Tests the journal of a roaming host, for what the simulator meets too seldom: refusals, and large files.
#include "cluster/core/planted_bug.h"
#include "cluster/core/rows/save_watch.h"
#include "core_fixture.h"

namespace kinfs::cluster {
namespace {

class JournalTest : public CoreTest {
 protected:
  JournalTest() {
    config.roaming = {config.self};
    start();
    hear_peers();
  }
  BlockKey store_block(const Bytes& bytes = "many bytes") {
    BlockKey key{VolumeId{2}, "file", 0, sha256(bytes)};
    node.value().request(1, PutBlockRequest{key, share(bytes), {}}, 4000, now);
    run();
    return key;
  }
  void remove(const Bytes& key) {
    auto marker = version("");
    marker.tombstone = true;
    ASSERT_TRUE(std::holds_alternative<PutResult>(put(key, {}, {marker})));
  }
  /// The next part of the journal.
  std::optional<Message> part(int ticks = 100) {
    auto message = next<HandOver>(ticks);
    if (message) {
      EXPECT_TRUE(std::get<HandOver>(message->body).relay);
    }
    return message;
  }
};

TEST_F(JournalTest, AWriteWaitsForNobodyAndGoesToOneHost) {
  sent.clear();
  const auto done = put("k", {}, {version("v")});
  ASSERT_TRUE(std::holds_alternative<PutResult>(done));
  EXPECT_FALSE(std::get<PutResult>(done).degraded);
  EXPECT_TRUE(sent.empty());
  EXPECT_EQ(node->only_here(), 1u);
  const auto first = part();
  EXPECT_EQ(keys_of(first), std::vector<Bytes>{"k"});
  EXPECT_FALSE(part(50));  // the other near host gets it from the gate
  receive(first->to, first->id, WriteRowsReply{});
  EXPECT_EQ(node->only_here(), 0u);
}

TEST_F(JournalTest, AGateThatIsBusyMakesNoLockLocal) {
  const auto verdict_while_busy = [this] {
    answers.clear();
    node->request(1, LockCall{kVolumeHome, "file", 1, 1, LockCall::Verb::kTake, {{0, 9, true}}}, 4000, now);
    run();
    while (const auto asked = answers.empty() ? next<Forward>(0) : std::nullopt)
      receive(asked->to, asked->id, ForwardReply{Error{Errc::kBusy, "too busy"}});
    return std::get<LockResult>(answers.at(0)).verdict;
  };
  const auto pass_seconds = [this](int count) {
    while (count-- > 0) tick(1000), hear_peers();
  };
  for (const int seconds : {60, 6, 6}) {
    EXPECT_EQ(verdict_while_busy(), LockResult::Verdict::kUndecided);
    pass_seconds(seconds);
  }
  EXPECT_EQ(verdict_while_busy(), LockResult::Verdict::kNotShared);
}

TEST_F(JournalTest, TheLeaseOfARenamedFileStaysUntilItsOldNameIsSent) {
  const auto delivery = [this] {
    LockCall call{kVolumeHome, "file", 1, 1, LockCall::Verb::kDeliver};
    call.rows = {{VolumeId{2}, "p", "k"}};
    answers.clear();
    node->request(1, call, 4000, now);
    run();
    return std::get<LockResult>(answers.at(0)).verdict;
  };
  remove("k");
  EXPECT_EQ(delivery(), LockResult::Verdict::kRefused);
  const auto first = part();
  receive(first->to, first->id, WriteRowsReply{});
  EXPECT_EQ(delivery(), LockResult::Verdict::kGranted);
}

TEST_F(JournalTest, RowsGatherOnlyWhenNoFullBatchWaits) {
  for (int i = 0; i < 40; ++i) put(std::to_string(i), {}, {version(Bytes(16 << 10, 'x'))});
  const auto full = part();
  ASSERT_TRUE(full);
  receive(full->to, full->id, WriteRowsReply{});
  const auto rest = part(2);
  ASSERT_TRUE(rest);
  receive(rest->to, rest->id, WriteRowsReply{});
  EXPECT_EQ(node->only_here(), 0u);
  put("later", {}, {version("v")});
  EXPECT_FALSE(part(10));
  EXPECT_TRUE(part());
}

TEST_F(JournalTest, NewNamesWithoutEndHoldUpABatchOnlyBriefly) {
  int ticks = 0;
  for (; ticks < 100 && !part(0); ++ticks) {
    put(std::to_string(ticks), {}, {version("v")});
    hear_peers();
    tick(10);
  }
  EXPECT_EQ(ticks, 1 + SaveWatch::kMostWaitMs / 10);
}

TEST_F(CoreTest, NewNamesWithoutEndHoldUpRowsForARoamingHostOnlyBriefly) {
  config.roaming = {NodeId{2}, NodeId{3}};
  start();
  hear_peers();
  int ticks = 0;
  for (; ticks < 100 && !next<HandOver>(0); ++ticks) {
    put(std::to_string(ticks), {}, {version("v")});
    hear_peers();
    tick(10);
  }
  EXPECT_EQ(ticks, 1 + SaveWatch::kMostWaitMs / 10);
}

TEST_F(JournalTest, WhatOneHostRefusesTheOtherGets) {
  put("k", {}, {version("v")});
  const auto first = part();
  ASSERT_TRUE(first);
  receive(first->to, first->id, Refusal{{Errc::kNoSpace, "the disk is full"}});
  const auto second = part();
  ASSERT_TRUE(second);
  EXPECT_EQ(keys_of(second), keys_of(first));
  EXPECT_NE(second->to, first->to);
}

TEST_F(JournalTest, AHostThatHasRefusedIsAskedAgainWhenTheOtherGoesAway) {
  put("k", {}, {version("v")});
  const auto first = part().value();
  receive(first.to, first.id, Refusal{{Errc::kNoSpace, "the disk is full"}});
  for (int ticks = 0; ticks < 600; ++ticks) {
    receive(first.to, 0, Pong{});
    tick(100);
    if (const auto again = part(0); again && again->to == first.to) receive(again->to, again->id, WriteRowsReply{});
  }
  EXPECT_EQ(node->only_here(), 0U);
}

TEST_F(JournalTest, AFullHostIsNotSentAllBlocksBeforeTheOtherIsTried) {
  for (int i = 0; i < 500; ++i) store_block(std::to_string(i));
  auto block = next<WriteBlock>().value();
  int refused = 0;
  for (const auto full = block.to; block.to == full && refused < 500; ++refused) {
    receive(full, block.id, Refusal{{Errc::kNoSpace, "the disk is full"}});
    tick(1);
    block = next<WriteBlock>().value();
  }
  EXPECT_LT(refused, 100);
}

TEST_F(JournalTest, BlocksKeepTheirOrderAfterAShortCut) {
  const auto first = store_block("first");
  ASSERT_TRUE(next<WriteBlock>());
  EXPECT_FALSE(next<WriteBlock>(50));
  const auto second = store_block("second");
  ASSERT_TRUE(next<WriteBlock>());
  // Both are lost, and the time of the first one runs out.
  for (int ticks = 0; ticks < 60; ++ticks) {
    hear_peers();
    tick();
  }
  const auto third = store_block("third");
  for (const auto& key : {first, second, third}) {
    const auto block = next<WriteBlock>().value();
    EXPECT_EQ(std::get<WriteBlock>(block.body).key, key);
    receive(block.to, block.id, WriteBlockReply{});
  }
}

TEST_F(JournalTest, SmallBlocksLeaveWithTheirRowAndLargeOnesAtOnce) {
  const auto small = store_block();
  const auto large = store_block(Bytes(64 << 10, 'x'));
  put("k", {}, {version("v")});
  const auto first = next<WriteBlock>().value();
  const auto second = next<WriteBlock>().value();
  receive(second.to, second.id, WriteBlockReply{});
  EXPECT_FALSE(disk.has_hint(kJournal, large));
  receive(first.to, first.id, WriteBlockReply{});
  const auto row = part(10).value();
  EXPECT_TRUE(disk.has_hint(kJournal, small));
  receive(row.to, row.id, WriteRowsReply{});
  EXPECT_EQ(node->only_here(), 0U);
}

TEST_F(JournalTest, ABlockWithoutARowLeavesSoonAndGoesOnce) {
  store_block();
  const auto block = next<WriteBlock>().value();
  receive(block.to, block.id, WriteBlockReply{});
  EXPECT_FALSE(next<WriteBlock>(40));
  EXPECT_EQ(node->only_here(), 0U);
}

TEST_F(JournalTest, ASmallBlockLeavesAtOnceWhileALineLags) {
  store_block();
  const auto block = next<WriteBlock>().value();
  EXPECT_FALSE(next<WriteBlock>(50));
  // The pings of that half second have ids near that of the block.
  for (auto id = block.id - 100; id < block.id + 100; ++id) receive(NodeId{3}, id, Pong{});
  receive(block.to, block.id, WriteBlockReply{});
  EXPECT_EQ(node->only_here(), 0U);
}

TEST_F(JournalTest, ABlockGoesAgainIfTheDiskKeepsItsEntry) {
  store_block();
  const auto block = next<WriteBlock>().value();
  disk.full = true;
  receive(block.to, block.id, WriteBlockReply{});
  const auto again = next<WriteBlock>();
  ASSERT_TRUE(again);
  disk.full = false;
  receive(again->to, again->id, WriteBlockReply{});
  EXPECT_FALSE(next<WriteBlock>(40));
  EXPECT_EQ(node->only_here(), 0U);
}

TEST_F(JournalTest, WhatNobodyTakesNowKeepsItsPlace) {
  put("a", {}, {version("v")});
  put("b", {}, {version("v")});
  for (int i = 0; i < 20; ++i) {
    const auto refused = part();
    ASSERT_TRUE(refused);
    ASSERT_EQ(keys_of(refused).front(), "a");
    receive(refused->to, refused->id, Refusal{{Errc::kNoSpace, "the disk is full"}});
  }
}

TEST_F(JournalTest, WhatIsNeverTakenKeepsTheOthersNotForLong) {
  put("a", {}, {version("v")});
  put("b", {}, {version("v")});
  for (int i = 0; i < 20; ++i) {
    const auto message = part();
    ASSERT_TRUE(message);
    const auto keys = keys_of(message);
    if (keys == std::vector<Bytes>{"b"}) return;
    receive(message->to, message->id, Refusal{{Errc::kCorrupt, "damaged here"}});
  }
  ADD_FAILURE() << "b waits for a";
}

TEST_F(JournalTest, ALargeFileHoldsUpSmallOnesForTenSeconds) {
  const auto key = store_block();
  auto large = version("large");
  large.tree = BlockTree{"file", 0, key.hash};
  put("large", {}, {large});
  put("small", {}, {version("v")});
  EXPECT_TRUE(next<WriteBlock>());
  EXPECT_FALSE(part(900));
  const auto rows = part(300);
  EXPECT_EQ(keys_of(rows), std::vector<Bytes>{"small"});
}

/// Two files change with each new block, and each block is confirmed only when the next one waits.
class BusyJournalTest : public JournalTest {
 protected:
  void write_next() {
    auto large = version(std::to_string(++writes));
    large.tree = BlockTree{"file", 0, store_block(large.value).hash};
    put("data", superseding_all("data"), {large});
    put("index", superseding_all("index"), {version(large.value)});
  }
  Row superseding_all(const Bytes& key) {
    auto row = disk.get({VolumeId{2}, "p", key}).value();
    row.versions.clear();
    return row;
  }
  /// Returns the values that the gate gets in some seconds, each with the number of blocks that it had confirmed.
  std::vector<std::pair<int, int>> play() {
    std::vector<std::pair<int, int>> out;
    std::deque<Message> blocks;
    write_next();
    for (int confirmed = 0; writes < 100;) {
      write_next();
      for (int i = 0; i < 3; ++i) tick();
      hear_peers();
      for (const auto& message : std::exchange(sent, {})) {
        if (std::holds_alternative<WriteBlock>(message.body)) blocks.push_back(message);
        const auto* rows = std::get_if<HandOver>(&message.body);
        if (rows == nullptr) continue;
        EXPECT_EQ(keys_of(message), (std::vector<Bytes>{"data", "index"}));
        for (const auto& write : rows->writes)
          out.emplace_back(std::stoi(write.rows.at(0).second.versions.at(0).value), confirmed);
        receive(message.to, message.id, WriteRowsReply{});
      }
      if (blocks.empty()) continue;
      receive(blocks.front().to, blocks.front().id, WriteBlockReply{});
      blocks.pop_front();
      ++confirmed;
    }
    return out;
  }
  int writes = 0;
};

TEST_F(BusyJournalTest, FilesThatNeverRestGoAsTheyWereAtOneMoment) {
  const auto got = play();
  ASSERT_GE(got.size(), 8U);
  EXPECT_GE(got.back().first, writes - 25);
  for (std::size_t i = 0; i < got.size(); ++i) {
    EXPECT_LE(got[i].first, got[i].second);
    EXPECT_EQ(got[i].first, got[i ^ 1].first);
  }
}

TEST_F(BusyJournalTest, ThePlantedBugSendsARowBeforeItsBlock) {
  config.bug = PlantedBug::kRememberRowsAlone;
  start();
  EXPECT_TRUE(std::ranges::any_of(play(), [](const auto& got) { return got.first > got.second; }));
}

TEST_F(JournalTest, ASmallFilePassesThousandsOfRemovals) {
  store_block();
  for (int i = 0; i < 5000; ++i) remove(std::to_string(i));
  put("small", {}, {version("v")});
  EXPECT_EQ(keys_of(part(1200)), std::vector<Bytes>{"small"});
}

// The row with the new name may have changed again, and stand behind that block.
TEST_F(JournalTest, ARemovalWaitsForALaterBlock) {
  remove("old name");
  store_block();
  const auto block = next<WriteBlock>();
  ASSERT_TRUE(block);
  EXPECT_FALSE(part(50));
  receive(block->to, block->id, WriteBlockReply{});
  EXPECT_EQ(keys_of(part()), std::vector<Bytes>{"old name"});
}

}  // namespace
}  // namespace kinfs::cluster
