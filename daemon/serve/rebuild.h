// Repairs a damaged database: writes the readable part to a new one (storage/disk/damage.h), and the other hosts send
// the rest. If no other host has a copy, the damaged database stays in use, as far as it can be read, and `kinfs
// status` reports the damage, until the operator gives up the unreadable part (kinfsd --salvage).
//
// Threading: none.
#pragma once

#include <memory>
#include <string>

#include "daemon/base/config.h"
#include "daemon/serve/lost_folders.h"
#include "storage/disk/store.h"

namespace kinfs::daemon {

/// Returns how many hosts have a copy of each row, this one included. `base` is the layout by which all members
/// read. A joining host does not count: it cannot have received rows that are unreadable here.
std::size_t copies_of(const LayoutRecord& base, const Config& config);

/// Describes the shared store of this host for renew_lost_folders().
SalvagedStore kind_of_shared(const OfflineStore& store, const Config& config);

/// Logs that the database is damaged and no other host has a copy.
void log_without_copy(const std::string& path);

/// Opens the shared store or that of local folders. If synced writes follow damage in its log, repairs it first, so
/// that only the damaged writes are lost. Fails as RocksStore::open() does, and if that repair fails.
Result<std::unique_ptr<Store>> open_past_damaged_log(const Config& config, const std::string& path);

/// Call after opening the database. If its log was damaged, only the part before the damage was read. This keeps
/// the damaged log for good, since no other host may have the rest.
void look_at_log(const std::string& path);

/// Call once the other hosts have sent all that they have. Deletes the damaged database, or keeps it when `copies`
/// is 1, since no other host had its unreadable part.
void end_rebuild(const std::string& path, std::size_t copies);

enum class Rebuilt { kNothing, kDone, kCannotBe };
/// Repairs the database if it is damaged. Call before anything else uses `store`: this closes it and opens it
/// again. Returns kCannotBe when damage is left; the log says why.
Result<Rebuilt> rebuild_database(const Config& config, std::unique_ptr<Store>& store);

}  // namespace kinfs::daemon
