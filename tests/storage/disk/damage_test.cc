// A database of which a part cannot be read any more: all of the rest is in the new one, and what may be missing is
// known.
#include "storage/disk/damage.h"

#include <gtest/gtest.h>
#include <stdio.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <chrono>
#include <filesystem>
#include <map>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "../samples.h"
#include "raw_database.h"
#include "storage/disk/block_files.h"
#include "storage/disk/rocks_store.h"
#include "storage/model/record_codec.h"
#include "store_fixture.h"

namespace {
std::atomic<bool> sectors_fail{false}, blocks_fail{false}, cannot_exchange{false};
std::atomic<int> log_fails{0};  // with this errno
constexpr off_t kBadSectors = 400'000, kBadBytes = 512;
}  // namespace

/// In place of the C library's, for all of this program: a disk that does not give some of a large table any more.
extern "C" ssize_t pread(int fd, void* out, size_t bytes, off_t at) {
  if (blocks_fail) {
    errno = EIO;
    return -1;
  }
  if (sectors_fail && at < kBadSectors + kBadBytes && at + static_cast<off_t>(bytes) > kBadSectors) {
    std::error_code ignored;
    const auto file = std::filesystem::read_symlink("/proc/self/fd/" + std::to_string(fd), ignored);
    if (file.extension() == ".sst") {
      errno = EIO;
      return -1;
    }
  }
  return ::syscall(SYS_pread64, fd, out, bytes, at);
}

/// Or takes no more of the database's log.
extern "C" ssize_t write(int fd, const void* bytes, size_t size) {
  if (const int error = log_fails; error != 0) {
    std::error_code ignored;
    const auto file = std::filesystem::read_symlink("/proc/self/fd/" + std::to_string(fd), ignored);
    if (file.extension() == ".log") {
      errno = error;
      return -1;
    }
  }
  return ::syscall(SYS_write, fd, bytes, size);
}

/// And file systems that know no flags of a rename, as ZFS before 2.2.
extern "C" int renameat2(int from, const char* old, int to, const char* made, unsigned flags) noexcept {
  if (cannot_exchange && flags != 0) {
    errno = EINVAL;
    return -1;
  }
  return static_cast<int>(::syscall(SYS_renameat2, from, old, to, made, flags));
}

namespace kinfs::test {
namespace {

namespace stdfs = std::filesystem;

constexpr std::uint64_t kRows = 4000;
constexpr NodeId kAbsent{2};

RowKey key_of(std::uint64_t i) { return {kVolume, "key" + std::to_string(i % 500), std::to_string(i)}; }

TEST(BlockFiles, ADamagedHeaderOfAnOlderSegmentCostsNoBlock) {
  const TempDirectory tmp;
  const std::string block = "the only copy", segment = tmp / "0000000001.blocks";
  const auto at = (*BlockFiles::open(tmp.path()))->append(block);
  ASSERT_TRUE(at);
  ASSERT_TRUE((*BlockFiles::open(tmp.path()))->append("in another segment"));
  const auto files = *BlockFiles::open(tmp.path());
  blocks_fail = true;
  const auto unread = files->read(*at, sha256(block));
  blocks_fail = false;
  ASSERT_FALSE(unread);
  EXPECT_EQ(unread.error().code, Errc::kCorrupt);
  auto bytes = read_file(segment);
  bytes[bytes.find('1')] = '3';
  write_file(segment, bytes);
  EXPECT_TRUE((*BlockFiles::open(tmp.path()))->read(*at, sha256(block)));
}

class DamagedDatabase : public testing::Test {
 protected:
  void SetUp() override {
    std::mt19937_64 random(8);
    auto store = open_rocks(path);
    for (std::uint64_t i = 1; i <= kRows; ++i) {
      Batch batch;
      rows[key_of(i)] = sample_row(i, random_bytes(random, 700));
      batch.rows.emplace_back(key_of(i), rows[key_of(i)]);
      batch.add_hints.push_back({kAbsent, i, key_of(i)});
      if (i == 1) {
        batch.meta = NodeMeta{NodeId{1}, Bytes(16, 'c'), kRows, {kRows}, 1};
        batch.meta->run = "run";
        batch.meta->floors.assign(kPartitions, Hlc{1});
      }
      ASSERT_TRUE(store->apply(batch));
    }
    ASSERT_TRUE(store->put_block(block_key(block_bytes(1)), share(block_bytes(1))));
    store.reset();
    open_rocks(path);  // what is in the log comes into tables
  }
  /// Changes a byte at each of these places, as parts of the file, of the table that has `some`.
  void damage(ByteView some, const std::vector<double>& places) {
    for (const auto& entry : stdfs::directory_iterator(path + "/db")) {
      if (entry.path().extension() != ".sst") continue;
      auto bytes = read_file(entry.path());
      if (bytes.find(some) == std::string::npos) continue;
      for (const auto place : places) bytes[static_cast<std::size_t>(place * static_cast<double>(bytes.size()))] ^= 1;
      return write_file(entry.path(), bytes);
    }
    FAIL() << "no table has it";
  }
  /// How many rows are there as they were; all others must be unreadable or, when `may_be_absent` has them, not there.
  std::uint64_t whole(const Store& store, const std::set<std::uint16_t>& may_be_absent) const {
    std::uint64_t count = 0;
    for (const auto& [key, row] : rows) {
      const auto got = store.get(key);
      if (got && *got == row) {
        ++count;
      } else if (got) {
        EXPECT_TRUE(got->empty());
        EXPECT_TRUE(may_be_absent.contains(partition_of(key.volume, key.partition_key))) << key.sort_key;
      }
    }
    return count;
  }
  bool has_all_in_order(const Store& store) const {
    const auto hints = store.hints(kAbsent, 0, kRows + 1);
    return hints && hints->size() == kRows && store.hint_count(kAbsent) == kRows;
  }
  Bytes value_of(std::uint64_t i) { return rows[key_of(i)].versions[0].value.substr(0, 100); }

  const TempDirectory tmp;
  const std::string path = tmp / "data";
  std::map<RowKey, Row> rows;
};

TEST_F(DamagedDatabase, IsServedAsFarAsItCanBeReadAndNoted) {
  damage(value_of(1), {0.5});
  const auto store = open_rocks(path);
  const auto left = whole(*store, {});
  EXPECT_LT(left, kRows);
  EXPECT_GT(left, kRows - 50);
  EXPECT_NE(noted_damage(path), "");
}

TEST_F(DamagedDatabase, IsWrittenAnewWithAllThatCanBeRead) {
  damage(value_of(1), {0.2, 0.5, 0.50001, 0.51, 0.8});
  const auto before = whole(*open_rocks(path), {});
  ASSERT_LT(before, kRows);
  const auto done = RocksStore::salvage(path, [] {});
  ASSERT_TRUE(done) << done.error().text;
  EXPECT_EQ(noted_damage(path), "");
  EXPECT_GT(done->partitions.size(), 0u);
  EXPECT_LT(done->partitions.size(), 50u);
  const auto store = open_rocks(path);
  EXPECT_GE(whole(*store, done->partitions), before);
  EXPECT_TRUE(has_all_in_order(*store));
  EXPECT_EQ(**store->get_block(block_key(block_bytes(1))), block_bytes(1));
  const auto meta = **store->meta();
  EXPECT_EQ(meta.run, "");
  for (std::uint16_t p = 0; p < kPartitions; ++p) {
    EXPECT_EQ(names_partition(meta.incomplete, p), done->partitions.contains(p));
    EXPECT_EQ(meta.floors[p], done->partitions.contains(p) ? Hlc{} : Hlc{1});
    ItemSum left;
    const auto there = store->items(ItemKind::kRow, p, {}, kRows);
    for (const auto& item : there->items) {
      left.add(item.digest);
      ++left.items;
    }
    EXPECT_EQ(store->sum(ItemKind::kRow, p), left);
  }
  // All of it can be rewritten again.
  for (const auto& [key, row] : rows) {
    Batch batch;
    batch.rows.emplace_back(key, row);
    ASSERT_TRUE(store->apply(batch));
  }
  EXPECT_EQ(whole(*store, {}), kRows);
  EXPECT_TRUE(stdfs::exists(path + "/db.damaged"));
  drop_damaged_database(path);
  EXPECT_FALSE(stdfs::exists(path + "/db.damaged"));
}

TEST_F(DamagedDatabase, TheMarkOfAnUndatedDotIsNoPartOfItsCounter) {
  ASSERT_TRUE(open_rocks(path)->apply({.rows = {{key_of(0), sample_row(Dot::kFirstUndated + 2 * kRows, "undated")}}}));
  damage(value_of(1), {0.5});
  ASSERT_TRUE(RocksStore::salvage(path, [] {}));
  EXPECT_EQ(open_rocks(path)->meta()->value().counter_reserved, 2 * kRows + 1);
}

TEST_F(DamagedDatabase, TheDatesOfUndatedDotsAreKept) {
  auto meta = open_rocks(path)->meta()->value();
  const DotDates::Range range{{NodeId{1}, Dot::kFirstUndated, Dot::kFirstUndated + kRows}};
  ASSERT_TRUE(meta.dates.merge({&range, 1}));
  ASSERT_TRUE(open_rocks(path)->apply({.meta = meta}));
  damage(value_of(1), {0.5});
  ASSERT_TRUE(RocksStore::salvage(path, [] {}));
  EXPECT_NE(open_rocks(path)->meta()->value().dates.find(range.dots), nullptr);
}

TEST_F(DamagedDatabase, SectorsThatTheDiskDoesNotGiveAreDamageToo) {
  sectors_fail = true;
  const auto left = whole(*open_rocks(path), {});
  EXPECT_LT(left, kRows);
  EXPECT_GT(left, kRows / 2);
  EXPECT_NE(noted_damage(path), "");
  cannot_exchange = true;
  const auto done = RocksStore::salvage(path, [] {});
  sectors_fail = cannot_exchange = false;
  ASSERT_TRUE(done) << done.error().text;
  EXPECT_EQ(noted_damage(path), "");
  EXPECT_GE(whole(*open_rocks(path), done->partitions), kRows - 50);
  EXPECT_TRUE(has_damaged_database(path));
  // A crash between the two steps that are taken where names cannot be exchanged.
  stdfs::rename(path + "/db", path + "/db.new");
  EXPECT_GE(whole(*open_rocks(path), done->partitions), kRows - 50);
  stdfs::create_directory(path + "/db.damaged.1");
  cannot_exchange = true;
  EXPECT_EQ(keep_damaged_database(path).value_or(""), path + "/db.damaged.2");
  cannot_exchange = false;
  EXPECT_FALSE(has_damaged_database(path));
}

TEST_F(DamagedDatabase, ABlockThatTheDiskDoesNotGiveIsDamaged) {
  const auto store = open_rocks(path);
  const auto key = block_key(block_bytes(1));
  ASSERT_TRUE(store->get_block(key));
  blocks_fail = true;
  const auto got = store->get_block(key);
  blocks_fail = false;
  ASSERT_FALSE(got);
  EXPECT_EQ(got.error().code, Errc::kCorrupt) << got.error().text;
}

/// As a power cut may leave it, which keeps no order among what was not synced.
TEST_F(DamagedDatabase, ALogCountsUpToWhereItIsDamaged) {
  constexpr std::uint64_t kMore = 100;
  const auto later = [](std::uint64_t i) { return RowKey{kVolume, "later", std::to_string(i)}; };
  {
    const auto store = open_rocks(path);
    for (std::uint64_t i = 0; i < kMore; ++i) {
      Batch batch;
      batch.rows.emplace_back(later(i), sample_row(kRows + i + 1, Bytes(1000, 'v')));
      ASSERT_TRUE(store->apply(batch));
    }
  }
  for (const auto& entry : stdfs::directory_iterator(path + "/db")) {
    if (entry.path().extension() != ".log" || stdfs::file_size(entry) < kMore * 1000) continue;
    auto bytes = read_file(entry.path());
    bytes[bytes.size() / 2] ^= 1;
    write_file(entry.path(), bytes);
  }
  const auto store = open_rocks(path);
  EXPECT_TRUE(has_damaged_log(path));
  EXPECT_FALSE(has_cut_log(path));
  EXPECT_EQ(whole(*store, {}), kRows);
  std::uint64_t left = 0;
  while (left < kMore && !store->get(later(left))->empty()) ++left;
  EXPECT_GT(left, kMore / 4);
  EXPECT_LT(left, kMore * 3 / 4);
  for (std::uint64_t i = left; i < kMore; ++i) EXPECT_TRUE(store->get(later(i))->empty());
  const auto meta = **store->meta();
  EXPECT_EQ(meta.run, "");
  for (std::uint16_t p = 0; p < kPartitions; ++p) EXPECT_TRUE(names_partition(meta.incomplete, p));
}

/// RocksDB may list a log that it has removed itself.
TEST_F(DamagedDatabase, OpensWithoutALogThatItLists) {
  lose_a_listed_log(path + "/db");
  const auto store = open_rocks(path);
  EXPECT_EQ(whole(*store, {}), kRows);
  const auto meta = **store->meta();
  for (std::uint16_t p = 0; p < kPartitions; ++p) EXPECT_TRUE(names_partition(meta.incomplete, p));
}

/// Else the other hosts are told that all behind it was removed.
TEST_F(DamagedDatabase, ATableWithoutItsBeginningIsNotTheEnd) {
  const auto tables = into_small_tables(path + "/db");
  ASSERT_GT(tables.size(), 4u);
  auto bytes = read_file(tables[2]);
  bytes[100] ^= 1;
  write_file(tables[2], bytes);
  std::map<std::uint16_t, std::size_t> count;
  for (const auto& [key, row] : rows) ++count[partition_of(key.volume, key.partition_key)];
  {
    const auto store = open_rocks(path);
    std::size_t unreadable = 0;
    for (const auto& [partition, rows_there] : count) {
      const auto page = store->items(ItemKind::kRow, partition, {}, kRows);
      if (page) {
        EXPECT_EQ(page->items.size(), rows_there) << partition;
      } else {
        ++unreadable;
      }
    }
    EXPECT_GT(unreadable, 0u);
  }
  const auto done = RocksStore::salvage(path, [] {});
  ASSERT_TRUE(done) << done.error().text;
  EXPECT_FALSE(done->partitions.empty());
  EXPECT_GT(whole(*open_rocks(path), done->partitions), kRows - 50);
}

TEST_F(DamagedDatabase, IsToBeReopenedOnceTheDiskHasFailedAWrite) {
  auto store = open_rocks(path);
  Batch batch;
  batch.rows.emplace_back(key_of(1), sample_row(1, "new"));
  log_fails = EIO;
  EXPECT_FALSE(store->apply(batch));
  log_fails = 0;
  const auto synced = store->sync();
  ASSERT_FALSE(synced);
  EXPECT_EQ(synced.error().code, Errc::kBusy) << synced.error().text;
  for (int i = 0; i < 2 && !store->must_be_reopened(); ++i) EXPECT_FALSE(store->apply(batch));
  EXPECT_TRUE(store->must_be_reopened());
  const auto before = store->usage().block_bytes;
  EXPECT_FALSE(store->put_block(block_key(block_bytes(2)), share(block_bytes(2))));
  EXPECT_EQ(store->usage().block_bytes, before);
  store.reset();
  store = open_rocks(path);
  EXPECT_TRUE(store->apply(batch));
  EXPECT_FALSE(store->must_be_reopened());
}

TEST_F(DamagedDatabase, WithNothingBufferedItIsOpenedAgainAfterAWriteThatHadNoRoom) {
  auto store = open_rocks(path);
  Batch batch;
  batch.rows.emplace_back(key_of(1), sample_row(1, "new"));
  log_fails = ENOSPC;
  EXPECT_FALSE(store->apply(batch));
  log_fails = 0;
  EXPECT_TRUE(store->must_be_reopened());
  EXPECT_FALSE(store->sync());
  EXPECT_FALSE(store->apply(batch));
  store.reset();
  store = open_rocks(path);
  EXPECT_TRUE(store->apply(batch));
  EXPECT_TRUE(store->sync());
}

TEST_F(DamagedDatabase, IsSyncedAfterAWriteThatHadNoRoom) {
  const auto store = open_rocks(path);
  Batch batch;
  batch.rows.emplace_back(key_of(1), sample_row(1, "new"));
  ASSERT_TRUE(store->apply(batch));
  log_fails = ENOSPC;
  const auto done = store->apply(batch);
  log_fails = 0;
  ASSERT_FALSE(done);
  EXPECT_EQ(done.error().code, Errc::kNoSpace) << done.error().text;
  auto synced = store->sync();
  // RocksDB looks for room by itself, and is busy until then.
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(60);
  while (!synced && synced.error().code == Errc::kBusy && std::chrono::steady_clock::now() < deadline) {
    std::this_thread::yield();
    synced = store->sync();
  }
  EXPECT_TRUE(synced) << synced.error().text;
  EXPECT_TRUE(store->apply(batch));
  rows[key_of(1)] = sample_row(1, "new");
  EXPECT_EQ(whole(*store, {}), kRows);
}

TEST_F(DamagedDatabase, HintsAreMadeFromTheirOtherHalf) {
  const Bytes one = hint_order_key(HintKind::kRow, kAbsent, 1).substr(0, 9);
  damage(one, {0.75});  // where they are in their order
  {
    const auto store = open_rocks(path);
    EXPECT_FALSE(has_all_in_order(*store));
  }
  const auto done = RocksStore::salvage(path, [] {});
  ASSERT_TRUE(done) << done.error().text;
  EXPECT_EQ(done->partitions.size(), 0u);
  EXPECT_TRUE(has_all_in_order(*open_rocks(path)));
}

TEST_F(DamagedDatabase, WithoutTheHostsRecordItStaysAsItIs) {
  damage("\x12\x10" + Bytes(16, 'c'), {0.02});  // the record begins the file
  const auto done = RocksStore::salvage(path, [] {});
  ASSERT_FALSE(done);
  EXPECT_EQ(done.error().code, Errc::kCorrupt);
  EXPECT_FALSE(stdfs::exists(path + "/db.new"));
  EXPECT_FALSE(stdfs::exists(path + "/db.damaged"));
}

}  // namespace
}  // namespace kinfs::test
