// kinfs umount.
#pragma once

#include <functional>
#include <string>

namespace kinfs::daemon {

struct UmountOptions {
  std::string directory;
  bool keeps = false;  // the mount is expected again after a boot; see user_mounts.h
  /// If this is set, the mount is hidden even while it is in use, and this is called before the wait for its end.
  std::function<void()> while_hidden;
};

/// Unmounts. Returns when the mount's process has published everything and ended, or at once if it still serves a
/// bind mount.
int umount(const UmountOptions& options, const std::string& socket_option);

}  // namespace kinfs::daemon
