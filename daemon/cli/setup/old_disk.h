// Finds out what a host loses when the other hosts fill its new disk.
#pragma once

#include "daemon/cli/common/session.h"
#include "daemon/cli/setup/launcher.h"

namespace kinfs::daemon {

/// While it lives, the daemon takes no writes that would go with its disk (kSealCommand).
class DiskSeal {
 public:
  /// Also gives the last writes a moment to reach the other hosts.
  explicit DiskSeal(const Config& config);
  /// Fails with kRefused if the seal has not held all the time, as after a restart; with `force` it says so instead.
  Result<void> check(bool force);

 private:
  Result<Session> session_;
  Result<Json> sealed_;
};

/// Counts the last copies on the disk of a running daemon, and hands its history over. Fails with kRefused if anything
/// may be lost; with `force` it names that instead. Returns whether it has counted. Needs a GivingUp and a
/// DiskSeal.
Result<bool> release_old_disk(const Config& config, bool force);
/// Starts the daemon on the old disk, and lets it meet the other hosts. Says so if that fails.
void start_on_old_disk(const Launcher& launcher, const Config& config);
/// Names the files that have gone with a disk that could not be counted. The daemon must run on the new one.
void name_lost_with_disk(const Config& config);
/// Lets the only near host, if it or its disk is new, adopt the histories of the roaming hosts: these evict old
/// versions, and nobody keeps their blocks while they are away. Fails if none answers, or if one stops.
Result<void> take_history_back(const Config& config);

}  // namespace kinfs::daemon
