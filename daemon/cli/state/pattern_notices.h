// The words of `kinfs status` for patterns that reach too far, with commands that can be pasted.
#pragma once

#include "daemon/base/status.h"

namespace kinfs::daemon {

/// Adds to the notices for each of Status::patterns. Names paths by the mounts of the daemon at `socket`.
void add_pattern_notices(Status& status, const std::string& socket);

}  // namespace kinfs::daemon
