// Blocks that nobody needs go from their owners; whatever any member may need stays.
#include <algorithm>

#include "cluster/core/planted_bug.h"
#include "core_fixture.h"
#include "storage/model/record_codec.h"

namespace kinfs::cluster {
namespace {

constexpr std::uint64_t kFanOut = BlockTree::kFanOut;

/// Node 1 of three. The others have the references and the blocks that they are given here.
class ReclaimerTest : public CoreTest {
 protected:
  void SetUp() override {
    config.reclaim_after_ms = 8000;
    config.compare_interval_ms = 0;
    start();
  }
  /// One whose blocks of that span this node is the first owner of.
  Bytes file_of_ours(std::uint64_t span = 0) {
    for (int i = 0;; ++i) {
      Bytes id = "file" + std::to_string(i);
      if (node->owners(partition_of(VolumeId{2}, block_partition_key({VolumeId{2}, id, span, {}}))).front() ==
          config.self)
        return id;
    }
  }
  /// Starts a ring with two copies, where only the first owner reclaims. Returns a file of host 2 and this node.
  Bytes file_of_host_2() {
    config.quorum = {2, 1, 2};
    start();
    for (int i = 0;; ++i) {
      Bytes id = "file" + std::to_string(i);
      const auto owners = node->owners(partition_of(VolumeId{2}, block_partition_key({VolumeId{2}, id, 0, {}})));
      if (owners == std::vector{NodeId{2}, config.self}) return id;
    }
  }
  BlockKey put(const Bytes& file, const Bytes& bytes, std::uint64_t span = 0) {
    const BlockKey key{VolumeId{2}, file, span, sha256(bytes)};
    receive(NodeId{2}, 1'000'000 + ++events, WriteBlock{key, share(bytes), false, {}});
    return key;
  }
  bool is_here(const BlockKey& key) { return disk.has_block(key).value(); }
  /// A node of a tree with that one child.
  static Bytes node_over(const Digest256& child, std::uint64_t index = 0) {
    return Bytes(index * child.size(), '\0').append(bytes_view(child));
  }
  /// As its owner hears of a version that names it.
  void write(const Bytes& file, std::uint8_t level, const Digest256& root) {
    Row row;
    auto v = version("value");
    v.tree = BlockTree{file, level, root};
    add_version(row, std::move(v), {NodeId{2}, ++events});
    receive(NodeId{2}, 1'000'000 + events, WriteRows{VolumeId{2}, "p", {{"k", row}}, false, {}});
  }
  void play(int seconds = 30, int tick_ms = 100) {
    for (int i = 0; i < seconds * 1000 / tick_ms; ++i) {
      if (i % 10 == 0) {
        for (std::uint64_t n = 2; n <= 3; ++n) receive(NodeId{n}, 0, Pong{});
      }
      tick(tick_ms);
      for (; !sent.empty(); sent.pop_front()) answer(Message(sent.front()));
    }
  }
  void answer(const Message& m) {
    if (const auto* list = std::get_if<ListTrees>(&m.body)) {
      asked.insert(m.to);
      if (m.to == silent) return;
      ListTreesReply reply;
      const auto& known = trees[m.to];
      const auto at = list->after.empty() ? 0 : list->after.ends_with('\xff') ? known.size() : std::stoul(list->after);
      EXPECT_LE(list->blocks.hashes.size(), kMaxBlocksOfSet);
      if (m.to == NodeId{2}) std::ranges::copy_if(list->blocks.hashes, std::back_inserter(reply.kept), is_to_come);
      if (at < known.size()) reply.trees.push_back(known[at]);
      if (at + 1 < known.size()) reply.after = std::to_string(at + 1);
      receive(m.to, m.id, reply);
    } else if (std::holds_alternative<ListNeeds>(m.body)) {
      receive(m.to, m.id, ListNeedsReply{});
    } else if (const auto* read = std::get_if<ReadBlock>(&m.body)) {
      const auto it = elsewhere.find(read->key);
      receive(m.to, m.id, ReadBlockReply{it == elsewhere.end() || m.to != NodeId{2} ? nullptr : it->second});
    } else if (const auto* reclaim = std::get_if<Reclaim>(&m.body)) {
      told.emplace_back(m.to, reclaim->blocks);
    }
  }
  std::map<NodeId, std::vector<BlockTree>> trees;
  std::map<BlockKey, SharedBytes> elsewhere;  // at host 2
  std::function<bool(const Digest256&)> is_to_come = [](const auto&) { return false; };  // as host 2 says
  NodeId silent{};
  std::set<NodeId> asked;
  std::vector<std::pair<NodeId, BlockSet>> told;
};

TEST_F(ReclaimerTest, WhatNobodyNeedsGoesFromAllOwners) {
  const auto block = put(file_of_ours(), "bytes");
  play(5);
  EXPECT_TRUE(is_here(block));
  EXPECT_TRUE(asked.empty());
  play();
  EXPECT_FALSE(is_here(block));
  ASSERT_EQ(told.size(), 2u);
  for (const auto& [to, blocks] : told) {
    EXPECT_EQ(blocks.file_id, block.file_id);
    EXPECT_EQ(blocks.hashes, std::vector{block.hash});
  }
  EXPECT_EQ(node->counters().blocks_reclaimed, 1u);
}

TEST_F(ReclaimerTest, NothingGoesWhileTwoMachinesUseOneKey) {
  receive(NodeId{2}, 0, Pong{.clones = {{NodeId{3}, 1}}});
  const auto block = put(file_of_ours(), "bytes");
  play();
  EXPECT_TRUE(is_here(block));
  EXPECT_TRUE(told.empty());
  receive(NodeId{2}, 0, Pong{.clones = {{NodeId{3}, 2}}});
  play();
  EXPECT_FALSE(is_here(block));
}

TEST_F(ReclaimerTest, ThePlantedBugReclaimsBesideAClone) {
  config.bug = PlantedBug::kIgnoreClones;
  start();
  receive(NodeId{2}, 0, Pong{.clones = {{NodeId{3}, 1}}});
  const auto block = put(file_of_ours(), "bytes");
  play();
  EXPECT_FALSE(is_here(block));
}

TEST_F(ReclaimerTest, EachNodeIsReadOnceForThousandsOfReplacedBlocks) {
  const auto file = file_of_ours();
  std::vector<BlockKey> replaced, needed;
  replaced.reserve(3000);
  for (int i = 0; i < 3000; ++i) replaced.push_back(put(file, "replaced " + std::to_string(i)));
  for (int i = 0; i < 100; ++i) {
    needed.push_back(put(file, "leaf " + std::to_string(i)));
    needed.push_back(put(file, node_over(needed.back().hash)));
    write(file, 1, needed.back().hash);
  }
  const auto last = *std::ranges::max_element(replaced);
  is_to_come = [&](const Digest256& hash) { return hash == last.hash; };
  disk.blocks_read = 0;
  for (int i = 0; i < 300 && node->counters().blocks_reclaimed < replaced.size() - 1; ++i) play(1);
  EXPECT_EQ(node->counters().blocks_reclaimed, replaced.size() - 1);
  EXPECT_LE(disk.blocks_read, 100U);
  EXPECT_TRUE(is_here(last));
  for (const auto& block : needed) EXPECT_TRUE(is_here(block));
  for (const auto& [to, blocks] : told) EXPECT_LE(blocks.hashes.size(), kMaxBlocksOfSet);
}

/// Else two owners, of which one is told at a time, would give it to each other for ever.
TEST_F(ReclaimerTest, WhatAnotherOwnerGivesIsAsOldAsItWasThere) {
  play(10);
  const auto file = file_of_ours();
  const BlockKey old{VolumeId{2}, file, 0, sha256("old")};
  receive(NodeId{2}, 1'000'000 + ++events, WriteBlock{old, share("old"), false, {}, config.reclaim_after_ms});
  const auto young = put(file, "young");
  receive(NodeId{2}, 1'000'000 + ++events, ReadBlock{old, true});
  const auto reply = next<ReadBlockReply>(0);
  ASSERT_TRUE(reply);
  EXPECT_GE(std::get<ReadBlockReply>(reply->body).age_ms, config.reclaim_after_ms);
  play(5);
  EXPECT_FALSE(is_here(old));
  EXPECT_TRUE(is_here(young));
}

TEST_F(ReclaimerTest, WhatAVersionHereNeedsStaysAndNobodyIsAsked) {
  const auto file = file_of_ours();
  const auto leaf = put(file, "leaf");
  const auto root = put(file, node_over(leaf.hash, 7));
  write(file, 1, root.hash);
  play();
  EXPECT_TRUE(is_here(leaf));
  EXPECT_TRUE(is_here(root));
  EXPECT_TRUE(asked.empty());
}

TEST_F(ReclaimerTest, WhatAnyMemberNeedsStays) {
  const auto file = file_of_ours();
  const auto leaf = put(file, "leaf");
  const auto other = put(file, "other");
  const auto above = node_over(leaf.hash);
  elsewhere[{VolumeId{2}, file, 0, sha256(above)}] = share(above);
  trees[NodeId{3}] = {{{}, 0, sha256("something else")}, {{}, 1, sha256(above)}};  // on its second page
  play();
  EXPECT_TRUE(is_here(leaf));
  EXPECT_FALSE(is_here(other));
}

TEST_F(ReclaimerTest, WhereAMemberDoesNotAnswerNothingGoes) {
  const auto block = put(file_of_ours(), "bytes");
  silent = NodeId{3};
  play();
  EXPECT_TRUE(is_here(block));
  EXPECT_EQ(asked.size(), 2u);
  silent = {};
  play();
  EXPECT_FALSE(is_here(block));
}

TEST_F(ReclaimerTest, WhereANodeCannotBeReadNothingGoes) {
  const auto file = file_of_ours();
  const auto block = put(file, "bytes");
  trees[NodeId{3}] = {{{}, 1, sha256("a node that is nowhere")}};
  play();
  EXPECT_TRUE(is_here(block));
}

TEST_F(ReclaimerTest, WhatIsPutAgainStays) {
  const auto file = file_of_ours();
  const auto block = put(file, "bytes");
  for (int i = 0; i < 10; ++i) {
    play(3);
    put(file, "bytes");
  }
  EXPECT_TRUE(is_here(block));
  play();
  EXPECT_FALSE(is_here(block));
}

// Of 300 spans of 64 MiB: root (level 3), level 2 over spans 256 to 511, level 1 of span 300, leaf.
TEST_F(ReclaimerTest, TheWayDownALargeTreeLeadsToItsSpan) {
  const std::uint64_t span = 300;
  const auto file = file_of_ours(span);
  const auto leaf = put(file, "leaf", span);
  const auto dead = put(file, "dead", span);
  const auto low = node_over(leaf.hash, 9);
  const auto low_key = put(file, low, span);
  const auto middle = node_over(sha256(low), span % kFanOut);
  const auto top = node_over(sha256(middle), span / kFanOut);
  elsewhere[{VolumeId{2}, file, 256, sha256(middle)}] = share(middle);
  elsewhere[{VolumeId{2}, file, 0, sha256(top)}] = share(top);
  write(file, 3, sha256(top));
  play();
  EXPECT_TRUE(is_here(leaf));
  EXPECT_TRUE(is_here(low_key));
  EXPECT_FALSE(is_here(dead));
}

TEST_F(ReclaimerTest, AnOwnerThatIsToldKeepsWhatWasPutThereOfLate) {
  const auto file = file_of_host_2();
  const auto old = put(file, "old");
  play(9);
  const auto young = put(file, "young");
  const Reclaim both{{VolumeId{2}, file, 0, {old.hash, young.hash}}};
  receive(NodeId{3}, 7, both);  // which is not the first owner
  EXPECT_TRUE(is_here(old));
  receive(NodeId{2}, 8, both);
  EXPECT_FALSE(is_here(old));
  EXPECT_TRUE(is_here(young));
}

TEST_F(ReclaimerTest, AnOrderToEraseABlockThatARowHereNamesIsRefused) {
  const auto file = file_of_host_2();
  const auto named = put(file, "named");
  const auto unused = put(file, "unused");
  write(file, 0, named.hash);
  play(9);
  receive(NodeId{2}, 7, Reclaim{{VolumeId{2}, file, 0, {unused.hash, named.hash}}});
  EXPECT_TRUE(is_here(named));
  EXPECT_TRUE(is_here(unused));
  receive(NodeId{2}, 8, Reclaim{{VolumeId{2}, file, 0, {unused.hash}}});
  EXPECT_FALSE(is_here(unused));
}

TEST_F(ReclaimerTest, WhoKeepsThingsForAnotherTimeIsNotAnswered) {
  write("file", 0, sha256("root"));
  sent.clear();
  receive(NodeId{2}, 7, ListTrees{VolumeId{2}, "file", {}, 8000});
  ASSERT_EQ(sent.size(), 1u);
  const auto* reply = std::get_if<ListTreesReply>(&sent.front().body);
  ASSERT_NE(reply, nullptr);
  EXPECT_EQ(reply->trees, (std::vector<BlockTree>{{{}, 0, sha256("root")}}));
  sent.clear();
  receive(NodeId{2}, 8, ListTrees{VolumeId{2}, "file", {}, 9000});
  ASSERT_EQ(sent.size(), 1u);
  EXPECT_TRUE(std::holds_alternative<Refusal>(sent.front().body));
}

TEST_F(ReclaimerTest, WhatAClientHoldsOpenStays) {
  const auto file = file_of_ours();
  const auto block = put(file, "bytes");
  for (int i = 0; i < 10; ++i) {
    answers.clear();
    node->request(1, HoldTreesRequest{VolumeId{2}, {{file, 0, block.hash}}}, 1000, now);
    run();
    ASSERT_EQ(answers.size(), 1u);
    EXPECT_EQ(std::get<TreesHeld>(answers.front()).for_ms, 8000u);
    play(3);
  }
  EXPECT_TRUE(is_here(block));
  play(40);
  EXPECT_FALSE(is_here(block));
}

// The age has gone on while the machine slept, and what was held has run out: its clients come before reclaiming does.
TEST_F(ReclaimerTest, WhatAClientHoldsOpenOutlivesASleep) {
  const auto file = file_of_ours();
  const auto block = put(file, "bytes");
  const HoldTreesRequest hold{VolumeId{2}, {{file, 0, block.hash}}};
  node->request(1, hold, 1000, now);
  run();
  play(3);
  tick(60'000);
  play(1, 10);
  EXPECT_TRUE(is_here(block));
  node->request(1, hold, 1000, now);
  run();
  play(5);
  EXPECT_TRUE(is_here(block));
  play(40);
  EXPECT_FALSE(is_here(block));
}

}  // namespace
}  // namespace kinfs::cluster
