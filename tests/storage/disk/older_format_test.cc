// What an older kinfs wrote is read, and goes on as if this one had written it.
#include <gtest/gtest.h>

#include <fstream>
#include <string>
#include <vector>

#include "../samples.h"
#include "raw_database.h"
#include "storage/model/record_codec.h"
#include "store_fixture.h"

namespace kinfs::test {
namespace {

TEST(OlderFormat, RowsWithoutDigestsCountInTheSums) {
  constexpr std::uint64_t kTheirRows = 20;
  const TempDirectory tmp;
  const std::string path = tmp / "data";
  const auto key = [](std::uint64_t i) { return RowKey{kVolume, std::to_string(i), ""}; };
  Batch batch;
  for (std::uint64_t i = 1; i <= kTheirRows; ++i) batch.rows.emplace_back(key(i), sample_row(i, "old"));
  ASSERT_TRUE(open_rocks(path)->apply(batch));
  take_digests_from_rows(path + "/db");
  write_file(path + "/FORMAT", "kinfs data 2\n");

  const auto store = open_rocks(path);
  EXPECT_EQ(read_file(path + "/FORMAT"), "kinfs data 7\n");
  for (std::uint64_t i = 1; i < kTheirRows; ++i) {
    EXPECT_EQ(*store->get(key(i)), sample_row(i, "old"));
    for (const std::string value : {"new", "newer"}) {
      Batch change;
      change.rows.emplace_back(key(i), sample_row(kTheirRows + i, value));
      ASSERT_TRUE(store->apply(change));
    }
  }
  for (std::uint16_t p = 0; p < kPartitions; ++p) {
    const auto there = store->items(ItemKind::kRow, p, {}, kTheirRows);
    ItemSum sum;
    for (const auto& item : there->items) {
      sum.add(item.digest);
      ++sum.items;
    }
    EXPECT_EQ(store->sum(ItemKind::kRow, p), sum) << p;
  }
}

std::uint64_t bytes_read_by_this_thread() {
  std::string label;
  std::uint64_t bytes = 0;
  std::ifstream("/proc/thread-self/io") >> label >> bytes;
  return bytes;
}

TEST(OlderFormat, ALargeIndexStaysInTheCache) {
  constexpr std::uint64_t kTheirRows = 2000;  // with their long keys, the index has 2 MB
  const TempDirectory tmp;
  const std::string path = tmp / "data";
  const auto key = [](std::uint64_t i) { return RowKey{kVolume, "p", Bytes(1000, 'k') + std::to_string(i)}; };
  Batch batch;
  for (std::uint64_t i = 1; i <= kTheirRows; ++i) batch.rows.emplace_back(key(i), sample_row(i, Bytes(4000, 'v')));
  ASSERT_TRUE(open_rocks(path)->apply(batch));
  open_rocks(path).reset();  // RocksDB alone cannot replay the log
  into_one_table(path + "/db");

  const auto store = open_rocks(path);
  const auto before = bytes_read_by_this_thread();
  for (const auto& [at, row] : batch.rows) ASSERT_EQ(*store->get(at), row);
  EXPECT_LT(bytes_read_by_this_thread() - before, kTheirRows * 10'000);
}

}  // namespace
}  // namespace kinfs::test
