// Lets `kinfs backup` cover all shares of a machine. Each has a repository of its own, so that one can be handed on or
// deleted: the default share has the one that the user names, and any other one the folder share-NAME inside of that.
#pragma once

#include "daemon/cli/backup/backup.h"

namespace kinfs::daemon {

/// Runs backup() in each share, and returns the worst exit code.
int backup_all_shares(const BackupOptions& options);
/// Gives the new share of this process a daily backup, if another share has one. Returns the exit code.
int extend_daily_backup();

}  // namespace kinfs::daemon
