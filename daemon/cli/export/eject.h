// kinfs eject: replaces a mount by plain files.
//
// Invariants:
//  - The mount is only read, so the cluster keeps all files.
//  - The copies grow in a private folder beside their place, and get that place by one rename, once they are on disk.
//    The same command continues with that folder.
//  - The last comparison begins when no program of this host can reach the mount, so the copies have all their changes.
//  - The plain files get their place only when no boot will mount over them.
#pragma once

#include <functional>
#include <string>

#include "storage/base/result.h"

namespace kinfs::daemon {

struct EjectOptions {
  std::string directory;
  std::string to;      // empty: the directory itself
  bool force = false;  // go on without the files that cannot be copied
  bool suid = false;   // copy devices and privileged programs too
  // The two calls of setup/mount_end.h.
  Result<void> (*check_mount)(const std::string& directory) = nullptr;
  Result<int> (*end_mount)(const std::string& directory, const std::function<Result<void>()>& last_use) = nullptr;
};

/// Returns an exit code: kExitAttention if a file may be missing.
int eject(EjectOptions options);

}  // namespace kinfs::daemon
