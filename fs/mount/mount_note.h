// A file in which a mount says which daemon it uses and which processes serve it.
//
// The kernel's table of mounts has neither fact, and the processes take them along when they are killed. `kinfs status`
// needs the first, and `kinfs umount` the second. The file is named by the mount's device, which all its bind mounts
// share. A note without a mount means nothing, and the next mount with that device replaces it.
//
// Threading: none.
#pragma once

#include <sys/types.h>

#include <optional>
#include <string>

#include "fs/mount/mount_table.h"
#include "storage/base/result.h"

namespace kinfs::fs {

struct MountNote {
  pid_t guardian = 0;
  pid_t server = 0;
  std::string socket;  // an absolute path
};

/// Writes the note of a mount of this user. Fails with kIo, as for a user without a directory in /run/user.
Result<void> write_mount_note(const std::string& device, const MountNote& note);
/// Returns nullopt if the mount has no note that this user may read.
std::optional<MountNote> read_mount_note(const Mounted& mount);
/// Removes the note that names this process as the guardian, unless the device is still mounted somewhere.
void remove_mount_note(const std::string& device);

}  // namespace kinfs::fs
