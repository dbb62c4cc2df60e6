// kinfs sync: waits until this host can go away: the others have all that was written here, and it has all of theirs.
#pragma once

#include <optional>
#include <string>

namespace kinfs::daemon {

struct SyncOptions {
  std::string socket;
  std::optional<std::string> path;  // in the mount whose host is meant
};
/// Prints what it waits for, and how many conflicts there are then. Returns kExitAttention if no other host can be
/// reached for five seconds.
int sync(const SyncOptions& options);

}  // namespace kinfs::daemon
