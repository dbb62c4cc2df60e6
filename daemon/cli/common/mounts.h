// The kinfs mounts of this machine. A mount that does not answer never blocks the command line.
#pragma once

#include <cstdint>
#include <filesystem>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "daemon/cli/common/process.h"
#include "fs/mount/mount_table.h"
#include "storage/base/result.h"

namespace kinfs::daemon {

/// An import keeps the original files beside the mount, under its name with this suffix, until it is done.
inline constexpr const char* kImportSuffix = ".kinfs-import";
/// The record of its progress lies there too.
inline constexpr const char* kImportRecordSuffix = ".kinfs-import.log";

/// Returns the innermost kinfs mount that may contain `path`. Compares names only, and does not touch the mount.
std::optional<fs::Mounted> mount_above(const std::string& path);
/// Whether the topmost mount exactly at `directory` is one of kinfs.
bool has_kinfs_at(const std::string& directory);
/// A process mount.kinfs, from /proc.
struct MountProcess {
  ProcessId process;
  std::vector<std::string> arguments;          // the program first
  std::map<std::string, std::string> options;  // given by -o
  bool names(const std::string& directory) const;
};
/// Returns all that this process can see, in any mount namespace.
std::vector<MountProcess> mount_processes();
/// Returns the processes of mounts at `directory` in this mount namespace, the oldest first: the guardian of a mount
/// comes before the process that serves it (fs/mount/guardian.h).
std::vector<MountProcess> mount_processes_of(const std::string& directory);
/// Returns the processes of exactly this mount, which may be a bind mount, in the same order. Without a note of the
/// mount (fs/mount/mount_note.h), returns those of its directory.
std::vector<MountProcess> mount_processes_of(const kinfs::fs::Mounted& mount);
/// Returns the process that serves `directory` in this mount namespace; nullopt when there is none, or it is hidden
/// from this process.
std::optional<MountProcess> mount_process_of(const std::string& directory);
/// Returns the socket of the daemon that serves the mount at `directory`, unless `option` (--socket) names one.
std::string socket_of_mount(const std::string& directory, const std::string& option);
/// Returns the process whose number is in `pid_file`, if it is still a mount.kinfs; else one with the number 0.
ProcessId mount_process_in(const std::string& pid_file);
/// Returns the directories at which kinfs is mounted here through the daemon at `socket`. Leaves out mounts whose
/// process has died or is hidden from this one.
std::vector<std::string> mounted_through(const std::string& socket);

/// A mount as one process sees it.
struct MountPlace {
  std::string process;  // a pid, or "self"
  std::string directory;
};
/// Returns where the file system with this device is mounted, in all mount namespaces that have a process which this
/// one can see. Those of this namespace come first.
std::vector<MountPlace> places_of_device(const std::string& device);

/// Whether a process has something open on the file system with this device, or works there. `process` is a folder of
/// /proc. Of this process, only the descriptors that it has inherited count.
bool uses_device(const std::filesystem::path& process, const std::string& device);

/// Unmounts `directory`. Fails with kBusy when it is in use, unless `detach` hides it at once. Uses fusermount3 when
/// this user may not unmount.
Result<void> unmount(const std::string& directory, bool detach);
/// Whether a mount answers stat and a listing within `timeout_ms`. A process of its own asks.
bool mount_answers(const std::string& directory, std::int64_t timeout_ms);

}  // namespace kinfs::daemon
