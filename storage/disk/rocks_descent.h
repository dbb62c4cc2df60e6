// Compacts one column family down to its last level, in steps that each need little room.
//
// A compaction frees its inputs only at its end, and a new table spans all keys. So CompactRange() needs the room for a
// copy of a whole level. A descent first cuts such a table where the tables of the next level end, and then merges one
// piece at a time. Tables of the last level that no newer entry touches stay as they are.
//
// Threading: any, and one descent of a database at a time.
#pragma once

#include <rocksdb/db.h>
#include <rocksdb/sst_partitioner.h>

#include <atomic>

#include "storage/disk/ballast.h"

namespace kinfs {

/// Each family must have this in its options.
std::shared_ptr<rocksdb::SstPartitionerFactory> descent_partitioner();

/// Waits for flushes, and returns when the descent has ended. A step uses the free space beyond the reserve, and
/// then the ballast. If that is too little, the result is a refusal (RocksGuard::is_refusal()),
/// and RocksDB's own compactions of the family stay off until the next descent. Gives up when `stops` is set, or when
/// many new tables wait. Calls `changed` after each step.
rocksdb::Status descend(rocksdb::DB& db, rocksdb::ColumnFamilyHandle* family, Ballast& ballast,
                        const std::atomic<bool>& stops, const std::function<void()>& changed);

}  // namespace kinfs
