// Finds out what a host loses when the other hosts fill its new disk.
#pragma once

#include "daemon/cli/setup/launcher.h"

namespace kinfs::daemon {

/// Counts the last copies on the disk of a running daemon, and hands its history over. Fails with kRefused if anything
/// may be lost; with `force` it names that instead. Returns whether it has counted. Needs a GivingUp.
Result<bool> release_old_disk(const Config& config, bool force);
/// Starts the daemon on the old disk, and lets it meet the other hosts. Says so if that fails.
void start_on_old_disk(const Launcher& launcher, const Config& config);
/// Names the files that have gone with a disk that could not be counted. The daemon must run on the new one.
void name_lost_with_disk(const Config& config);

}  // namespace kinfs::daemon
