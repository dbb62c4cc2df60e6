// The store on a disk: rows, hints and the node's record in RocksDB, blocks in files of our own.
//
// A data directory holds
//   FORMAT     the version of these files; written last when a directory is made
//   CREATING   stands in for FORMAT until then; a directory with neither, and not empty, is refused as foreign
//   LOCK       locked by the process that uses the directory; holds its number
//   db/        RocksDB, a column family for each kind of record
//   MARK       manifest_mark.h
//   DAMAGED, db.damaged/, LOG.cut    damage.h
//   blocks/    block_files.h
//   ballast/   ballast.h
//
// If the process dies, every applied batch survives, because it is in the kernel before apply() returns; a batch
// that was cut in the middle is dropped whole. If the machine dies, a prefix of the batches survives, at least up
// to the last sync(), with all blocks that were put before them (disk/rocks_order.h). A log that is damaged before its
// end is read up to the damage, and the lost part may have been synced. So the node's record then vouches for no dot of
// earlier starts, and says that rows may be missing everywhere (damage.h).
//
// Room: the last 64 MiB of a disk (a quarter, on a small one) are reserved for RocksDB's flushes and for
// removals. Blocks must leave twice as much free. So a full disk answers kNoSpace and stays usable.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "storage/disk/damage.h"
#include "storage/disk/rocks_offline.h"
#include "storage/disk/store.h"

namespace kinfs {

struct SalvageOptions {
  /// Hears of each row that is not Trust::kSound, and decides whether to keep it, unless it is damaged. By default all
  /// are left out, which is right if other hosts have copies.
  std::function<bool(const OfflineStore& old, const RowKey& key, const Row& row, Trust trust)> keeps;
  bool needs_record = true;  // fail with kCorrupt if the node's own record is lost
  std::map<RowKey, Row> new_rows = {};  // are added, and replace those with the same keys
  LogEnd log_end = LogEnd::kLostBlock;
  /// Is called when the new database is complete. If it fails, the old one stays in use.
  std::function<Result<void>()> before_replacing = [] { return Result<void>(); };
};

class RocksStore {
 public:
  /// Opens the store, or makes one in an empty or absent directory. Deletes nothing, whatever it finds. Fails
  /// with kFormat if the directory is foreign or of another version, with kRefused if this or another process has
  /// it open, with kCorrupt if files are missing or damaged, and with kIo or kNoSpace if the operating system
  /// reports that. Without `cuts_synced_writes`, it also fails with kCorrupt if such writes follow damage in the log.
  static Result<std::unique_ptr<Store>> open(const std::string& path, bool cuts_synced_writes = true);
  /// Writes the readable part of the database to a new one, which replaces it. No process may have the store open.
  /// The old database is kept (drop_damaged_database), and need not be one that open() accepts. Calls `goes_on` now and
  /// then.
  static Result<Salvaged> salvage(const std::string& path, const std::function<void()>& goes_on,
                                  const SalvageOptions& options = {});
};

}  // namespace kinfs
