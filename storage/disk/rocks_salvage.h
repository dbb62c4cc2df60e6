// Copies the readable part of a damaged RocksDB to a new one. See damage.h, and RocksStore::salvage().
//
// An iterator stops at a damaged block, and does not say where the next block begins. So a range is read from both
// ends. The part between is halved, by the value of its keys, and read in the same way, a few times. This finds
// everything around one damaged block, and nearly everything between two. Where several tables cover the range of a
// damaged block, their entries in that range are left out as well: they may be older than those of the block.
//
// Rows, hints and references are stored in several forms. An entry that one form lacks is made from the other.
//
// Threading: none.
#pragma once

#include <rocksdb/db.h>

#include <functional>
#include <string>
#include <vector>

#include "storage/base/result.h"
#include "storage/disk/damage.h"

namespace kinfs {

/// Returns the size on disk of the tables of these families.
std::uint64_t bytes_of_tables(rocksdb::DB& db, const std::vector<rocksdb::ColumnFamilyHandle*>& families);

/// Makes the new database in `path`, which must not exist, with the options of the old one. Fails with kCorrupt if
/// the node's own record is lost, because there is nothing to begin with then. Calls `goes_on` now and then.
Result<Salvaged> salvage(rocksdb::DB& from, const std::vector<rocksdb::ColumnFamilyHandle*>& families,
                         const std::string& path, const std::function<void()>& goes_on);

}  // namespace kinfs
