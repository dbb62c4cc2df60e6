// Lets `kinfs backup` cover all shares of a machine. Each has a repository of its own, so that one can be handed on or
// deleted: the default share has the one that the user names, and any other one the folder share-NAME inside of that.
#pragma once

#include "daemon/cli/backup/backup.h"

namespace kinfs::daemon {

inline constexpr const char* kShareFolderPrefix = "share-";
/// Returns the repository of `share` in the folder `place`.
std::string repository_below(std::string place, const std::string& share);

/// Runs backup() in each share, and returns the worst exit code.
int backup_all_shares(const BackupOptions& options);
/// Gives the new share of this process the daily backups that another share has. Returns the exit code.
int extend_daily_backup();

}  // namespace kinfs::daemon
