// Reads the kernel's table of mounts and fstab, and sets the read-ahead of a mount.
//
// The tables are only parsed. No call looks at a path or a device that they name, so none can hang on a dead mount.
//
// Threading: none.
#pragma once

#include <sys/types.h>

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace kinfs::fs {

inline constexpr const char* kMountType = "fuse.kinfs";
inline constexpr const char* kFstab = "/etc/fstab";

/// A mount, or a line of fstab. Such a line has no device and no user.
struct Mounted {
  std::string type;    // ext4, fuse.kinfs, autofs, …
  std::string device;  // MAJOR:MINOR; bind mounts share it, and no other file system has it while this one exists
  std::string directory;
  uid_t user = 0;  // of a FUSE mount: the user who mounted it
  std::string source;  // of a kinfs mount: the name of its volume
  std::string options;

  /// Returns the value of the last option with this name; empty if it has none, and nullopt if there is no such option.
  std::optional<std::string> option(std::string_view name) const;
};
inline bool is_kinfs(const Mounted& mount) { return mount.type == kMountType; }

/// Parses one line of mountinfo or fstab. Returns nullopt for a comment, and for an empty or malformed line.
std::optional<Mounted> mount_in_line(std::string line);
/// Returns what mount_in_line() finds in such a file, in its order; nothing if the file cannot be read.
std::vector<Mounted> mounts_in(const std::string& file);
/// Returns all mounts in the namespace of `process`, a pid. A mount comes after those that it covers.
std::vector<Mounted> mount_table(const std::string& process = "self");

/// Returns the topmost mount at `directory`, an absolute path without links; nullopt if the directory is no mount
/// point. `process` is the pid whose mount namespace counts, by default the caller's.
std::optional<Mounted> mounted_at(const std::string& directory, const std::string& process = "self");

/// Sets how much the kernel reads ahead in the FUSE file system mounted at `directory`. Call it before that file
/// system answers INIT: the kernel takes the lesser of this value and the one in the answer. Needs root. Returns
/// false if nothing has changed.
bool enlarge_read_ahead(const std::string& directory, std::size_t bytes);

}  // namespace kinfs::fs
