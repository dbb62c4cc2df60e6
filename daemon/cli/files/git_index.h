// Reads which files git tracks: an adapter for libgit2. It runs no program, and reads no configuration.
#pragma once

#include <set>
#include <string>

#include "storage/base/result.h"

namespace kinfs::daemon {

/// Returns the tracked paths, relative to `folder`; none unless that is the top of a working tree. Fails with kFormat
/// if the index cannot be read.
Result<std::set<std::string>> tracked_by_git(const std::string& folder);

}  // namespace kinfs::daemon
