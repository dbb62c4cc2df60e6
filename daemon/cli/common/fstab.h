// The lines of /etc/fstab that mount kinfs.
#pragma once

#include <map>
#include <string>

#include "fs/mount/mount_table.h"
#include "storage/base/result.h"

namespace kinfs::daemon {

using fs::kFstab;

struct FstabMount {
  std::string volume;
  bool is_wanted = false;  // it is to be mounted unasked
};

/// Returns the lines that use `socket`, an absolute path, by directory.
std::map<std::string, FstabMount> fstab_directories(const std::string& socket);
/// Whether a line of any cluster names `directory`.
bool is_in_fstab(const std::string& directory);
/// Whether that is so, or a line mounts the volume elsewhere unasked. kinfs then leaves the mount to fstab.
bool fstab_decides(const std::string& socket, const std::string& volume, const std::string& directory);
/// Turns the lines for `directory` into comments. After a crash the file has its old text or the new one.
Result<void> comment_out_in_fstab(const std::string& directory);

}  // namespace kinfs::daemon
