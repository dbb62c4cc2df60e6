// Tests that the core refuses a batch which would lose data, whichever part has made it.
#include "cluster/core/node_parts.h"
#include "core_fixture.h"

namespace kinfs::cluster {
namespace {

/// The parts of node 1 of three, which owns everything. The tests play a part that has a bug.
class SaveChecks : public CoreTest {
 protected:
  SaveChecks() {
    NodeMeta meta;
    parts.membership.start(meta);
    (void)effects.take();
    add_version(first, version("first"), {NodeId{2}, 1});
    second = superseding(first, {{NodeId{2}, 1}});
    add_version(second, version("second"), {NodeId{2}, 2});
    EXPECT_TRUE(disk.apply({.rows = {{key, second}}}));
  }
  /// Saves `batch`. Returns the words of the refusal; none if the batch goes to the disk.
  std::string refusal_of(Batch batch) {
    effects.save(parts.run.new_id(), std::move(batch));
    const auto refused = effects.take_refusal();
    EXPECT_EQ(effects.take().size(), refused ? 0u : 1u);
    return refused ? refused.mapped().text : "";
  }
  void expect_refused(Batch batch, const std::string& words) {
    const auto text = refusal_of(std::move(batch));
    EXPECT_NE(text.find(words), std::string::npos) << text;
  }
  BlockKey add_block(const Bytes& bytes, std::uint64_t put_at) {
    BlockKey block{VolumeId{2}, "file", 0, sha256(bytes)};
    EXPECT_TRUE(disk.put_block(block, share(bytes), put_at));
    return block;
  }

  NodeParts parts{config, disk, 1};
  Effects& effects = parts.effects;
  const RowKey key{VolumeId{2}, "p", "k"};
  Row first, second;  // the stored state is the second, which has replaced the first
};

TEST_F(SaveChecks, ARowMustNotForgetAWrite) {
  Row concurrent;
  add_version(concurrent, version("concurrent"), {NodeId{3}, 1});
  expect_refused({.rows = {{key, first}}}, "forgets writes");
  expect_refused({.rows = {{key, concurrent}}}, "forgets writes");
  EXPECT_EQ(parts.disk.row(key).value(), second);
  EXPECT_EQ(refusal_of({.rows = {{key, merge(second, concurrent)}}}), "");
}

TEST_F(SaveChecks, AReplacedVersionMustNotComeBack) {
  Row both = second;
  both.versions.insert(both.versions.begin(), first.versions.front());
  expect_refused({.rows = {{key, both}}}, "brings back");
}

TEST_F(SaveChecks, ARetryUnderAnotherDotIsNoReturn) {
  Row retried;
  add_version(retried, second.versions.front(), {NodeId{3}, 1});
  EXPECT_EQ(refusal_of({.rows = {{key, merge(second, retried)}}}), "");
}

TEST_F(SaveChecks, OnlyADamagedRowIsReplacedUnread) {
  disk.row_error = Errc::kIo;
  expect_refused({.rows = {{key, first}}}, "as the test says");
  expect_refused({.erase_rows = {key}}, "as the test says");
  disk.row_error = Errc::kCorrupt;
  EXPECT_EQ(refusal_of({.rows = {{key, first}}}), "");
}

TEST_F(SaveChecks, AKeeperErasesOnlyRemovedRows) {
  expect_refused({.erase_rows = {key}}, "was not removed");
  EXPECT_EQ(refusal_of({.rows = {{key, superseding(second, {{NodeId{2}, 2}})}}}), "");
  EXPECT_EQ(refusal_of({.erase_rows = {key}}), "");
}

TEST_F(SaveChecks, AnOwnerKeepsABlockThatIsYoungOrHasNoAge) {
  const std::uint64_t after_ms = config.reclaim_after_ms;
  parts.disk.dots.runs({.mono_ms = static_cast<std::int64_t>(2 * after_ms)});
  const auto old_at = parts.disk.age_ms() - after_ms;
  expect_refused({.erase_blocks = {add_block("young", old_at + 1)}}, "put lately");
  expect_refused({.erase_blocks = {add_block("no age", 0)}}, "put lately");
  EXPECT_EQ(refusal_of({.erase_blocks = {add_block("old", old_at)}}), "");
}

TEST_F(SaveChecks, AnOwnerKeepsARootThatARowNames) {
  parts.disk.dots.runs({.mono_ms = std::int64_t{2} * config.reclaim_after_ms});
  const auto root = add_block("root", 1);
  TreeRef ref{{root.file_id, 0, root.hash}, key};
  ASSERT_TRUE(disk.apply({.put_refs = {ref}}));
  expect_refused({.erase_blocks = {root}}, "names it");
  ref.unused_since = 1;
  ASSERT_TRUE(disk.apply({.put_refs = {ref}}));
  EXPECT_EQ(refusal_of({.erase_blocks = {root}}), "");
}

TEST_F(SaveChecks, ARefusalDropsTheRestOfItsOriginAndNothingElse) {
  const auto origin = parts.run.new_id(), other = parts.run.new_id();
  const Asker asker{true, 7, {}, 0, 1000};
  effects.save(origin, {.rows = {{key, first}}});
  effects.on_save_failure(origin, [&](const Error& error) { parts.net.answer(origin, asker, error); });
  effects.save(origin, {.add_hints = {{NodeId{2}, 1, key}}});
  effects.after_sync(origin, [] {});
  parts.net.send(origin, NodeId{2}, 1, 1000, WriteRowsReply{});
  parts.net.answer(origin, asker, PutResult{});
  parts.net.send(other, NodeId{3}, 2, 1000, Ping{});

  const auto refused = effects.take_refusal();
  ASSERT_TRUE(refused);
  effects.save_failed(refused.key(), refused.mapped());
  const auto taken = effects.take();
  ASSERT_EQ(taken.size(), 2u);
  EXPECT_EQ(taken[0].origin, other);
  EXPECT_EQ(std::get<Error>(std::get<Reply>(taken[1].what).answer).code, Errc::kInternal);
}

}  // namespace
}  // namespace kinfs::cluster
