// kinfs conflicts: lists the names below a directory that have more than one version.
#pragma once

#include "daemon/cli/common/tree_walk.h"

namespace kinfs::daemon {

/// Asks the mount, or the daemon if there is none. Returns 1 when there is a conflict.
int conflicts(const WalkOptions& options);

}  // namespace kinfs::daemon
