// The sums that a store keeps, when they are wrong; and looks that must not think so.
#include "core_fixture.h"
#include "storage/model/record_codec.h"

namespace kinfs::cluster {
namespace {

class PartitionSumsTest : public CoreTest {
 protected:
  PartitionSumsTest() { config.reap_after_ms = 0; }
  std::uint16_t partition() const { return partition_of(VolumeId{2}, "p"); }
  ItemSum by_reading() const {
    ItemSum out;
    const auto page = disk.items(ItemKind::kRow, partition(), {}, 10'000);
    for (const auto& item : page->items) {
      out.add(item.digest);
      ++out.items;
    }
    return out;
  }
  bool are_right() const { return disk.sum(ItemKind::kRow, partition()) == by_reading(); }
  void make_wrong() {
    Batch batch;
    batch.sum_corrections.emplace_back(LeafId{ItemKind::kRow, partition(), 5}, ItemSum{1, Digest128{1}});
    ASSERT_TRUE(disk.apply(batch));
    ASSERT_FALSE(are_right());
  }
};

TEST_F(PartitionSumsTest, WrongOnesAreCorrectedAfterAStartThatMayHaveLostSomething) {
  hint_row("a", 1);
  make_wrong();
  config.last_run.clear();
  start();
  for (int second = 0; second < 59; ++second) tick(1000);
  EXPECT_FALSE(are_right());
  for (int i = 0; i < 300; ++i) tick(100);
  EXPECT_TRUE(are_right());
  EXPECT_EQ(node->counters().sums_corrected, 1u);
}

// Where more than a page changes while it is looked at, what was seen is not what is there.
TEST_F(PartitionSumsTest, WhatChangesMeanwhileIsNotCorrected) {
  for (std::uint64_t i = 1; i <= 1200; ++i) hint_row("row " + std::to_string(i), i);
  config.last_run.clear();
  config.compare_interval_ms = 0;
  start();
  tick(60'000);
  for (int i = 0; i < 300; ++i) {
    tick(100);
    const auto stored = disk.MemStore::get({VolumeId{2}, "p", "row 1"});
    (void)put("row 1", Row{stored->context, {}}, {version("again")});
  }
  EXPECT_TRUE(are_right());
  EXPECT_EQ(node->counters().sums_corrected, 0u);
}

TEST_F(PartitionSumsTest, WhereOthersDifferAndHaveTheSameTheyAreLookedAt) {
  hint_row("a", 1);
  make_wrong();
  config.scrub_interval_ms = 0;
  start();
  for (int i = 0; i < 1000 && !are_right(); ++i) {
    hear_peers();
    tick();
    for (const auto& m : std::exchange(sent, {})) {
      if (const auto* sums = std::get_if<ComparePartitions>(&m.body)) {
        ComparePartitionsReply reply;
        for (std::uint32_t s = 0; s < sums->sums.size(); ++s) {
          if (sums->sums[s].items != 0) reply.differing.push_back(s);
        }
        receive(m.to, m.id, reply);
      } else if (std::holds_alternative<CompareItems>(m.body)) {
        receive(m.to, m.id, CompareItemsReply{{5}, {}, true});
      }
    }
  }
  EXPECT_TRUE(are_right());
  EXPECT_EQ(node->counters().sums_corrected, 1u);
}

}  // namespace
}  // namespace kinfs::cluster
