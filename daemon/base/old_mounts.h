// Keeps a daemon from raising the format of its data under a mount of an earlier release. The daemon could not serve
// that mount, and the earlier one could not be started again, so the mount's last writes would be lost.
#pragma once

#include <sys/types.h>

#include <set>

#include "daemon/base/config.h"
#include "storage/base/result.h"

namespace kinfs::daemon {

/// Returns the processes that serve a mount of this host, in any namespace, while its data has an earlier format. Where
/// /proc hides other users, as from the system service, it finds only root's mounts, by their notes in /run.
std::set<pid_t> old_mounts(const Config& config);
/// Fails with kRefused, and names the way out, if there is such a process. Changes nothing.
Result<void> check_no_old_mount(const Config& config);

}  // namespace kinfs::daemon
