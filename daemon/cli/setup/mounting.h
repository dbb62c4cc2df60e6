// Starts a mount, for kinfs mount, kinfs init and kinfs join.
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

}  // namespace kinfs::daemon
