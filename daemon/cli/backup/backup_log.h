// Reads and writes the cluster's records of backups (daemon/base/backup_record.h). Calls fail as those of Session do.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "daemon/base/backup_record.h"

namespace kinfs::daemon {

/// Returns the records of one host; those of all if `host` is empty.
Result<std::vector<BackupRecord>> read_backup_records(const std::string& socket, const std::string& host);
/// Returns once the record is on disk.
Result<void> write_backup_record(const std::string& socket, const BackupRecord& record);
/// Ends the daily backup in each of `records` that has one. Returns their number.
Result<int> end_daily_records(const std::string& socket, std::vector<BackupRecord> records);

/// Returns the public key of the host of `status`, in hexadecimal.
std::string own_key_in(const Status& status);

/// Call it before this host begins a daily backup to `repository`. Ends one daily backup of each host that is no member
/// by `status`: that to the same repository, or else any one. The status goes on asking for the others.
Result<void> take_over_daily_backups(const std::string& socket, const Status& status, const std::string& repository);

}  // namespace kinfs::daemon
