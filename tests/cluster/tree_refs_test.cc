// Whose blocks are needed is known with the row that needs them, and for some time after.
#include "cluster/core/upkeep/tree_refs.h"

#include <algorithm>

#include "core_fixture.h"
#include "storage/model/record_codec.h"

namespace kinfs::cluster {
namespace {

class TreeRefsTest : public CoreTest {
 protected:
  void SetUp() override {
    config.reclaim_after_ms = 8000;
    start();
  }
  static BlockTree tree(const Bytes& content) { return {"file", 0, sha256(content)}; }
  /// As a peer's coordinator sends it.
  void write(const Row& row) {
    receive(NodeId{2}, 1'000'000 + ++events, WriteRows{VolumeId{2}, "p", {{"k", row}}, false, {}});
  }
  Row row_with(const Bytes& content, std::uint64_t counter, const Row& over = {}) {
    std::vector<Dot> dots;
    for (const auto& v : over.versions) dots.push_back(v.dot);
    Row out = superseding(over, dots);
    auto v = version(content);
    v.tree = tree(content);
    add_version(out, std::move(v), {NodeId{2}, counter});
    return out;
  }
  std::optional<TreeRef> ref(const Bytes& content) {
    const auto page = disk.tree_refs(tree_ref_prefix(VolumeId{2}, "file"), {}, 100);
    for (const auto& found : page->refs) {
      if (found.tree == tree(content)) return found;
    }
    return std::nullopt;
  }
  void play(int seconds) {
    for (int i = 0; i < seconds; ++i) {
      hear_peers();
      tick(1000);
      while (const auto asked = next<ListNeeds>(0)) receive(asked->to, asked->id, ListNeedsReply{});
    }
  }
};

TEST_F(TreeRefsTest, AreThereAsLongAsTheVersionIs) {
  write(row_with("one", 1));
  ASSERT_TRUE(ref("one"));
  EXPECT_EQ(ref("one")->row, (RowKey{VolumeId{2}, "p", "k"}));
  play(60);
  ASSERT_TRUE(ref("one"));
  EXPECT_EQ(ref("one")->unused_since, 0u);
}

TEST_F(TreeRefsTest, AreSweptForASmallVersionOnlyIfItReplacesALargeOne) {
  const auto large = row_with("large", 1);
  write(large);
  play(60);
  disk.refs_listed = 0;
  Row small = superseding(large, {large.versions.front().dot});
  add_version(small, version("small"), {NodeId{2}, 2});
  receive(NodeId{2}, 1'000'000 + ++events, WriteRows{VolumeId{2}, "p", {{"other", small}}, false, {}});
  play(60);
  EXPECT_EQ(disk.refs_listed, 0u);
  write(small);
  play(20);
  EXPECT_FALSE(ref("large"));
}

TEST_F(TreeRefsTest, StayForSomeTimeAfterIt) {
  const auto one = row_with("one", 1);
  write(one);
  write(row_with("two", 2, one));
  play(2);
  ASSERT_TRUE(ref("one"));
  EXPECT_GT(ref("one")->unused_since, 0u);
  play(5);
  EXPECT_TRUE(ref("one"));
  play(10);
  EXPECT_FALSE(ref("one"));
  EXPECT_TRUE(ref("two"));
}

TEST_F(TreeRefsTest, AreInUseAgainWhenItComesBack) {
  const auto one = row_with("one", 1);
  write(one);
  Batch gone;
  gone.erase_rows.push_back({VolumeId{2}, "p", "k"});
  ASSERT_TRUE(disk.apply(gone));
  play(5);
  ASSERT_TRUE(ref("one"));
  EXPECT_GT(ref("one")->unused_since, 0u);
  write(one);
  play(30);
  ASSERT_TRUE(ref("one"));
  EXPECT_EQ(ref("one")->unused_since, 0u);
}

TEST_F(TreeRefsTest, AreKeptWhereTheRowCannotBeRead) {
  write(row_with("one", 1));
  disk.corrupt.insert("k");
  play(30);
  ASSERT_TRUE(ref("one"));
  EXPECT_EQ(ref("one")->unused_since, 0u);
}

TEST_F(TreeRefsTest, OneRowThatIsSavedTwiceInOneInputHasBoth) {
  Row both = row_with("one", 1);
  auto other = version("two");
  other.tree = tree("two");
  add_version(both, std::move(other), {NodeId{3}, 1});
  write(both);
  EXPECT_TRUE(ref("one"));
  EXPECT_TRUE(ref("two"));
}

TEST_F(TreeRefsTest, OfAHolderLastUntilItIsHeardOfNoMore) {
  TreeRef held{tree("one"), {VolumeId{2}, "", ""}, "a mount", 1};
  Batch batch;
  batch.put_refs.push_back(held);
  ASSERT_TRUE(disk.apply(batch));
  play(5);
  EXPECT_TRUE(ref("one"));
  play(10);
  EXPECT_FALSE(ref("one"));
}

// Else a host that was stopped for a day would forget, when it goes on, what was needed a moment ago.
TEST_F(TreeRefsTest, TheTimeThatTheHostDoesNotRunDoesNotCount) {
  const auto one = row_with("one", 1);
  write(one);
  write(row_with("two", 2, one));
  play(3);
  const auto before = ref("one")->unused_since;
  ASSERT_GT(before, 0u);
  node.reset();
  now.mono_ms += 86'400'000;
  now.wall_ms += 86'400'000;
  start();
  play(3);
  ASSERT_TRUE(ref("one"));
  EXPECT_EQ(ref("one")->unused_since, before);
  play(20);
  EXPECT_FALSE(ref("one"));
}

TEST(ReferencedBlocks, AreFoundInALaterSpanUnlessANodeIsMissing) {
  const auto hash_of = [](const Bytes& block) { return Bytes(bytes_view(sha256(block))); };
  const auto in_span = [](std::uint64_t span, const Bytes& block) {
    return BlockKey{kVolumeHome, "file", span, sha256(block)};
  };
  const Bytes node = hash_of("live"), root = hash_of("absent node") + hash_of(node);
  MemStore store;
  EXPECT_TRUE(referenced_blocks(store, in_span(1, "")).value().empty());
  ASSERT_TRUE(store.apply({.put_refs = {{{"file", 2, sha256(root)}, {kVolumeHome, "d", "name"}}}}));
  ASSERT_TRUE(store.put_block(in_span(0, root), share(root), 1));
  ASSERT_TRUE(store.put_block(in_span(1, node), share(node), 1));
  EXPECT_TRUE(referenced_blocks(store, in_span(1, "")).value().contains(sha256("live")));
  EXPECT_FALSE(referenced_blocks(store, in_span(2, "")).value().contains(sha256("live")));
  EXPECT_FALSE(referenced_blocks(store, in_span(0, "")));
}

}  // namespace
}  // namespace kinfs::cluster
