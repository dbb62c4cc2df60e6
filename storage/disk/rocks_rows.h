// Reads rows and their stats from the database: as they are now, or as they were at a snapshot of RocksDB.
//
// Threading: any thread.
#pragma once

#include <rocksdb/db.h>

#include <memory>
#include <string>

#include "storage/disk/store.h"

namespace kinfs {

class RocksRows final : public RowReader {
 public:
  /// All of these must outlive the reader and its frozen copies.
  struct Tables {
    rocksdb::DB& db;
    rocksdb::ColumnFamilyHandle* rows;
    rocksdb::ColumnFamilyHandle* stats;
    const std::string& path;
  };
  explicit RocksRows(Tables tables) : tables_(tables) {}

  Result<Row> get(const RowKey& key) const override;
  Result<RowPage> scan(VolumeId volume, ByteView partition_key, ByteView from, ScanLimit limit) const override;
  Result<PartitionStat> stat(VolumeId volume, ByteView partition_key) const override;

  /// See Store::freeze_rows().
  std::unique_ptr<const RowReader> freeze() const;
  bool has_frozen_copies() const { return readers_.use_count() > 1; }

 private:
  /// Returns the decoded value of a key; an empty one if there is none.
  template <class T>
  Result<T> read(rocksdb::ColumnFamilyHandle* family, ByteView key, Result<T> (*decode)(ByteView)) const;

  Tables tables_;
  std::shared_ptr<const rocksdb::Snapshot> snapshot_;             // null: the present
  std::shared_ptr<const int> readers_ = std::make_shared<int>();  // its copies count this one and the frozen ones
};

}  // namespace kinfs
