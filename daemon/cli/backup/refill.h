// kinfs backup --restore: fills an empty cluster from a backup, with its volumes and rules.
#pragma once

#include <string>

#include "daemon/base/status.h"
#include "daemon/cli/backup/backup.h"

namespace kinfs::daemon {

/// Takes the last good backup that has files. Refuses without a change if several hosts have one, or if a volume has
/// files already. The same call
/// continues after an interrupt or a failure. `socket` is an absolute path, and `repository` is as checked_repository()
/// returns it. Returns an exit code.
int refill(const BackupOptions& options, const std::string& socket, const Status& status,
           const std::string& repository);

}  // namespace kinfs::daemon
