// One purge of a RocksStore (Store::purge). Erased bytes may be left in three places:
//
//  1. A group of patches (rocks_patches.h) keeps its stem and all records while any of its blocks lives. So the living
//     blocks move to a new group, which ends the old one. Only this step runs on the thread that writes.
//  2. A segment keeps an erased block if the process ends before the next sync. Old data also has the edges of
//     each block there. So all bytes to which the index does not point are wiped.
//  3. RocksDB's logs and tables keep replaced entries until they are compacted.
//
// Threading: the thread that writes; the work in the background has a thread of its own.
#pragma once

#include <atomic>
#include <deque>
#include <future>

#include "storage/disk/block_files.h"
#include "storage/disk/rocks_patches.h"
#include "storage/disk/store.h"

namespace kinfs {

class RocksPurge {
 public:
  /// All of them must outlive the purge.
  struct Parts {
    rocksdb::DB& db;
    std::vector<rocksdb::ColumnFamilyHandle*> families;  // as in OpenedDatabase
    BlockFiles& blocks;
    const RocksPatches& patches;
    std::string path;
    /// Stores a block anew: as a patch of `base` if that is worth it, else whole.
    std::function<Result<void>(const BlockKey& key, const std::optional<BlockKey>& base)> move;
    std::function<Result<void>(rocksdb::WriteBatch&)> write;
    std::function<Result<void>()> sync;  // is called in the background
  };
  /// Whether the disk would take a copy of all tables.
  static bool has_room(rocksdb::DB& db, const StoreUsage& disk);
  RocksPurge(Parts parts, Store::PurgeOf what);
  /// Interrupts the work in the background, and waits for it.
  ~RocksPurge();
  /// See Store::Purge. A step that fails does not keep the later ones from their work.
  std::optional<Result<void>> go_on();
  bool has_ended() const { return is_ending_ && !job_.valid(); }

 private:
  struct Group {
    BlockLocation at;
    std::optional<BlockKey> member;  // none: damage has taken its entries from the index
    std::optional<BlockKey> moved;   // the last block that has left it
  };
  void begin(std::function<Result<void>()> job) { job_ = std::async(std::launch::async, std::move(job)); }
  Result<void> each_block(const std::function<void(BlockKey, const BlockLocation&)>& visit) const;
  Result<void> find_groups();
  Result<void> move_one();
  Result<void> wipe_segments(BlockFiles::Position end) const;
  Result<void> compact() const;

  const Parts parts_;
  const Store::PurgeOf what_;
  std::deque<Group> groups_;  // that have records of erased blocks
  Result<void> outcome_;
  bool is_ending_ = false;
  std::atomic<bool> stops_ = false;
  std::future<Result<void>> job_;
};

}  // namespace kinfs
