// Keeps a mount up at a shutdown until the other programs have ended, since many save only when they are told to end.
//
// systemd stops units side by side unless they are ordered. An order would hold at a boot too, where each login would
// then wait for a mount that may never come, and it would cover only the units that it names. So the mount asks systemd
// which units it is stopping. Once there are none, the remaining ones wait for the mount, as kinfsd does.
//
// Threading: none.
#pragma once

#include <chrono>
#include <string_view>

namespace kinfs::fs {

/// Whether the output of `systemctl list-jobs` shows a shutdown, or the last logout of a user, in which programs are
/// still ending. Mounts of kinfs do not count: they would wait for each other.
bool programs_are_ending(std::string_view jobs);

/// Make it when this process is told to end a mount.
class ShutdownWait {
 public:
  ShutdownWait();
  /// Whether the mount may end now. That is so at once unless systemd shuts down, and this process belongs to the unit
  /// of a mount. It is so in any case before systemd would kill the mount. Call it a few times a second.
  bool is_over();

 private:
  const std::chrono::steady_clock::time_point until_;
  int quiet_looks_ = 0;
};

}  // namespace kinfs::fs
