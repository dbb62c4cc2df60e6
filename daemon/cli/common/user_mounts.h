// The mounts that a host without root should have, as /etc/fstab has them for a host with root.
//
// With systemd, the user's units name them. Without it, a symbolic link for each volume remembers where it was first
// mounted, and counts while that directory exists.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "storage/base/result.h"

namespace kinfs::daemon {

std::string user_unit_path(const std::string& name);
/// Returns the name of the unit that mounts `volume`.
std::string mount_unit_of(const std::string& volume);
/// Returns the volumes for which kinfs has written such a unit.
std::vector<std::string> volumes_with_units();

struct UserMount {
  std::string volume;
  std::string unit;  // empty without systemd
};
/// Returns the mounts by directory; none unless `socket` is that of this user's own host. Touches no mount.
std::map<std::string, UserMount> user_mounts(const std::string& socket);
/// Makes the link for `volume`, unless the volume or the directory is among these mounts.
Result<void> remember_user_mount(const std::string& socket, const std::string& volume, const std::string& directory);
/// Removes all links.
void forget_user_mounts();

/// Whether `directory`, which is not mounted, has early files: those that programs have put there meanwhile.
bool has_early_files(const std::string& directory);
/// Returns the folders beside `directory` in which early files wait.
std::vector<std::string> early_folders(const std::string& directory);
/// Renames `directory` to a new one of these folders, whose path it returns. A program that has a file open, or works
/// in the directory, thus writes nothing where the mount would hide it. Fails with kRefused.
Result<std::string> set_early_files_aside(const std::string& directory);

}  // namespace kinfs::daemon
