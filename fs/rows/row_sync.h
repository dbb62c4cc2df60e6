// fsync of a directory: puts again what this mount has put there without fsync.
//
// Threading: inside the strand.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "fs/rows/row_client.h"

namespace kinfs::fs {

class RowSync {
 public:
  explicit RowSync(RowClient& rows) : rows_(rows) {}

  /// All that this mount has put into the directory without fsync is on disk at W when this returns.
  Task<Result<Unit>> sync(DirectoryId id);
  /// Does the same for the new directories that lead to `id`, and for `id` if it is new. Else a power cut could leave a
  /// synced file that no path reaches.
  Task<Result<Unit>> sync_way(DirectoryId id);
  /// Calls sync_way() for the directory of each name of the file at row `at`.
  Task<Result<Unit>> sync_ways_to(RowId at);

 private:
  Task<Result<Unit>> put_again(DirectoryId id, const std::vector<RowChange>& rows);
  Task<Result<Unit>> sync_rows(DirectoryId id, std::set<std::string> names);
  Task<Result<Unit>> sync_all(DirectoryId id);

  RowClient& rows_;
};

}  // namespace kinfs::fs
