// The mounts that a host should have, apart from those in /etc/fstab.
//
// With systemd, the units of the user or of the system name them. Except beside a user's units, a symbolic link for
// each volume remembers where it was first mounted, and counts while that directory exists. A file beside the link has
// the options of the last mount there, and names the start of the daemon that served it.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "fs/mount/mount_point.h"
#include "fs/mount/people.h"
#include "storage/base/result.h"

namespace kinfs::daemon {

std::string user_unit_path(const std::string& name);
std::string unit_path(const std::string& name, bool is_of_user);
/// Returns the name of the unit that mounts `volume`.
std::string mount_unit_of(const std::string& volume);
/// Returns the volumes for which kinfs has written such a unit.
std::vector<std::string> volumes_with_units(bool is_of_user);

struct UserMount {
  std::string volume;
  std::string unit;  // empty without systemd
  /// Whether it is of this user's own host. Such a mount is always wanted, and takes early files in. Any other is
  /// wanted from a start of the daemon until it has been mounted, so that umount(8) raises no alarm, but a boot does.
  bool is_own = true;
  bool is_wanted = true;
  std::string options;  // for -o

  /// Whether it is still expected after `kinfs umount`.
  bool is_fixed() const { return is_own || !unit.empty(); }
};
/// Returns the mounts of the daemon at `socket`, by directory. Touches no mount.
std::map<std::string, UserMount> user_mounts(const std::string& socket);
/// Notes a mount that has just begun, if this user may write links. It replaces the link of another directory or volume
/// only if it `is_lasting`, and never one that UserMount::is_fixed().
Result<void> remember_user_mount(const std::string& socket, const std::string& volume, const std::string& directory,
                                 const std::string& options, bool is_lasting);
/// Removes the link to `directory`, unless UserMount::is_fixed(). Returns whether it has done so.
bool forget_user_mount(const std::string& socket, const std::string& directory);
/// Removes all links, or all that lead to `directory`.
void forget_user_mounts(const std::string& socket, const std::string& directory = "");

/// Keeps the maps among these options for all later mounts (fs/mount/kept_ids.h). Fails with advice.
Result<void> keep_id_maps(const std::string& socket, const std::string& volume,
                          const std::vector<std::string>& options);
void forget_id_maps(const std::string& socket);
/// Lets all mounts of the host go by names, also those that run; with nullopt, by numbers. Fails with kIo.
Result<void> keep_people(const std::string& socket, const std::optional<fs::People>& people);
/// Returns the options for user numbers with which a mount of this host runs; none if nothing is mounted.
std::vector<std::string> options_of_home(const std::string& socket);

using kinfs::fs::early_folders;
using kinfs::fs::has_early_files;
using kinfs::fs::set_early_files_aside;

}  // namespace kinfs::daemon
