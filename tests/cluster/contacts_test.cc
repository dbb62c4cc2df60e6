// While a member is away, the blocks that it may need stay, and all others go.
#include <algorithm>
#include <map>

#include "core_fixture.h"
#include "storage/model/record_codec.h"

namespace kinfs::cluster {
namespace {

constexpr NodeId kDesktop{2}, kLaptop{3};

/// Node 1 of three. The desktop writes, and the laptop comes and goes.
class ContactsTest : public CoreTest {
 protected:
  void SetUp() override {
    config.reclaim_after_ms = 8000;
    config.compare_interval_ms = 0;
    start();
    play(2);
  }
  static BlockKey key_of(const Bytes& content) { return {VolumeId{2}, "file", 0, sha256(content)}; }
  static Need need(const Bytes& content, NodeId member) { return {VolumeId{2}, {"file", 0, sha256(content)}, member}; }
  bool has(const Bytes& content) { return disk.has_block(key_of(content)).value(); }
  void put_block(const Bytes& content, NodeId from) {
    receive(from, 1'000'000 + ++events, WriteBlock{key_of(content), share(content), false, {}});
  }
  /// Replaces the one file.
  void save(const Bytes& content) {
    put_block(content, kDesktop);
    row = superseding(row, row.versions.empty() ? std::vector<Dot>() : std::vector{row.versions.front().dot});
    auto next = version(content);
    next.tree = need(content, {}).tree;
    add_version(row, std::move(next), {kDesktop, ++events});
    receive(kDesktop, 1'000'000 + events, WriteRows{VolumeId{2}, "p", {{"k", row}}, false, {}});
  }
  void play(int seconds = 40) {
    for (int i = 0; i < seconds * 10; ++i) {
      peers_clock = Hlc::from_ms(now.wall_ms);
      for (const auto member : present) receive(member, 0, Pong{.needs_stamp = stamps[member]});
      tick(100);
      for (; !sent.empty(); sent.pop_front()) answer(Message(sent.front()));
    }
  }
  void answer(const Message& m) {
    if (!present.contains(m.to)) return;
    if (std::holds_alternative<ListTrees>(m.body)) receive(m.to, m.id, ListTreesReply{});
    if (!std::holds_alternative<ListNeeds>(m.body)) return;
    ++inventories;
    receive(m.to, m.id, replies[m.to]);
  }
  void leave(NodeId member) {
    present.erase(member);
    play(3);
  }
  ListNeedsReply inventory_for(NodeId asker) {
    sent.clear();
    receive(asker, 7, ListNeeds{{}, config.reclaim_after_ms});
    return std::get<ListNeedsReply>(sent.back().body);
  }

  Row row;
  std::set<NodeId> present{kDesktop, kLaptop};
  std::map<NodeId, std::uint32_t> stamps{{kDesktop, 1}, {kLaptop, 1}};
  std::map<NodeId, ListNeedsReply> replies;
  int inventories = 0;
};

TEST_F(ContactsTest, OnlyWhatWasLiveWhenItLeftStays) {
  save("long before");
  save("when it left");
  play();
  leave(kLaptop);
  for (int i = 0; i < 500; ++i) save("save " + std::to_string(i));
  play();
  EXPECT_TRUE(has("when it left"));
  EXPECT_TRUE(has("save 499"));
  EXPECT_EQ(disk.block_keys().size(), 2U);
  EXPECT_EQ(node->space().kept_bytes, (std::map<NodeId, std::uint64_t>{{kLaptop, 12}}));
  present.insert(kLaptop);
  play(1);  // a short visit is enough
  leave(kLaptop);
  play();
  EXPECT_FALSE(has("when it left"));
  EXPECT_TRUE(node->space().kept_bytes.empty());
}

TEST_F(ContactsTest, AChangeLeadsToNoWalkThroughOtherFiles) {
  const auto block = [](const Bytes& file, int number) {
    return WriteBlock{{VolumeId{2}, file, 0, sha256(std::to_string(number))}, share(std::to_string(number))};
  };
  std::vector<Bytes> files;  // of one partition
  for (int i = 0; files.size() < 7; ++i) {
    if (partition_of(VolumeId{2}, block_partition_key(block(std::to_string(i), 0).key)) == 0)
      files.push_back(std::to_string(i));
  }
  std::ranges::sort(files);
  for (const std::size_t old : {0, 2, 3, 6}) {
    for (int i = 0; i < 5000; ++i) ASSERT_TRUE(disk.put_block(block(files[old], i).key, block(files[old], i).bytes));
  }
  play();
  disk.blocks_listed = 0;
  for (const std::size_t changed : {1, 4, 5}) {
    for (int i = 0; i < 20; ++i) receive(kDesktop, 1'000'000 + ++events, block(files[changed], i));
  }
  play();
  EXPECT_EQ(disk.block_keys().size(), 20'000U);
  EXPECT_LT(disk.blocks_listed, 5000U);  // all passes together; each reads a page beyond a changed file
}

/// With 5,000 large files that do not change.
class SettledFilesTest : public ContactsTest {
 protected:
  void SetUp() override {
    ContactsTest::SetUp();
    for (int i = 0; i < 5000; ++i) write(std::to_string(i), "first");
    replies[kDesktop].is_short = replies[kLaptop].is_short = true;
    play();
    disk.refs_listed = 0;
  }
  static BlockTree tree(const Bytes& name, const Bytes& content) { return {name, 0, sha256(content)}; }
  void write(const Bytes& name, const Bytes& content) {
    auto next = disk.get({kVolumeHome, "p", name}).value();
    if (!next.empty()) next = superseding(next, {next.versions.front().dot});
    auto added = version(content);
    added.tree = tree(name, content);
    add_version(next, std::move(added), {kDesktop, ++events});
    receive(kDesktop, 1'000'000 + events, WriteRows{kVolumeHome, "p", {{name, next}}, false, {}});
  }
  std::size_t refs_of(const Bytes& name) {
    return disk.tree_refs(tree_ref_prefix(kVolumeHome, name), {}, 100)->refs.size();
  }
  ListNeedsReply answer_to(const Digest128& rows, const Bytes& after = {}) {
    receive(kLaptop, 7, ListNeeds{after, config.reclaim_after_ms, false, rows});
    return std::get<ListNeedsReply>(sent.back().body);
  }
  Digest128 own_sum() { return disk.sum(ItemKind::kRow, shard_of(kVolumeHome, "p")).digest; }
};

TEST_F(SettledFilesTest, ASaveCostsNoLookAtThem) {
  inventories = 0;
  write("7", "second");
  play();
  EXPECT_GT(inventories, 0);
  EXPECT_LT(disk.refs_listed, 100U);
  EXPECT_EQ(refs_of("7"), 1U);
}

TEST_F(SettledFilesTest, ASweepThatCannotSaveComesBack) {
  write("7", "second");
  play(5);
  disk.full = true;
  play(20);
  EXPECT_EQ(refs_of("7"), 2U);
  disk.full = false;
  play(60);
  EXPECT_EQ(refs_of("7"), 1U);
}

TEST_F(SettledFilesTest, ATreeThatAShortAnswerNamesStays) {
  replies[kLaptop].needs = {{kVolumeHome, tree("7", "first"), kLaptop}, {kVolumeHome, tree("8", "first"), kLaptop}};
  write("7", "second");
  play();
  EXPECT_EQ(refs_of("7"), 2U);
  EXPECT_EQ(refs_of("8"), 1U);
  replies[kLaptop].needs.clear();
  ++stamps[kLaptop];
  play();
  EXPECT_EQ(refs_of("7"), 1U);
}

TEST_F(SettledFilesTest, OnlyAMemberWithTheSameRowsGetsShortAnswers) {
  const auto before = own_sum();
  std::multiset<BlockTree> changed, named;
  for (int i = 0; i < 400; ++i) {
    const auto name = std::to_string(i);
    write(name, "second");
    write(name, "third");
    changed.insert({tree(name, "first"), tree(name, "second"), tree(name, "third")});
  }
  EXPECT_FALSE(answer_to(before).is_short);
  for (auto page = answer_to(own_sum());; page = answer_to(own_sum(), page.last)) {
    EXPECT_TRUE(page.is_short);
    for (const auto& one : page.needs) named.insert(one.tree);
    if (page.last.empty()) break;
  }
  EXPECT_EQ(named, changed);
}

TEST_F(ContactsTest, DailyRestartsKeepNoMore) {
  save("when it left");
  leave(kLaptop);
  for (int day = 0; day < 30; ++day) {
    save("day " + std::to_string(day));
    play(2);
    start();
    play(2);
  }
  play();
  EXPECT_TRUE(has("when it left"));
  EXPECT_EQ(disk.block_keys().size(), 2U);
}

TEST_F(ContactsTest, AMemberThatLeftWhileThisHostWasOffCounts) {
  save("when it left");
  present.erase(kLaptop);
  start();
  save("later");
  play();
  EXPECT_TRUE(has("when it left"));
}

TEST_F(ContactsTest, AMemberMayHaveTheVersionThatAPowerCutHasTaken) {
  put_block("without its version", kDesktop);
  present.erase(kLaptop);
  config.last_run.clear();
  start();
  play();
  EXPECT_TRUE(has("without its version"));
  present.insert(kLaptop);
  play();
  EXPECT_FALSE(has("without its version"));
}

TEST_F(ContactsTest, ARowThatIsSavedAgainKeepsTheBirthOfItsTree) {
  save("when it left");
  leave(kLaptop);
  row.context.add(Dot{kDesktop, ++events});
  receive(kDesktop, 1'000'000 + events, WriteRows{VolumeId{2}, "p", {{"k", row}}, false, {}});
  save("later");
  play();
  EXPECT_TRUE(has("when it left"));
}

TEST_F(ContactsTest, ANamedTreeStaysUntilItIsNamedNoMore) {
  replies[kLaptop].needs = {need("open there", kLaptop)};
  save("open there");
  save("later");
  play(3);
  leave(kLaptop);
  play();
  EXPECT_TRUE(has("open there"));
  replies[kLaptop] = {};
  present.insert(kLaptop);
  play();
  EXPECT_FALSE(has("open there"));
}

TEST_F(ContactsTest, BlocksWhoseVersionIsStillToComeStay) {
  put_block("half a file", kLaptop);
  leave(kLaptop);
  put_block("of a refused put", kDesktop);
  play();
  EXPECT_TRUE(has("half a file"));
  EXPECT_FALSE(has("of a refused put"));
}

TEST_F(ContactsTest, ATreeIsPassedOnOnceAndNotInACircle) {
  replies[kLaptop].needs = {need("first-hand", kLaptop), need("second-hand", kDesktop)};
  leave(kLaptop);
  present.insert(kLaptop);
  play(1);
  EXPECT_EQ(inventory_for(kDesktop).needs, std::vector{need("first-hand", kLaptop)});
  EXPECT_TRUE(inventory_for(kLaptop).needs.empty());
}

TEST_F(ContactsTest, ALaterInventoryByAnotherMemberEndsTheOwnRecord) {
  save("when it left");
  leave(kLaptop);
  save("later");
  replies[kDesktop].contacts = {{kLaptop, Hlc::from_ms(now.wall_ms - 5000), {}}};
  play();
  EXPECT_TRUE(has("when it left"));
  replies[kDesktop].contacts = {{kLaptop, Hlc::from_ms(now.wall_ms), {}}};
  save("still later");
  play();
  EXPECT_FALSE(has("when it left"));
}

TEST_F(ContactsTest, WhatAMemberHasPassedOnGoesWhenThatMemberIsLeftToAnotherOne) {
  replies[kLaptop].needs = {need("second-hand", kDesktop)};
  save("second-hand");
  save("later");
  present.erase(kDesktop);
  play(3);
  leave(kLaptop);
  play();
  EXPECT_TRUE(has("second-hand"));
  replies[kDesktop].contacts = {{kLaptop, Hlc::from_ms(now.wall_ms), {}}};
  present.insert(kDesktop);
  play();
  EXPECT_FALSE(has("second-hand"));
}

TEST_F(ContactsTest, AHostThatSleptInAWriteGivesNoInventoryAtFirst) {
  node->request(1, PutBlockRequest{key_of("half a file"), share("half a file"), {}}, 1000, now);
  run();
  play(1);
  now.slept_ms += 3'600'000;
  receive(kDesktop, 7, ListNeeds{{}, config.reclaim_after_ms});
  EXPECT_TRUE(std::holds_alternative<Refusal>(sent.back().body));
  play(3);
  EXPECT_TRUE(inventory_for(kDesktop).needs.empty());
}

TEST_F(ContactsTest, AFixedListKeepsNoRecordsBeforeItsFirstLargeFile) {
  config.members.push_back({NodeId{4}, "host4", "test", Bytes(32, 4)});
  Batch fresh;
  fresh.meta = disk.meta().value().value();
  fresh.meta->layouts = {};
  fresh.meta->members.clear();
  ASSERT_TRUE(disk.apply(fresh));
  start();
  present.clear();
  play();
  EXPECT_EQ(node->space().waits_for.size(), 3U);
  auto large = version("large");
  large.tree = BlockTree{"file", 0, sha256("large")};
  add_version(row, std::move(large), {kDesktop, ++events});
  receive(kDesktop, 1'000'000 + events, WriteRows{kVolumeHome, "p", {{"k", row}}, false, {}});
  play(1);
  EXPECT_TRUE(node->space().waits_for.empty());
}

TEST_F(ContactsTest, AnIdleClusterTakesNoInventories) {
  save("one");
  save("two");
  play();
  inventories = 0;
  play(100);
  EXPECT_EQ(inventories, 0);
}

}  // namespace
}  // namespace kinfs::cluster
