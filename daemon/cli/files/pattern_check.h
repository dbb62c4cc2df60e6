// Finds the patterns of an import that would reach into the folders that the cluster shares. It changes nothing.
#pragma once

#include "daemon/cli/files/ignored_files.h"

namespace kinfs::daemon {

/// Returns a sentence, with the way out, for each line of an ignore file that matches a shared folder of `mount`, and
/// for each line of Syncthing that matches every name in one. A line does not count where the cluster's rules say the
/// same already. A folder that cannot be read gets a sentence too, unless it is closed to this user.
std::vector<std::string> pattern_obstacles(const IgnoredFiles& ignored, const OpenPath& originals,
                                           const OpenPath& mount);

}  // namespace kinfs::daemon
