// Chooses the names that `kinfs restore` brings back without --at. Pure functions.
#pragma once

#include "fs/restore/wanted.h"

namespace kinfs::fs {

struct Removals {
  /// The removals below the path, also of names that are back: so the same command continues an interrupted restore.
  std::vector<std::int64_t> times_ns;
  std::set<DirectoryId> repositories;  // below the path, that have not been removed
  std::int64_t known_since_ns = 0;     // of all directories
  std::int64_t now_ns = 0;
  std::map<std::string, std::int64_t> local_folders;  // by path: when each was removed
  const settle::RestoreCall* call = nullptr;          // if it has `since_ns`, its removals count as the last one
};

/// `tree` has the live directories and all removed names. Leaves only the names of the last removal, and the
/// directories that lead to them. Adds a line for each local folder that went then or later. Returns
/// whether the history may lack some names.
bool keep_last_removal(const Removals& removals, WantedTree* tree);
/// Whether RestoreCall::until_ns and RestoreCall::host let a name come back that has gone with this record.
bool is_meant_end(const settle::RestoreCall& call, const PastVersion& named);
/// Whether a removed log was in use when its database was removed. `versions` is the database's row.
bool is_log_of(const Wanted& log, const Wanted& database, const PastFolder::Versions& versions);

}  // namespace kinfs::fs
