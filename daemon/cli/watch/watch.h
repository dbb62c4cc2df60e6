// kinfs watch: tells of changes in a mount as they come, those of this host and of all others.
#pragma once

#include <optional>
#include <string>

namespace kinfs::daemon {

struct WatchOptions {
  std::optional<std::string> path;     // without it: the mount around the working directory, or the only one
  std::optional<std::string> command;  // for sh -c
  bool conflicts = false;
  bool json = false;
};

/// Needs only the mount, and sees what its user may read. Returns 0 after SIGINT or SIGTERM, and when nobody reads the
/// output any more; 1 when the folder is gone; 3 when it is unmounted.
int watch(const WatchOptions& options);

}  // namespace kinfs::daemon
