// Tests which files a roaming host evicts when its disk is nearly full. The simulator's disks have no size.
#include "cluster/core/upkeep/past_duty.h"
#include "core_fixture.h"
#include "storage/disk/late_space.h"
#include "storage/model/record_codec.h"

namespace kinfs::cluster {
namespace {

constexpr std::uint64_t kMiB = 1 << 20;

class RoomTest : public CoreTest {
 protected:
  /// The host has two files, and room for one. The one that was used earlier is in the journal, and stays there.
  RoomTest() {
    config.roaming = {config.self};
    config.room_bytes = BlockTree::kLeafBytes * 3 / 2;
    EXPECT_TRUE(disk.apply({.add_block_hints = {{kJournal, 1, earlier}}}));
    start();
    tick();
    tick(config.reclaim_after_ms);  // no version names these blocks, so they stay while they are young
  }
  BlockKey add_file(const Bytes& id, std::uint64_t used_at) {
    const Bytes bytes(BlockTree::kLeafBytes, id.front());
    BlockKey key{kVolumeHome, id, 0, sha256(bytes)};
    EXPECT_TRUE(disk.put_block(key, share(bytes), used_at));
    return key;
  }
  /// Plays the near hosts for ten seconds. They take nothing of the journal.
  void owners_say(bool have_blocks) {
    for (int turn = 0; turn < 1000; ++turn) {
      if (const auto asked = next<SyncBlocks>(1)) receive(asked->to, asked->id, SyncBlocksReply{have_blocks});
    }
  }
  bool has(const BlockKey& key) const { return disk.has_block(key).value(); }

  const BlockKey earlier = add_file("earlier", 1);
  const BlockKey later = add_file("later", 2);
};

TEST_F(RoomTest, ALaterFileGoesFirstOnlyWhenTheDiskIsNearlyFull) {
  disk.size_bytes = 1024 * kMiB;
  owners_say(/*have_blocks=*/true);
  EXPECT_TRUE(has(later));
  disk.size_bytes = 160 * kMiB;
  owners_say(/*have_blocks=*/true);
  EXPECT_FALSE(has(later));
  EXPECT_TRUE(has(earlier));
}

TEST_F(RoomTest, ANearlyFullDiskKeepsWhatTheOwnersLack) {
  disk.size_bytes = 160 * kMiB;
  owners_say(/*have_blocks=*/false);
  EXPECT_TRUE(has(later));
  EXPECT_TRUE(has(earlier));
  EXPECT_EQ(node.value().only_here(), 2u);
}

TEST_F(RoomTest, AnInterruptedImportDefersBlocksOnlyForItsTime) {
  config.room_bytes = 1024 * kMiB;
  start();
  node.value().defer_blocks(600'000);
  now.mono_ms += 590'000;
  tick();
  EXPECT_TRUE(node.value().room().is_short);
  now.mono_ms += 20'000;
  tick();
  EXPECT_FALSE(node.value().room().is_short);
}

TEST_F(RoomTest, AnOpenFileStaysUntilItHasAVersion) {
  node.value().request(1, HoldTreesRequest{kVolumeHome, {{.file_id = later.file_id, .root = later.hash}}}, 4000, now);
  run();
  disk.size_bytes = 160 * kMiB;
  owners_say(/*have_blocks=*/true);
  EXPECT_TRUE(has(later));
}

/// A laptop with 40 files, on a file system that shows freed space only when the test commits it.
class LateDiskTest : public RoomTest {
 protected:
  LateDiskTest() {
    for (char id = 'A'; id < 'A' + 38; ++id) add_file(Bytes(1, id), 3);
    config.room_bytes = UINT64_MAX;
    start();
    tick();
    tick(config.reclaim_after_ms);
    commit();
    disk.adjust_usage = [this](StoreUsage& usage) {
      usage.total_bytes = 1024 * kMiB;
      usage.free_bytes = 192 * kMiB + 40 * BlockTree::kLeafBytes - other_bytes - shown_bytes;
      if (usage.block_bytes < last.block_bytes)
        late.freed(last, usage, last.block_bytes - usage.block_bytes, now.mono_ms);
      late.complete(usage, now.mono_ms);
      last = usage;
    };
  }
  void commit() { shown_bytes = disk.MemStore::usage().block_bytes; }
  /// Returns the number of files that are left after so many seconds.
  std::uint64_t files_after(int seconds) {
    for (const auto end_ms = now.mono_ms + seconds * 1000L; now.mono_ms < end_ms;) owners_say(/*have_blocks=*/true);
    return disk.usage().block_bytes / BlockTree::kLeafBytes;
  }

  LateSpace late;
  StoreUsage last;
  std::uint64_t shown_bytes = 0, other_bytes = 2 * kMiB;  // the mark is 192 MiB, so 8 files must go
};

TEST_F(LateDiskTest, OnlyTheLackIsEvicted) {
  const auto files = files_after(30);
  EXPECT_TRUE(files >= 28 && files <= 32) << files;
  commit();
  EXPECT_EQ(files_after(120), files);
  other_bytes += 2 * kMiB;
  EXPECT_LT(files_after(30), files - 4);
}

TEST_F(LateDiskTest, EvictionsThatGainNothingEndUntilTheSnapshotIsGone) {
  const auto files = files_after(120);
  EXPECT_GE(files, 28U);
  other_bytes += 2 * kMiB;
  EXPECT_EQ(files_after(200), files);
  commit();
  const auto left = files_after(30);
  EXPECT_TRUE(left < files && left >= 20) << left;
}

using FullGateTest = CoreTest;

TEST_F(FullGateTest, ALaptopWaitsForChangesThatHaveNoOtherWay) {
  const NodeId server{2}, laptop{3};
  config.roaming = {laptop};
  disk.is_short = true;
  start();
  const auto owed_to_laptop = [&](std::vector<NodeId> server_reaches) {
    receive(server, 0, Pong{.reaches = std::move(server_reaches), .owes_you = 5});
    receive(laptop, 7, Ping{});
    return std::get<Pong>(next<Pong>(0).value().body).owes_you;
  };
  EXPECT_EQ(owed_to_laptop({config.self}), 5U);
  EXPECT_EQ(owed_to_laptop({config.self, laptop}), 0U);
}

using LeanHostTest = CoreTest;

TEST_F(LeanHostTest, AFileComesThatIsRestoredWhileItsPartitionIsCompared) {
  config.rule = kLatestRule;
  start();
  node.value().set_past_duty({.is_tight = true}, {});
  const BlockKey block{kVolumeHome, "film", 0, sha256("bytes")};
  Disk theirs;
  ASSERT_TRUE(theirs.put_block(block, share("bytes")));
  const auto answer = [&](const Message& m) {
    if (const auto* sums = std::get_if<ComparePartitions>(&m.body)) {
      ComparePartitionsReply reply;
      for (std::uint32_t i = 0; m.to == NodeId{2} && i < sums->sums.size(); ++i) {
        const auto& one = sums->sums[i];
        if (one.items != theirs.sum(one.kind, one.partition).items) reply.differing.push_back(i);
      }
      receive(m.to, m.id, reply);
    } else if (const auto* items = std::get_if<CompareItems>(&m.body); items != nullptr && items->after.empty()) {
      const auto page = theirs.items(items->kind, items->partition, {}, 1).value();
      receive(m.to, m.id, CompareItemsReply{{0}, page.items, /*all=*/false, block_key_bytes(block)});
    } else if (items != nullptr) {
      const TreeRef ref{{.file_id = block.file_id, .root = block.hash}, {kVolumeHome, "p", "film"}};
      EXPECT_TRUE(disk.apply({.put_refs = {ref}}));
      node.value().miss_blocks(block.file_id, 5);
      receive(m.to, m.id, CompareItemsReply{});
    }
  };
  for (int turn = 0; turn < 1000; ++turn) {
    hear_peers();
    tick();
    for (const auto& m : std::exchange(sent, {})) {
      answer(m);
      if (!std::holds_alternative<ReadBlock>(m.body)) continue;
      EXPECT_EQ(disk.tree_refs({}, {}, 1).value().refs.size(), 1U) << "the block was not left out at first";
      return;
    }
  }
  FAIL() << "the block was never fetched";
}

}  // namespace
}  // namespace kinfs::cluster
