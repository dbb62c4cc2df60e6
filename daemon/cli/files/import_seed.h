// Gives a roaming host the blocks of the cluster's files from an import's originals (daemon/host/seeding.h). That only
// saves traffic: the import compares the bytes afterwards, wherever they come from.
#pragma once

#include <functional>

#include "daemon/cli/files/open_path.h"

namespace kinfs::daemon {

/// Waits until this host has the cluster's names. Then stores each block that the file at the same path below
/// `originals` has at the same place. These files count as in use. On a roaming host, calls `choose` before the other
/// large files begin to come. Prints its progress; returns an exit code.
int seed_from(const OpenPath& originals, const std::string& mount, const std::function<Result<void>()>& choose);

}  // namespace kinfs::daemon
