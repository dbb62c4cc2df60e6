// kinfs copies: says how many copies the files have, and names those at risk.
#pragma once

#include <string>
#include <vector>

#include "daemon/cli/common/tree_walk.h"

namespace kinfs::daemon {

struct CopiesOptions {
  std::vector<std::string> without;  // names of hosts
  bool all = false;                  // names each file
};

/// Returns the exit code.
int copies(const WalkOptions& walk, const CopiesOptions& options);

}  // namespace kinfs::daemon
