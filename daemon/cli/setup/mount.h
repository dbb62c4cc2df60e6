// kinfs mount and kinfs umount.
#pragma once

#include <string>
#include <vector>

namespace kinfs::daemon {

struct MountOptions {
  std::string socket;
  std::string volume;
  std::string directory;
  std::vector<std::string> options;  // passed to mount.kinfs with -o
};

/// Asks the daemon about this host and runs mount.kinfs accordingly. Returns its exit code.
int mount(const MountOptions& options);

struct UmountOptions {
  std::string directory;
};

/// Unmounts. Returns when the mount's process has published everything and ended, or at once if it still serves a
/// bind mount.
int umount(const UmountOptions& options);

}  // namespace kinfs::daemon
