// kinfsd --salvage: gives up the unreadable part of a damaged database, at the operator's request and whether or not
// other hosts have copies; see rebuild.h.
#pragma once

#include "daemon/base/config.h"

namespace kinfs::daemon {

/// Takes the shared database and that of local folders, as far as they are damaged, and prints what it does. Fails with
/// kRefused if neither is, or a daemon uses them.
Result<void> salvage(const Config& config);

}  // namespace kinfs::daemon
