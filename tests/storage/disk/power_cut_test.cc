// After a power cut, a store has no write that followed a lost block, and each write that was synced.
#include <gtest/gtest.h>

#include <algorithm>
#include <filesystem>
#include <memory>
#include <string>

#include "../samples.h"
#include "store_fixture.h"

namespace kinfs::test {
namespace {

class PowerCut : public testing::Test {
 protected:
  void SetUp() override {
    Batch batch;
    batch.meta.emplace();
    batch.meta->cluster_id = Bytes(16, 'c');
    batch.meta->run = "a run";
    ASSERT_TRUE(store->apply(batch));
    ASSERT_TRUE(store->sync());
  }
  /// Puts block `i`, and then writes over the one row, as a save does.
  void save(std::uint64_t i) {
    ASSERT_TRUE(store->put_block(block_key(block_bytes(i)), share(block_bytes(i))));
    Batch batch;
    batch.rows.emplace_back(row, sample_row(i, std::to_string(i)));
    ASSERT_TRUE(store->apply(batch));
  }
  /// The log has reached the disk, and the bytes of block `i` have not.
  void lose_block(std::uint64_t i) {
    store.reset();
    auto bytes = read_file(segment);
    const auto at = bytes.find(block_bytes(i));
    ASSERT_NE(at, Bytes::npos);
    write_file(segment, bytes.replace(at, 4096, Bytes(4096, '\0')));
  }
  Bytes value_after_start() {
    store.reset();
    store = open_rocks(tmp.path());
    return store->get(row).value().versions.at(0).value;
  }

  const TempDirectory tmp;
  const std::string segment = tmp / "blocks/0000000001.blocks", mark = tmp / "blocks/SYNCED";
  const RowKey row{kVolume, "directory", "document"};
  std::unique_ptr<Store> store = open_rocks(tmp.path());
};

class PaddedLog : public PowerCut {
 protected:
  /// Syncs small writes, and leaves in `copy` what a kill would leave.
  void SetUp() override {
    PowerCut::SetUp();
    for (std::uint64_t i = 1; i <= 20; ++i) {
      Batch batch;
      batch.rows.emplace_back(row, sample_row(i, i < 20 ? std::to_string(i) : Bytes(3000, 'z')));
      ASSERT_TRUE(store->apply(batch));
      ASSERT_TRUE(store->sync());
    }
    std::filesystem::copy(tmp.path(), copy.path(), std::filesystem::copy_options::recursive);
    for (const auto& file : std::filesystem::directory_iterator(copy / "db")) {
      if (file.path().extension() == ".log") log = std::max(log, file.path().string());
    }
    ASSERT_TRUE(read_file(log).ends_with(Bytes(100'000, '\0')));
  }
  void expect_start_with(const Bytes& value) {
    const auto next = open_rocks(copy.path());
    EXPECT_EQ(next->get(row).value().versions.at(0).value, value);
    EXPECT_EQ(next->meta().value()->incomplete, "");
  }

  const TempDirectory copy;
  std::string log;
};

TEST_F(PaddedLog, AKillLosesNothing) { expect_start_with(Bytes(3000, 'z')); }

TEST_F(PaddedLog, ARecordWhoseLastSectorsAreStillZerosIsNoDamage) {
  auto bytes = read_file(log);
  const auto sector = (bytes.find("zzzzzzzz") / 512 + 2) * 512;
  write_file(log, bytes.replace(sector, 20'000, Bytes(20'000, '\0')));
  expect_start_with("19");
}

TEST_F(PowerCut, TheRowIsAsItWasBeforeTheFirstLostBlock) {
  save(1);
  ASSERT_TRUE(store->sync());
  for (std::uint64_t i = 2; i <= 5; ++i) save(i);
  lose_block(4);
  EXPECT_EQ(value_after_start(), "3");
  EXPECT_TRUE(store->get_block(block_key(block_bytes(3))));
  EXPECT_EQ(store->get_block(block_key(block_bytes(5))).error().code, Errc::kNotFound);
  EXPECT_EQ(store->meta().value()->run, "");         // so the node vouches for no dot of that run
  EXPECT_EQ(store->meta().value()->incomplete, "");  // and an offline host goes on working
  EXPECT_EQ(value_after_start(), "3");               // the rest of the log does not come back
  save(6);
  EXPECT_EQ(value_after_start(), "6");
}

TEST_F(PowerCut, TheEndOfTheProcessLosesNothing) {
  for (std::uint64_t i = 1; i <= 3; ++i) save(i);
  EXPECT_EQ(value_after_start(), "3");
  EXPECT_EQ(store->meta().value()->run, "a run");
}

TEST_F(PowerCut, DamageToASyncedBlockTakesNoRow) {
  for (std::uint64_t i = 1; i <= 3; ++i) save(i);
  ASSERT_TRUE(store->sync());
  lose_block(2);
  EXPECT_EQ(value_after_start(), "3");
}

TEST_F(PowerCut, AFreedBlockIsNotTakenForLost) {
  for (std::uint64_t i = 1; i <= 3; ++i) save(i);
  Batch batch;
  batch.erase_blocks = {block_key(block_bytes(1)), block_key(block_bytes(2))};
  ASSERT_TRUE(store->apply(batch));
  ASSERT_TRUE(store->sync());
  ASSERT_EQ(read_file(segment).find(block_bytes(1)), Bytes::npos);
  EXPECT_EQ(value_after_start(), "3");
}

TEST_F(PowerCut, TheLogOfAnEarlierReleaseIsReadToItsEnd) {
  const auto second_line = read_file(mark).substr(read_file(mark).find('\n') + 1);
  for (std::uint64_t i = 1; i <= 3; ++i) save(i);
  ASSERT_TRUE(store->sync());
  lose_block(2);
  const auto text = read_file(mark);
  write_file(mark, text.substr(0, text.find('\n') + 1) + second_line);  // it renews only the first one
  EXPECT_EQ(value_after_start(), "3");
}

}  // namespace
}  // namespace kinfs::test
