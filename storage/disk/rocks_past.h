// The table of the past in RocksDB (Store::past), with the checkpoint in it (checkpoint.h).
//
// Threading: read() from any thread; the rest from the thread that writes.
#pragma once

#include <rocksdb/db.h>
#include <rocksdb/write_batch.h>

#include <string>

#include "storage/disk/block_files.h"

namespace kinfs {

class RocksPast {
 public:
  /// `db`, `family` and `blocks` must outlive this object. `path` is for errors.
  RocksPast(rocksdb::DB& db, rocksdb::ColumnFamilyHandle* family, const BlockFiles& blocks, std::string path);

  Result<PastEntries> read(ByteView prefix, ByteView from, ScanLimit limit) const;
  /// Adds Batch::put_past and Batch::drop_past to `out`.
  void add(rocksdb::WriteBatch& out, const Batch& batch);
  /// Lets `out` drop the checkpoint. Call checkpoint_dropped() if `out` was written.
  void drop_checkpoint(rocksdb::WriteBatch& out) const;
  void checkpoint_dropped() { may_have_checkpoint_ = false; }
  /// Whether there is a checkpoint, and the block files end where they did then. That tells a stop at rest from a copy
  /// of the directory whose parts are of different times.
  bool has_checkpoint_of_blocks() const;

 private:
  Bytes end_of_blocks() const;

  rocksdb::DB& db_;
  rocksdb::ColumnFamilyHandle* const family_;
  const BlockFiles& blocks_;
  const std::string path_;
  bool may_have_checkpoint_ = true;
};

}  // namespace kinfs
