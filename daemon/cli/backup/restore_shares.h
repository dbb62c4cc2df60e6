// kinfs backup --restore: finds the repository of each share in the place of a machine's backup (all_shares.h), makes
// the shares that this machine lacks, and fills each one (refill.h).
#pragma once

#include <string>

#include "daemon/cli/backup/backup.h"

namespace kinfs::daemon {

/// `options.repository` is that place. Restores only one share if the user has named it, its socket, its own repository
/// or one of its backups. A share that fails does not stop the others. Returns the worst exit code.
int restore_shares(const BackupOptions& options, const std::string& socket_option);

}  // namespace kinfs::daemon
