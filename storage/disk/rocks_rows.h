// Reads pages of rows from the database, and freezes the rows (Store::freeze_rows).
//
// Threading: any thread; a frozen copy serves one at a time.
#pragma once

#include <rocksdb/db.h>

#include <memory>
#include <string>

#include "storage/disk/store.h"

namespace kinfs {

class RocksRows {
 public:
  /// All of these must outlive the object and its frozen copies.
  struct Tables {
    rocksdb::DB& db;
    rocksdb::ColumnFamilyHandle* rows;
    rocksdb::ColumnFamilyHandle* stats;
    const std::string& path;
  };
  explicit RocksRows(Tables tables) : tables_(std::make_shared<Tables>(tables)) {}

  Result<RowPage> scan(VolumeId volume, ByteView partition_key, ByteView from, ScanLimit limit) const;
  std::unique_ptr<const RowReader> freeze() const;
  bool has_frozen_copies() const { return tables_.use_count() > 1; }

 private:
  std::shared_ptr<const Tables> tables_;  // each frozen copy has a share
};

}  // namespace kinfs
