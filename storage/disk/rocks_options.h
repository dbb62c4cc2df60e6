// Options of the RocksDB of a RocksStore, and how it is opened.
//
// Threading: none.
#pragma once

#include <rocksdb/db.h>
#include <rocksdb/listener.h>

#include <cstddef>
#include <memory>
#include <string>
#include <vector>

#include "storage/base/bytes.h"

namespace kinfs {

/// Column families. The default one holds the past.
enum Family : std::size_t { kRows, kStats, kHints, kBlocks, kMeta, kRefs, kSums, kFamilies };

/// The key of the node's record in kMeta.
inline constexpr ByteView kMetaKey = "node";

/// The name of a family in the database.
const char* name_of(Family family);

/// Convert RocksDB's strings to ours and back, without copying.
inline rocksdb::Slice slice(ByteView b) { return {b.data(), b.size()}; }
inline ByteView view(const rocksdb::Slice& s) { return {s.data(), s.size()}; }

/// Returns the options for every iterator except those over kSums, the one family where ranges are deleted. An
/// iterator that heeds deleted ranges has a bug in RocksDB before 8.7: it ends at the first table that it cannot
/// open, and reports success. Rows behind that point would be taken for absent, and removed on the other hosts too.
rocksdb::ReadOptions iteration();

/// Empties the cache that all tables of `db` share.
void empty_cache(const rocksdb::DB& db);

struct OpenedDatabase {
  std::unique_ptr<rocksdb::DB> db;
  std::vector<rocksdb::ColumnFamilyHandle*> families;  // in the order of Family, then the default one
};

struct DatabaseHooks {
  std::vector<std::shared_ptr<rocksdb::EventListener>> listeners;
  rocksdb::WalFilter* log_filter = nullptr;  // is used only while the database is opened
  rocksdb::Env* env = rocksdb::Env::Default();
  bool cuts_synced_writes = true;  // see RocksStore::open()
};

/// Makes an empty database in `folder`, which must have none.
rocksdb::Status create_database(const std::string& folder, OpenedDatabase& out);

/// Opens the database of the data directory `path`. With `create`, all or some of its files may be missing.
///
/// A log is read to its end. Its last record may be cut: that batch was never confirmed. A log that is damaged
/// earlier is read up to the damage, as a power cut may leave unsynced data in any order. The logs are then kept
/// (keep_damaged_log), and has_cut_log() is true until the node's record on disk says that rows may be missing.
rocksdb::Status open_database(const std::string& path, bool create, DatabaseHooks hooks, OpenedDatabase& out);

}  // namespace kinfs
