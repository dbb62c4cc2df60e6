// kinfs umount.
#pragma once

#include <string>

namespace kinfs::daemon {

struct UmountOptions {
  std::string directory;
};

/// Unmounts. Returns when the mount's process has published everything and ended, or at once if it still serves a
/// bind mount.
int umount(const UmountOptions& options);

}  // namespace kinfs::daemon
