// Reads the commits of a git repository, loose or packed; see gitformat-pack(5). libgit2 reads packs only from files,
// and a daemon may have no mount.
//
// Threading: the thread of the node.
#pragma once

#include <string>
#include <vector>

#include "daemon/host/tree/git_folder.h"

namespace kinfs::daemon {

/// Hashes are in hex.
struct GitCommit {
  std::string tree;
  std::vector<std::string> parents;
};

/// Fails with kNotFound if the commit is missing, damaged or very large, and as reads of blocks do.
Task<Result<GitCommit>> read_commit(GitFolder& repository, std::string hash);
/// Whether `hash` is `tip`, or one of its nearest few hundred ancestors. Fails as reads of blocks do.
Task<Result<bool>> is_merged_into(GitFolder& repository, std::string hash, std::string tip);

}  // namespace kinfs::daemon
