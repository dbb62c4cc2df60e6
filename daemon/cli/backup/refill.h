// kinfs backup --restore: fills an empty cluster from a backup, with its volumes and rules.
#pragma once

#include <optional>
#include <string>

#include "daemon/base/status.h"
#include "daemon/cli/backup/backup.h"
#include "daemon/cli/backup/backup_files.h"

namespace kinfs::daemon {

/// Opens a repository for a restore. If no file has its password, takes `typed`, or else asks the user and sets it.
/// That password is stored once it has opened the repository, so that the next backup has it too. Fails as
/// Restic::open().
Result<Restic> open_for_restore(const BackupOptions& options, const BackupFiles& files, const std::string& repository,
                                std::optional<std::string>& typed);
/// Returns the path of kContentsFile in a backup; nullopt if it has none.
std::optional<std::string> contents_path_in(const Restic::Listed& backup);

/// Takes the last good backup that has files. Refuses without a change if several hosts have one, or if a volume has
/// files already. The same call
/// continues after an interrupt or a failure. `socket` is an absolute path, and `repository` is as checked_repository()
/// returns it. Returns an exit code.
int refill(const BackupOptions& options, const std::string& socket, const Status& status,
           const std::string& repository);

}  // namespace kinfs::daemon
