// Keeps the patterns of an import from what other hosts make in the folders that the cluster shares.
#pragma once

#include "daemon/cli/local/ignored_files.h"

namespace kinfs::daemon {

/// Confines each pattern to this host that matches a shared folder of `mount`, unless the cluster's rules say the same
/// already. Changes nothing in the mount.
///
/// Returns the obstacles. A folder that cannot be read is one, unless it
/// is closed to this user.
std::vector<std::string> confine_patterns(IgnoredFiles& ignored, const OpenPath& mount);

}  // namespace kinfs::daemon
