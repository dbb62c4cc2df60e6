// How much a store's disk still takes, given what the database has yet to write.
//
// Threading: any thread.
#pragma once

#include <rocksdb/db.h>

#include <cstdint>
#include <string>

#include "storage/disk/ballast.h"
#include "storage/disk/disk_room.h"

namespace kinfs {

/// Returns the bytes that `db` has in memory, and will write to tables.
inline std::uint64_t buffered_bytes(rocksdb::DB& db) {
  std::uint64_t out = 0;
  db.GetAggregatedIntProperty(rocksdb::DB::Properties::kCurSizeAllMemTables, &out);
  return out;
}

/// Returns usage_of_disk(), with the room that is left for rows and for blocks.
inline StoreUsage usage_with_room(const std::string& path, rocksdb::DB& db, Ballast& ballast) {
  auto usage = usage_of_disk(path);
  if (usage.total_bytes == 0) return usage;
  usage.room_for_rows = room_for_write(usage, 1, usage.full ? buffered_bytes(db) + ballast.missing_bytes() : 0);
  usage.room_for_blocks = room_for_write(usage, kBlockReserves);
  return usage;
}

}  // namespace kinfs
