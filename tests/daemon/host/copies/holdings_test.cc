// Tests that each missing block of a tree is noticed, and that holes need no blocks.
#include "daemon/host/copies/holdings.h"

#include "../../../cluster/core_fixture.h"
#include "cluster/core/upkeep/tree_shape.h"

namespace kinfs::daemon {
namespace {

class HeldBlocksTest : public cluster::CoreTest {
 protected:
  HeldBlocksTest() { start(); }
  /// Stores a block, and returns its hash as a node names it.
  Bytes add(std::uint64_t span, const Bytes& bytes) {
    blocks.push_back({kVolumeHome, "file", span, sha256(bytes)});
    EXPECT_TRUE(disk.put_block(blocks.back(), share(bytes), 1));
    return Bytes(bytes_view(blocks.back().hash));
  }
  bool has(const FilePart& subtree) {
    const DamageLog log(disk);
    const bool has_spans = subtree.level > 1;
    const auto held = Holdings(node.value(), log, {}).of({.part = subtree, .wants_node = has_spans});
    return held.extent == (has_spans ? Holding::Extent::kTop : Holding::Extent::kWhole) &&
           std::ranges::all_of(subtree.children(held.node), [this](const FilePart& below) { return has(below); });
  }

  std::vector<BlockKey> blocks;
};

TEST_F(HeldBlocksTest, ARootMayBeALeaf) {
  EXPECT_FALSE(has({"file", 0, 0, sha256("leaf")}));
  add(0, "leaf");
  EXPECT_TRUE(has({"file", 0, 0, sha256("leaf")}));
}

TEST_F(HeldBlocksTest, ADotThatWasUsedTwiceIsNoCopyOfAFile) {
  const RowKey key{kVolumeHome, "folder", "name"};
  Version version{.dot = {NodeId{7}, 10}, .event = {ClientId{1}, 1, 10}, .facts = "facts"};
  Batch batch;
  add_version(batch.rows.emplace_back(key, Row{}).second, version, version.dot);
  ASSERT_TRUE(disk.apply(batch));
  const DamageLog log(disk);
  const Holdings holdings(node.value(), log, {});
  EXPECT_EQ(holdings.of(Wanted::of(key, version)).extent, Holding::Extent::kWhole);
  version.event.sequence = 12;
  EXPECT_EQ(holdings.of(Wanted::of(key, version)).extent, Holding::Extent::kNothing);
}

TEST_F(HeldBlocksTest, EachBlockOfASparseFileCounts) {
  const Bytes hole(bytes_view(cluster::kHole));
  const auto first = add(0, hole + add(0, "second leaf"));
  const auto third = add(2, add(2, "a leaf") + hole + add(2, "last leaf"));
  add(0, first + hole + third);
  const FilePart root{"file", 2, 0, blocks.back().hash};
  for (const auto& block : blocks) {
    EXPECT_TRUE(has(root));
    const auto bytes = disk.get_block(block).value();
    ASSERT_TRUE(disk.apply({.erase_blocks = {block}}));
    EXPECT_FALSE(has(root)) << *bytes;
    ASSERT_TRUE(disk.put_block(block, bytes, 1));
  }
}

}  // namespace
}  // namespace kinfs::daemon
