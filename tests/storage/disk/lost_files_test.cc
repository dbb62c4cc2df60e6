// A database that has lost whole files, or the parts of a table by which RocksDB finds its entries.
#include <gtest/gtest.h>

#include <filesystem>
#include <map>
#include <random>

#include "../samples.h"
#include "storage/disk/raw_files.h"
#include "storage/disk/rocks_store.h"
#include "storage/model/block_patch.h"
#include "storage/model/record_codec.h"
#include "store_fixture.h"

namespace kinfs::test {
namespace {

/// A large table of rows, a small one that replaces and erases some of these, and a log with one more.
class LostFiles : public testing::Test {
 protected:
  static constexpr std::uint64_t kOldRows = 200;
  static RowKey key(std::uint64_t i) { return {kVolume, "folder", std::to_string(i)}; }

  void SetUp() override {
    Batch first, second, third;
    first.meta = NodeMeta{NodeId{1}, Bytes(16, 'c'), 1000, {1000}, 1};
    for (std::uint64_t i = 1; i <= kOldRows; ++i)  // only some pages can be compressed
      first.rows.emplace_back(key(i), sample_row(i, random_bytes(random, 700) + Bytes(i < 100 ? 700 : 0, 'x')));
    for (const auto i : {1U, 99U}) second.rows.emplace_back(key(i), sample_row(300 + i, random_bytes(random, 700)));
    second.erase_rows = {key(50)};
    third.rows.emplace_back(key(7), sample_row(500, "in the log"));
    for (const auto* batch : {&first, &second, &third}) {
      ASSERT_TRUE(open_rocks(path)->apply(*batch));
      for (const auto& [at, row] : batch->rows) rows[at] = row;
    }
    rows.erase(key(50));
  }
  std::string table_with(std::uint64_t i) {
    for (const auto& file : std::filesystem::directory_iterator(path + "/db")) {
      if (read_file(file.path()).find(rows[key(i)].versions[0].value.substr(100, 16)) != Bytes::npos)
        return file.path();
    }
    return {};
  }
  /// Counts the rows by their trust. A sound one must be the latest, and no loss may pass in silence.
  std::map<Trust, std::size_t> read_rows() {
    std::map<Trust, std::size_t> out;
    const auto visit = [&](const RowKey& at, const Row& row, Trust trust) {
      const bool is_latest = rows.contains(at) && rows.at(at) == row;
      EXPECT_NE(trust, is_latest ? Trust::kOutdated : Trust::kSound) << at.sort_key;
      ++out[trust];
    };
    const bool is_whole = OfflineStore::open(path).value()->each_row(row_key_prefix(kVolume, "folder"), visit);
    EXPECT_TRUE(!is_whole || out[Trust::kSound] == rows.size());
    return out;
  }
  /// Returns the number of rows in the new database. All must be the latest ones.
  std::size_t salvaged_rows() {
    EXPECT_TRUE(RocksStore::salvage(path, [] {}));
    const auto page = open_rocks(path)->scan(kVolume, "folder", {}, {.bytes = 1 << 20}).value();
    for (const auto& [name, row] : page.rows) EXPECT_TRUE(row == rows.at({kVolume, "folder", name})) << name;
    return page.rows.size();
  }
  bool tells_the_history() const { return !open_rocks(path)->past(kLossKey, {}, {}).value().empty(); }

  std::mt19937_64 random{1};
  const TempDirectory tmp;
  const std::string path = tmp / "data";
  std::map<RowKey, Row> rows;
};

TEST_F(LostFiles, APurgeWaitsForFrozenRows) {
  const auto store = open_rocks(path);
  auto frozen = store->freeze_rows();
  EXPECT_EQ(store->purge_obstacles().size(), 1U);
  EXPECT_FALSE(purge_and_wait(*store, Store::PurgeOf::kAll));
  frozen.reset();
  EXPECT_TRUE(store->purge_obstacles().empty());
  EXPECT_TRUE(purge_and_wait(*store, Store::PurgeOf::kAll));
}

TEST_F(LostFiles, ASoundDatabaseIsReadAsRocksDBReadsIt) {
  EXPECT_TRUE(OfflineStore::open(path).value()->files().is_sound());
  EXPECT_EQ(salvaged_rows(), rows.size());
  EXPECT_FALSE(tells_the_history());
  drop_damaged_database(path);
  auto store = open_rocks(path);
  ASSERT_TRUE(store->apply({.erase_rows = {key(3)}}));
  rows.erase(key(3));
  ASSERT_TRUE(purge_and_wait(*store, Store::PurgeOf::kAll));  // so the manifest also drops and moves tables
  store.reset();
  EXPECT_TRUE(OfflineStore::open(path).value()->files().is_sound());
  EXPECT_EQ(read_rows()[Trust::kSound], rows.size());
}

TEST_F(LostFiles, TheManifestAndItsNameCostNoRow) {
  const auto current = path + "/db/CURRENT", name = read_file(current);
  const auto manifest = path + "/db/" + name.substr(0, name.size() - 1);
  for (const auto& file : {current, manifest}) {
    const auto bytes = read_file(file);
    for (const auto& left : {Bytes(), bytes.substr(0, bytes.size() / 2), Bytes(bytes).replace(10, 2, "?!"), bytes}) {
      write_file(file, left);
      EXPECT_EQ(read_rows()[Trust::kSound], rows.size());
    }
  }
  std::filesystem::remove(manifest);
  EXPECT_FALSE(RocksStore::open(path));
  EXPECT_EQ(salvaged_rows(), rows.size());
  EXPECT_TRUE(tells_the_history());
}

TEST_F(LostFiles, ADamagedLengthInALogIsNotTakenForItsEnd) {
  for (const auto store = open_rocks(path); const auto i : {3U, 4U})
    ASSERT_TRUE(store->apply({.erase_rows = {key(i)}}));
  for (const auto& file : std::filesystem::directory_iterator(path + "/db")) {
    if (file.path().extension() == ".log") write_file(file.path(), read_file(file.path()).replace(4, 2, "?!"));
  }
  EXPECT_TRUE(OfflineStore::open(path).value()->files().has_lost_writes());
}

TEST_F(LostFiles, OnlyASyncedWriteBehindDamageKeepsALogFromBeingCut) {
  for (const bool syncs : {false, true}) {
    auto store = open_rocks(path);
    ASSERT_TRUE(store->sync() && store->apply(one_row(1, "damaged")) && store->apply(one_row(2, "behind")));
    ASSERT_TRUE(!syncs || store->sync());
    store.reset();
    for (const auto& file : std::filesystem::directory_iterator(path + "/db")) {
      auto bytes = read_file(file.path());
      if (file.path().extension() == ".log" && bytes.find("damaged") != Bytes::npos)
        write_file(file.path(), bytes.replace(bytes.find("damaged"), 2, "?!"));
    }
    EXPECT_EQ(RocksStore::open(path, /*cuts_synced_writes=*/false).has_value(), !syncs);
  }
}

/// The log has damage before a synced write. Two unsynced writes follow, and the block between them is lost.
class DamageAndPowerCut : public testing::Test {
 protected:
  void SetUp() override {
    auto store = open_rocks(tmp.path());
    ASSERT_TRUE(store->put_block(block_key("old bytes"), share(Bytes("old bytes"))));
    ASSERT_TRUE(store->apply(one_row(1, "damaged")) && store->apply(one_row(2, "synced")) && store->sync());
    ASSERT_TRUE(store->apply(one_row(2, "sound")));
    ASSERT_TRUE(store->put_block(block_key("new bytes", "photo"), share(Bytes("new bytes"))));
    ASSERT_TRUE(store->apply(one_row(3, "has the spare")) && store->apply(one_row(2, "needs the block")));
    store.reset();
    damage(".log", "damaged");
    damage(".blocks", "new bytes");
  }
  void damage(const char* extension, const char* some) const {
    for (const auto& file : std::filesystem::recursive_directory_iterator(tmp.path())) {
      auto bytes = file.path().extension() == extension ? read_file(file.path()) : Bytes();
      if (const auto at = bytes.find(some); at != Bytes::npos) write_file(file.path(), bytes.replace(at, 2, "?!"));
    }
  }
  Bytes salvaged(LogEnd end) const {
    const SalvageOptions options{.keeps = [](const auto&...) { return true; }, .needs_record = false, .log_end = end};
    EXPECT_TRUE(RocksStore::salvage(
        tmp.path(), [] {}, options));
    return open_rocks(tmp.path())->get({kVolume, "p", "2"}).value().versions.at(0).value;
  }

  const TempDirectory tmp;
};

TEST_F(DamageAndPowerCut, TheLastRecordLacksItsBlock) { EXPECT_EQ(salvaged(LogEnd::kLastRecord), "needs the block"); }

TEST_F(DamageAndPowerCut, ALostBlockEndsTheLog) { EXPECT_EQ(salvaged(LogEnd::kLostBlock), "sound"); }

TEST_F(DamageAndPowerCut, ASpareTellsOfTheLostBlock) {
  damage(".log", "photo");
  EXPECT_EQ(salvaged(LogEnd::kLostBlock), "sound");
}

TEST_F(DamageAndPowerCut, AGapThatHidesTheLostBlockEndsTheLog) {
  damage(".log", "photo");
  damage(".log", "has the spare");
  EXPECT_EQ(salvaged(LogEnd::kPowerCut), "sound");
}

TEST_F(LostFiles, BadBytesAnywhereInATableCostAtMostTheirPage) {
  for (const auto& table : {table_with(2), table_with(1)}) {
    const auto bytes = read_file(table);
    for (std::size_t from_end = 2; from_end <= bytes.size(); from_end += 1 + from_end / 8) {
      write_file(table, Bytes(bytes).replace(bytes.size() - from_end, 2, "?!"));
      EXPECT_GE(read_rows()[Trust::kSound], rows.size() - (from_end < 500 ? 0 : 12)) << from_end;
    }
    write_file(table, bytes);
  }
}

TEST_F(LostFiles, TheNeighboursOfADamagedRowProveThemselves) {
  const auto table = table_with(150);
  auto bytes = read_file(table);
  bytes.at(bytes.find(rows[key(150)].versions[0].value.substr(100, 16))) ^= 1;
  write_file(table, bytes);
  EXPECT_EQ(read_rows()[Trust::kDamaged], 1U);
  EXPECT_EQ(salvaged_rows(), rows.size() - 1);
}

TEST_F(LostFiles, PagesAreFoundBehindDamageWithoutAnIndex) {
  const auto table = table_with(2);
  auto bytes = read_file(table);
  bytes.resize(bytes.size() - 3000);
  for (const auto at : {bytes.size() / 4, bytes.size() / 4 * 3}) bytes.replace(at, 512, 512, '\0');
  write_file(table, bytes);
  EXPECT_GE(read_rows()[Trust::kSound], rows.size() - 25);
}

TEST_F(LostFiles, ALostTableBringsNoOlderRowBackAndSparesTheOthers) {
  ASSERT_TRUE(std::filesystem::remove(table_with(1)));
  EXPECT_GE(read_rows()[Trust::kSound], rows.size() - 12);
  ASSERT_TRUE(std::filesystem::remove(path + "/db/CURRENT"));  // now only the sums tell of that table
  EXPECT_GE(read_rows()[Trust::kSound], rows.size() - 12);
  EXPECT_GE(salvaged_rows(), rows.size() - 12);
}

/// Whole blocks, patches of them, and copies that borrow their places. The first block is erased.
class LostIndex : public testing::Test {
 protected:
  void SetUp() override {
    const auto store = open_rocks(tmp.path());
    ASSERT_TRUE(store->apply({.meta = record}));
    std::mt19937_64 random{1};
    for (int i = 0; i < 40; ++i) {
      const auto stem = random_bytes(random, 9000), longer = stem + "more";
      for (const auto* file : {"file", "copy"}) {
        ASSERT_TRUE(store->put_block(block_key(stem, file), share(stem), 1));
        blocks[block_key(stem, file)] = stem;
      }
      ASSERT_TRUE(store->put_patch(block_key(longer), make_patch(sha256(stem), stem, longer), 1, {}));
      blocks[block_key(longer)] = longer;
    }
    erased = blocks.extract(blocks.begin()).key();
    ASSERT_TRUE(store->apply({.erase_blocks = {erased}}) && store->sync());
  }
  /// An open makes tables of the log.
  std::string table_of_index() const {
    open_rocks(tmp.path());
    for (const auto& file : std::filesystem::directory_iterator(tmp / "db")) {
      if (file.path().extension() == ".sst" && RawTable::open(file.path(), {})->scope().family == RawFamily::kBlocks)
        return file.path();
    }
    return {};
  }
  void expect_exactly_the_blocks() const {
    for (const auto old = OfflineStore::open(tmp.path()).value(); const auto& [key, bytes] : blocks)
      ASSERT_TRUE(old->get_block(key) == bytes);
    ASSERT_TRUE(RocksStore::salvage(tmp.path(), [] {}));
    drop_damaged_database(tmp.path());
    const auto store = open_rocks(tmp.path());
    ASSERT_TRUE(purge_and_wait(*store, Store::PurgeOf::kBlocks));
    for (const auto& [key, bytes] : blocks) ASSERT_TRUE(store->get_block(key));
    std::uint64_t count = 0;
    for (std::uint16_t p = 0; p < kPartitions; ++p) count += store->sum(ItemKind::kBlock, p).items;
    EXPECT_EQ(count, blocks.size());
  }

  const TempDirectory tmp;
  const NodeMeta record{.node = NodeId{1}, .cluster_id = Bytes(16, 'c'), .boot = 1};
  std::map<BlockKey, Bytes> blocks;
  BlockKey erased;
};

TEST_F(LostIndex, ALostTableCostsNoBlockAlsoAfterASalvage) {
  for (int turn = 0; turn < 2; ++turn) {
    ASSERT_TRUE(std::filesystem::remove(table_of_index()));
    expect_exactly_the_blocks();
  }
}

TEST_F(LostIndex, ADamagedKeyCostsNoBlockAndAddsNone) {
  const auto table = table_of_index();
  auto bytes = read_file(table);
  write_file(table, bytes.replace(bytes.find("copy"), 4, "cozy").replace(bytes.size() / 2, 512, 512, '\0'));
  expect_exactly_the_blocks();
}

TEST_F(LostIndex, ADamagedRecordOfTheLogCostsNoBlock) {
  const auto key = block_key(block_bytes(1), "in the log");
  auto store = open_rocks(tmp.path());
  ASSERT_TRUE(store->put_block(key, share(blocks[key] = block_bytes(1)), 1) && store->apply(one_row(1, "names it")));
  store.reset();
  for (const auto& file : std::filesystem::directory_iterator(tmp / "db")) {
    if (file.path().extension() == ".log") write_file(file.path(), read_file(file.path()).replace(30, 2, "?!"));
  }
  ASSERT_TRUE(OfflineStore::open(tmp.path()).value()->files().has_lost_writes());
  expect_exactly_the_blocks();
}

TEST_F(LostIndex, AStartCorrectsSparesThatAreOutOfStep) {
  auto store = open_rocks(tmp.path());
  const auto spares = store->past("x", {}, {}).value();
  ASSERT_EQ(spares.size(), blocks.size());
  ASSERT_TRUE(store->apply({.put_past = {{"x" + block_key_bytes(erased), "stale"}, {spares[5].first, "wrong"}},
                            .drop_past = {spares.front().first, spares[9].first, spares.back().first}}));
  store.reset();
  ASSERT_TRUE(keep_damaged_log(tmp.path()));
  EXPECT_TRUE(open_rocks(tmp.path())->past("x", {}, {}).value() == spares);
}

}  // namespace
}  // namespace kinfs::test
