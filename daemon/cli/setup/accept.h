// kinfs accept: lets changes of a stolen host, which stay on this one, go to the others (daemon/host/tree/withheld.h).
#pragma once

#include "daemon/cli/common/tree_walk.h"

namespace kinfs::daemon {

struct AcceptOptions {
  bool recursive = false;
  bool all = false;  // instead of a path
  bool dry_run = false;
};
/// Prints the paths that it accepts. Returns kExitAttention if there are none, or if one was refused.
int accept_changes(const WalkOptions& where, const AcceptOptions& options);

}  // namespace kinfs::daemon
