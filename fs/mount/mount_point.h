// The folder below a mount. While nothing is mounted there, it must not look like a folder whose files were all
// removed: a program that mirrors it would pass these removals on, and a save would go nowhere. So each mount closes
// it.
//
// Root's mount point gets owner root and mode 700. That of another user gets mode 000. A small file, the record, keeps
// the earlier owner and mode. It lies beside the host's configuration, or beside the socket if the configuration has
// none of the usual places. Its first line is "UID GID MODE INODE HIDES", and the rest is the path.
// packaging/debian/postrm reads it too.
//
// All paths are absolute and without links. `socket` names the host. No call closes or opens a folder with a mount on
// it, or one that lies in kinfs.
//
// Threading: none.
#pragma once

#include <string>
#include <vector>

#include "storage/base/descriptor.h"
#include "storage/base/result.h"

namespace kinfs::fs {

/// Returns the paths in one folder that begin with `prefix`, sorted.
std::vector<std::string> paths_beginning(const std::string& prefix);

/// Whether `directory` has the owner and the mode of a mount point that this user has closed.
bool looks_closed(const std::string& directory);
/// Whether kinfs has closed `directory`. Files in it are then early files, and no reason to refuse a mount.
bool is_closed_mount_point(const std::string& socket, const std::string& directory);
/// Whether `directory`, which is not mounted, has early files: those that programs have put there meanwhile. False too
/// if it is closed to this user by somebody else.
bool has_early_files(const std::string& directory);
/// Returns the folders beside `directory` in which early files wait.
std::vector<std::string> early_folders(const std::string& directory);
/// Renames `directory` to a new one of these folders, whose path it returns. A program that has a file open, or works
/// in the directory, thus writes nothing where the mount would hide it. Fails with kRefused.
Result<std::string> set_early_files_aside(const std::string& directory);
/// Whether the mount at `directory` hides early files, because they could not be set aside.
bool hides_early_files(const std::string& socket, const std::string& directory);

/// Sets the early files of `directory` aside if it can, and closes it. Fails if the file system keeps no owner or mode,
/// or the record cannot be written; a mount can begin all the same.
Result<void> close_mount_point(const std::string& socket, const std::string& directory);
/// Gives `directory` its earlier owner and mode, unless somebody has changed or replaced it since. Without a
/// `directory`, does so for all mount points of the host.
Result<void> open_mount_points(const std::string& socket, const std::string& directory = "");

/// Lets fusermount3 mount at a user's closed `directory`, for as long as this object lives. It cannot be listed even
/// then.
class MountPermit {
 public:
  explicit MountPermit(const std::string& directory);
  MountPermit(const MountPermit&) = delete;
  MountPermit& operator=(const MountPermit&) = delete;
  ~MountPermit();

 private:
  Descriptor folder_;  // still leads to the folder when the mount covers it
};

}  // namespace kinfs::fs
