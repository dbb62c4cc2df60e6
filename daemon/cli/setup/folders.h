// Paths and folders, for the commands that set a host up.
#pragma once

#include <sys/types.h>

#include <string>
#include <vector>

#include "storage/base/result.h"

namespace kinfs::daemon {

std::string folder_above(const std::string& path);
/// Whether `path` is `folder` or lies below it, once links are followed.
bool lies_in(const std::string& path, const std::string& folder);
/// Whether ProtectHome= of systemd hides the path.
bool lies_in_a_home(const std::string& path);
/// Makes a folder, and those above it that are missing. Fails with kRefused.
Result<void> make_folders(const std::string& path, mode_t mode);
/// Returns the names in a data directory, without lost+found; none if it is absent. FORMAT comes last, so that a copy
/// in this order is no data directory until it is whole.
Result<std::vector<std::string>> data_entries(const std::string& path);
/// Renames, and returns when that is on disk. Fails with kRefused, also if `to` exists.
Result<void> rename_synced(const std::string& from, const std::string& to);
/// Fails with kNoSpace unless the disk of `to`, which may be absent, has room for a copy of the folder `from`.
Result<void> check_room_for_copy(const std::string& from, const std::string& to);

}  // namespace kinfs::daemon
