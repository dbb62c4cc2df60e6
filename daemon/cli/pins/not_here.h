// kinfs not-here: lists the large files that this host cannot read whole while it is cut off.
#pragma once

#include "daemon/cli/common/tree_walk.h"

namespace kinfs::daemon {

/// Fetches no contents. Returns 1 when there is such a file, or when this host is still being given its first data.
int not_here(const WalkOptions& options);

}  // namespace kinfs::daemon
