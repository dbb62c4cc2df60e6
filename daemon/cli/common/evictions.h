// The parts of `kinfs evict` that `kinfs join --evict` and the import need too.
#pragma once

#include "daemon/cli/common/session.h"

namespace kinfs::daemon {

/// Returns a warning if fewer than two near hosts keep a large file that this host evicts; else nothing.
std::string one_copy_warning(const Status& status);
/// Evicts the top of each volume on a host that has just joined, and says so. Does not wait for any file to go.
Result<void> evict_all_volumes(const std::string& socket);

}  // namespace kinfs::daemon
