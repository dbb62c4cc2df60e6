// A small change travels as one message to each owner, and is confirmed after one sync.
#include "core_fixture.h"
#include "storage/model/block_patch.h"
#include "storage/model/page_sums.h"

namespace kinfs::cluster {
namespace {

class CommitTest : public CoreTest {
 protected:
  void SetUp() override {
    NodeMeta meta{.node = config.self, .cluster_id = config.cluster_id, .run = config.run};
    ASSERT_TRUE(disk.apply({.meta = meta}));
    config.leases = false;
    start();
    for (const auto peer : {NodeId{2}, NodeId{3}}) receive(peer, 0, Pong{});
    sent.clear();
    syncs = false;
  }
  void receive(NodeId from, std::uint64_t id, Body body) {
    Message message{from, config.self, id, node->layout(), 1000, {}, std::move(body)};
    node->receive(std::move(message), now);
    run();
  }
  static BlockKey key_of(const Bytes& bytes) { return {VolumeId{2}, "file", 0, sha256(bytes)}; }
  void store_base() { ASSERT_TRUE(disk.put_block(key_of(base), share(base), 1)); }
  NewBlock patched() const {
    return {key_of(changed), nullptr, make_patch(sha256(base), base, changed),
            PageSums::of(changed).checksum(sha256(changed))};
  }
  Version with_tree() {
    auto out = version("entry");
    out.tree = BlockTree{"file", 0, sha256(changed)};
    return out;
  }
  void commit(NewBlock block, bool is_exclusive = false) {
    const RowPut row{"k", {}, {with_tree()}, {}, {std::move(block)}};
    node->request(1, PutRequest{VolumeId{2}, "p", {row}, {.sync = true, .exclusive = is_exclusive}}, 4000, now);
    run();
  }
  void receive_commit() {
    Row row;
    add_version(row, with_tree(), {NodeId{2}, 1});
    receive(NodeId{2}, 50, WriteRows{VolumeId{2}, "p", {{"k", row}}, true, {}, false, {patched()}});
  }
  void finish_syncs() {
    for (const auto token : std::exchange(unsynced, {})) node->synced(token, now);
    run();
  }
  Row stored() { return disk.get({VolumeId{2}, "p", "k"}).value(); }
  void expect_blocks_first() {
    ASSERT_EQ(answers.size(), 1U);
    EXPECT_TRUE(std::get<PutResult>(answers.front()).wants_blocks_first);
    EXPECT_TRUE(stored().empty());
    EXPECT_FALSE(next<WriteRows>(0));
  }

  const Bytes base = Bytes(10'000, 'b'), changed = base + "one more line";
};

TEST_F(CommitTest, TheCoordinatorSyncsOnceAndMeanwhileSendsOneMessageToEachOwner) {
  store_base();
  commit(patched());
  EXPECT_EQ(unsynced.size(), 1U);
  ASSERT_EQ(sent.size(), 2U);
  EXPECT_LT(std::get<WriteRows>(sent[0].body).blocks.at(0).payload()->size(), 100U);
  receive(sent[0].to, sent[0].id, WriteRowsReply{});
  EXPECT_TRUE(answers.empty());
  finish_syncs();
  ASSERT_EQ(answers.size(), 1U);
  EXPECT_FALSE(std::get<PutResult>(answers.front()).degraded);
  EXPECT_EQ(*disk.get_block(key_of(changed)).value(), changed);
}

TEST_F(CommitTest, APutThatOwnersHaveTakenAndReplacedCountsAsRepeated) {
  put("k", {}, {version("first")}, {.exclusive = true});
  const auto writes = std::exchange(sent, {});
  auto later = std::get<WriteRows>(writes.at(0).body).rows.at(0).second;
  later.versions.clear();
  add_version(later, version("second"), {NodeId{2}, 1});
  // Each owner has got the write twice, and its first answer is lost.
  for (const auto& write : writes) receive(write.to, write.id, WriteRowsReply{{{"k", later}}});
  while (const auto again = next<WriteRows>(0)) receive(again->to, again->id, WriteRowsReply{});
  ASSERT_EQ(answers.size(), 1U);
  EXPECT_TRUE(std::get<PutResult>(answers.front()).was_repeated) << "else its mount takes the machine for replayed";
}

TEST_F(CommitTest, AnOwnerDoesNotDenyAWriteThatArrivesAgainDuringItsOwnPut) {
  Row row;
  add_version(row, version("theirs"), {NodeId{2}, 1});
  const WriteRows write{VolumeId{2}, "p", {{"k", row}}, false, {}, /*exclusive=*/true};
  receive(NodeId{2}, 50, write);
  ASSERT_EQ(stored(), row);
  put("k", row, {version("mine")}, {.exclusive = true});
  ASSERT_TRUE(answers.empty());
  // The ids decide which of two puts goes first. With all of them, the sender must hear that its write is here.
  for (std::uint64_t id = 50; id < 70; ++id) {
    sent.clear();
    receive(NodeId{2}, id, write);
    const auto reply = next<WriteRowsReply>(0);
    EXPECT_TRUE(reply && std::get<WriteRowsReply>(reply->body).is_taken()) << id;
  }
}

TEST_F(CommitTest, AnOwnerConfirmsBlocksAndRowAfterOneSync) {
  store_base();
  receive_commit();
  EXPECT_EQ(unsynced.size(), 1U);
  EXPECT_TRUE(sent.empty());
  finish_syncs();
  EXPECT_TRUE(next<WriteRowsReply>(0));
  EXPECT_TRUE(stored().has_blocks());
  EXPECT_EQ(*disk.get_block(key_of(changed)).value(), changed);
}

TEST_F(CommitTest, OnlyReadsOfItsRowWaitForTheSync) {
  store_base();
  receive_commit();
  receive(NodeId{3}, 60, ReadRow{{VolumeId{2}, "p", "k"}});
  receive(NodeId{3}, 61, ReadPage{VolumeId{2}, "p"});
  node->request(1, GetRequest{VolumeId{2}, "p", "k", 1}, 4000, now);
  run();
  sent.clear();
  EXPECT_TRUE(answers.empty());
  receive(NodeId{3}, 62, ReadRow{{VolumeId{2}, "p", "other"}});
  EXPECT_TRUE(next<ReadRowReply>(0));
  finish_syncs();
  EXPECT_TRUE(next<ReadRowReply>(0));
  EXPECT_TRUE(next<ReadPageReply>(0));
  EXPECT_EQ(answers.size(), 1U);
}

TEST_F(CommitTest, AnOwnerWithoutTheBaseTakesNothing) {
  receive_commit();
  EXPECT_EQ(std::get<Refusal>(sent.at(0).body).error.code, Errc::kNotFound);
  EXPECT_TRUE(stored().empty());
}

TEST_F(CommitTest, SuchAnOwnerGetsTheWholeBlockOnce) {
  store_base();
  commit(patched(), /*is_exclusive=*/true);
  const auto first = std::exchange(sent, {}).at(0);
  for (int i = 0; i < 2; ++i) receive(first.to, first.id, Refusal{{Errc::kNotFound, "no base"}});
  ASSERT_EQ(sent.size(), 1U);
  EXPECT_EQ(*std::get<WriteRows>(sent[0].body).blocks.at(0).payload(), changed);
  receive(first.to, first.id, WriteRowsReply{});
  finish_syncs();
  EXPECT_FALSE(std::get<PutResult>(answers.at(0)).degraded);
  EXPECT_TRUE(disk.get_block(key_of(changed)));
}

TEST_F(CommitTest, AnOwnerThatRefusesGetsHintsForBlockAndRow) {
  store_base();
  commit(patched());
  receive(NodeId{2}, sent.at(0).id, Refusal{{Errc::kNoSpace, "full"}});
  EXPECT_TRUE(disk.has_hint(NodeId{2}, key_of(changed)));
  EXPECT_TRUE(disk.has_hint(NodeId{2}, RowKey{VolumeId{2}, "p", "k"}));
}

TEST_F(CommitTest, ACoordinatorWithoutTheBaseWantsTheBlocksFirst) {
  commit(patched());
  expect_blocks_first();
}

TEST_F(CommitTest, APatchThatLeadsToOtherBytesIsNotTaken) {
  store_base();
  auto block = patched();
  block.patch = make_patch(sha256(base), base, base + "another line");
  commit(block);
  expect_blocks_first();
}

TEST_F(CommitTest, TheBlocksGoFirstWhileAnOwnerIsFull) {
  store_base();
  receive(NodeId{2}, 0, Pong{.full = true});
  commit(patched());
  expect_blocks_first();
}

TEST_F(CommitTest, AForwardedCommitIsRefused) {
  store_base();
  const RowPut row{"k", {}, {with_tree()}, {}, {patched()}};
  receive(NodeId{2}, 50, Forward{PutRequest{VolumeId{2}, "p", {row}, {.sync = true}}});
  EXPECT_EQ(code_of(std::get<ForwardReply>(sent.at(0).body).answer), Errc::kUnsupported);
  EXPECT_FALSE(disk.get_block(key_of(changed)));
}

TEST_F(CommitTest, AFullCoordinatorSendsNothing) {
  store_base();
  disk.full = true;
  commit(patched());
  EXPECT_EQ(code_of(answers.at(0)), Errc::kNoSpace);
  EXPECT_TRUE(sent.empty());
}

TEST_F(CommitTest, AValueTravelsAsAPatchThatFitsOnlyItsBase) {
  put("k", {}, {version(base)});
  const auto before = stored();
  put("k", superseding(before, {before.versions.at(0).dot}), {version(changed)});
  const auto after = stored();
  const auto write = std::get<WriteRows>(sent.back().body);
  EXPECT_EQ(write.rows.at(0).second.versions.at(0).value, "");
  EXPECT_LT(write.values.at(0).patch->size(), 100U);

  auto other = before;  // a disk that was put back may have given the same dot to other bytes
  other.versions[0].value[0] = 'x';
  for (const auto& here : {Row{}, other, before}) {
    const RowKey key{VolumeId{2}, "p", "k"};
    ASSERT_TRUE(disk.apply(here.empty() ? Batch{.erase_rows = {key}} : Batch{.rows = {{key, here}}}));
    sent.clear();
    receive(NodeId{2}, 70, write);
    EXPECT_EQ(next<Refusal>(0).has_value(), here != before);
    EXPECT_EQ(stored(), here == before ? after : here);
  }
}

}  // namespace
}  // namespace kinfs::cluster
