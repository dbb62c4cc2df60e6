// kinfs sync: waits until this host can go away: the others have all that was written here, and it has all of theirs.
#pragma once

#include <string>

namespace kinfs::daemon {

struct SyncOptions {
  std::string socket;
};
/// Prints what it waits for. Returns kExitAttention if no other host can be reached for five seconds.
int sync(const SyncOptions& options);

}  // namespace kinfs::daemon
