// Keeps the patterns of an import from what other hosts make in the folders that the cluster shares.
#pragma once

#include "daemon/cli/files/ignored_files.h"

namespace kinfs::daemon {

/// Confines each pattern to this host that matches a shared folder of `mount`, unless the cluster's rules say the same
/// already. Changes nothing in the mount.
///
/// Returns the obstacles, as sentences with the way out. Below FormatLevel::kCopies each such line is one, and so is a
/// line of Syncthing that matches every name in a shared folder. A folder that cannot be read is one at each level,
/// unless it is closed to this user.
std::vector<std::string> confine_patterns(IgnoredFiles& ignored, const OpenPath& originals, const OpenPath& mount);

}  // namespace kinfs::daemon
