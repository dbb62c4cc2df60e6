// Keeps the database behind the block files: after a power cut, it has no write that followed a lost block.
//
// The kernel writes files to the disk in any order. So RocksDB's log may have a version whose blocks are gone, and
// which has replaced a good one. A sync of the blocks before each such write would cost every large file an fsync.
// Instead, the start ends the log at the first block that is gone, as if the power had failed a moment earlier. Tables
// cannot be ended like that, so the blocks are synced before RocksDB makes a table of its log.
//
// No synced write is lost by this. A sync covers all blocks before it, and BlockFiles::may_be_lost is false for these.
//
// Threading: any; RocksDB calls these from its own threads too.
#pragma once

#include <rocksdb/listener.h>
#include <rocksdb/wal_filter.h>

#include <cstdint>
#include <map>
#include <string>

#include "storage/disk/block_files.h"

namespace kinfs {

/// Ends the replay of the log before the first index entry whose block a power cut has taken.
class LogUpToLostBlock : public rocksdb::WalFilter {
 public:
  /// `blocks` must outlive the opening of the database.
  explicit LogUpToLostBlock(BlockFiles& blocks) : blocks_(blocks) {}
  /// Whether the replay was ended early.
  bool has_cut() const { return has_cut_; }

  void ColumnFamilyLogNumberMap(const std::map<std::uint32_t, std::uint64_t>& log_numbers,
                                const std::map<std::string, std::uint32_t>& ids) override;
  WalProcessingOption LogRecordFound(unsigned long long log_number, const std::string& file,
                                     const rocksdb::WriteBatch& batch, rocksdb::WriteBatch* changed,
                                     bool* is_changed) override;
  const char* Name() const override { return "kinfs.LogUpToLostBlock"; }

 private:
  BlockFiles& blocks_;
  std::uint32_t index_family_ = 0;
  bool doubts_cache_ = false;
  bool has_cut_ = false;
};

/// Brings all blocks to the disk before a table is written that may name them.
class BlocksBeforeTables : public rocksdb::EventListener {
 public:
  /// `blocks` must outlive the database.
  explicit BlocksBeforeTables(BlockFiles& blocks) : blocks_(blocks) {}
  void OnTableFileCreationStarted(const rocksdb::TableFileCreationBriefInfo& table) override;

 private:
  BlockFiles& blocks_;
};

}  // namespace kinfs
