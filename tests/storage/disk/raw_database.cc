#include "raw_database.h"

#include <gtest/gtest.h>
#include <rocksdb/db.h>
#include <rocksdb/table.h>

#include <filesystem>
#include <map>
#include <memory>
#include <set>
#include <utility>

#include "storage/model/record_codec.h"

namespace kinfs::test {
namespace {

class RawDatabase {
 public:
  explicit RawDatabase(const std::string& path, const rocksdb::ColumnFamilyOptions& options = {},
                       const rocksdb::DBOptions& how = {}) {
    std::vector<std::string> names;
    EXPECT_TRUE(rocksdb::DB::ListColumnFamilies({}, path, &names).ok());
    std::vector<rocksdb::ColumnFamilyDescriptor> wanted;
    for (const auto& name : names) wanted.emplace_back(name, options);
    rocksdb::DB* opened = nullptr;
    EXPECT_TRUE(rocksdb::DB::Open(how, path, wanted, &families_, &opened).ok());
    db.reset(opened);
    for (auto* family : families_) {
      if (family->GetName() == "rows") rows = family;
    }
  }
  ~RawDatabase() {
    for (auto* family : families_) EXPECT_TRUE(db->DestroyColumnFamilyHandle(family).ok());
  }

  std::unique_ptr<rocksdb::DB> db;
  rocksdb::ColumnFamilyHandle* rows = nullptr;

 private:
  std::vector<rocksdb::ColumnFamilyHandle*> families_;
};

}  // namespace

void take_digests_from_rows(const std::string& database) {
  const RawDatabase raw(database);
  const std::unique_ptr<rocksdb::Iterator> it(raw.db->NewIterator({}, raw.rows));
  for (it->SeekToFirst(); it->Valid(); it->Next()) {
    const auto row = decode_row(it->value().ToStringView());
    ASSERT_TRUE(row && stored_digest(it->value().ToStringView()));
    ASSERT_TRUE(raw.db->Put({}, raw.rows, it->key(), encode_row(*row)).ok());
  }
}

std::vector<std::string> into_small_tables(const std::string& database) {
  rocksdb::ColumnFamilyOptions options;
  options.target_file_size_base = 256 << 10;
  rocksdb::BlockBasedTableOptions table;
  table.format_version = 5;
  options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
  options.compression = rocksdb::kLZ4Compression;
  options.disable_auto_compactions = true;
  const RawDatabase raw(database, options);
  rocksdb::CompactRangeOptions all;
  all.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForce;
  EXPECT_TRUE(raw.db->CompactRange(all, raw.rows, nullptr, nullptr).ok());
  std::vector<rocksdb::LiveFileMetaData> files;
  raw.db->GetLiveFilesMetaData(&files);
  std::map<std::string, std::string> by_key;
  for (const auto& file : files) {
    if (file.column_family_name == "rows") by_key[file.smallestkey] = database + file.name;
  }
  std::vector<std::string> out;
  for (auto& [key, name] : by_key) out.push_back(std::move(name));
  return out;
}

void into_one_table(const std::string& database) {
  const RawDatabase raw(database);
  rocksdb::CompactRangeOptions all;
  all.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForce;
  EXPECT_TRUE(raw.db->CompactRange(all, raw.rows, nullptr, nullptr).ok());
}

void lose_a_listed_log(const std::string& database) {
  {
    rocksdb::DBOptions how;
    how.track_and_verify_wals_in_manifest = true;
    how.avoid_flush_during_shutdown = true;
    const RawDatabase raw(database, {}, how);
    const std::unique_ptr<rocksdb::Iterator> it(raw.db->NewIterator({}, raw.rows));
    it->SeekToFirst();
    ASSERT_TRUE(it->Valid());
    ASSERT_TRUE(raw.db->Put({}, raw.rows, it->key(), it->value()).ok());  // keeps the log in use
    // A flush of another family begins a new log. Then a sync lists the old one.
    ASSERT_TRUE(raw.db->Put({}, "key", "value").ok());
    ASSERT_TRUE(raw.db->Flush({}).ok());
    ASSERT_TRUE(raw.db->Put({}, "key", "value").ok());
    ASSERT_TRUE(raw.db->SyncWAL().ok());
  }
  std::set<std::filesystem::path> logs;
  for (const auto& entry : std::filesystem::directory_iterator(database)) {
    if (entry.path().extension() == ".log") logs.insert(entry.path());
  }
  ASSERT_GE(logs.size(), 2u);
  std::filesystem::remove(*logs.begin());
}

}  // namespace kinfs::test
