// kinfs upgrade: switches a running host to the programs that are installed.
#pragma once

#include <string>

namespace kinfs::daemon {

struct UpgradeOptions {
  std::string config;
  /// Changes nothing, and exits with 0 only if a restart would cut a mount of an earlier format off. For postinst.
  bool only_asks = false;
};

/// Unmounts the directories that other programs than the installed ones serve, restarts such a daemon, and mounts them
/// again. Refuses without a change while one of them is in use. The same call continues after an interrupt or a
/// failure. Returns an exit code.
int upgrade(const UpgradeOptions& options, const std::string& socket);

}  // namespace kinfs::daemon
