// Takes a mount off this host for good, for kinfs eject. The daemon and its other mounts go on.
#pragma once

#include <functional>
#include <string>

#include "storage/base/result.h"

namespace kinfs::daemon {

/// Fails unless this user can unmount the kinfs mount at `directory` now: with kBusy while other programs use it.
Result<void> check_can_unmount(const std::string& directory);
/// Also fails unless this user can keep it from coming back.
Result<void> check_mount_can_end(const std::string& directory);

/// Hides the mount, and calls `last_use` once no other program has it. That function can still read through descriptors
/// from before, and must close them. If it succeeds, no boot or login brings the mount back. Waits for the last
/// changes, and returns an exit code: kExitAttention if a container keeps the mount, or fstab keeps its line.
Result<int> end_mount(const std::string& directory, const std::function<Result<void>()>& last_use);

}  // namespace kinfs::daemon
