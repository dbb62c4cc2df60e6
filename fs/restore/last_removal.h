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
};

/// `tree` has the live directories and all removed names. Leaves only the names of the last removal, and the
/// directories that lead to them. Adds a line for each local folder that went then or later. Returns
/// whether the history may lack some names.
bool keep_last_removal(const Removals& removals, WantedTree* tree);
/// Whether a removed log was in use when its database was removed. `versions` is the database's row.
bool is_log_of(const Wanted& log, const Wanted& database, const PastFolder::Versions& versions);

}  // namespace kinfs::fs
