// A .stignore says what its device does not want. So an import on a roaming host offers to evict the shared folders
// that the file names.
#pragma once

#include "daemon/cli/local/ignored_files.h"

namespace kinfs::daemon {

using IgnoreFiles = decltype(IgnoredFiles::files);

/// Call it when the host has the cluster's names. Unless it `asks`, it only prints the commands: evicting leaves fewer
/// copies, to which no script of an earlier release has agreed. Fails if a folder that the user chose is not evicted.
Result<void> offer_evictions(const IgnoreFiles& files, const OpenPath& mount, const std::string& place, bool asks);

}  // namespace kinfs::daemon
