// kinfs conflicts: lists the names below a directory that have more than one version.
#pragma once

#include "daemon/cli/common/tree_walk.h"

namespace kinfs::daemon {

/// Reads the rows from the ring, not through a mount. Returns 1 when there is a conflict.
int conflicts(const WalkOptions& options);

}  // namespace kinfs::daemon
