// Reads which files git tracks, and which further files tell it what to ignore. It runs no program: root may be reading
// the repository of a user, whose configuration can name any command.
//
// The calls take the top of a working tree, which may be a submodule or a further working tree of its repository.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "storage/base/result.h"

namespace kinfs::daemon {

/// Returns the tracked paths, relative to `folder`; none unless that is the top of a working tree. A submodule is one
/// path, and so is a folder that a sparse index leaves out. Fails with kFormat if the index cannot be read.
Result<std::set<std::string>> tracked_by_git(const std::string& folder);

struct GitExcludes {
  std::vector<std::string> files;     // core.excludesFile and info/exclude, as far as they exist; the later one wins
  bool folds_case = false;            // core.ignoreCase
  std::vector<std::string> troubles;  // the configurations that cannot be read, each with the reason
};
/// Reads the configuration that the owner of `folder` has for that repository.
GitExcludes excludes_of_git(const std::string& folder);

/// Returns the path of info/exclude, which may be missing.
std::string exclude_file_of_git(const std::string& folder);

/// Whether these calls may read the file at `path` in a tree.
bool is_read_from_git(const std::string& path);

}  // namespace kinfs::daemon
