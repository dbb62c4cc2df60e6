// Keeps a mount when the process that serves it dies.
//
// mount.kinfs is two processes: a guardian, and its child, which serves. The guardian also has the descriptor of the
// FUSE connection. So the kernel keeps the mount when the child dies, and lets programs wait. The guardian then starts
// another child, which continues the connection (FuseServer::resume).
//
// Calls that were under way in the dead process fail with ECONNABORTED, and what was open in it with EIO. What was
// written and not published is lost, as with any process that dies.
//
// Threading: the guardian has one thread, so that it may fork.
#pragma once

#include <functional>
#include <string>

namespace kinfs::fs {

/// The exit code of a process that could not continue a mount now, as when no daemon runs.
inline constexpr int kTryAgain = 75;

/// The guardian gives this to each process that serves.
struct Shift {
  int guardian = -1;     // a socket, for hand_over()
  int directories = -1;  // a memfd, for DirectoryLog
  int connection = -1;   // the FUSE connection to continue; -1: there is no mount yet
  std::string device;    // of that mount, as MAJOR:MINOR
  std::string died;      // what became of the process before; empty for the first one
};

/// Whether the directory of a FUSE connection is still mounted.
bool is_connected(int connection);
/// Gives the guardian the connection and the device of a new mount. Returns false if the guardian is gone.
bool hand_over(const Shift& shift, int connection, const std::string& device);

/// The guardian calls these in its own process.
struct GuardianCalls {
  std::function<void(const std::string& device)> mounted;  // there is a mount now
  std::function<void()> unmount;                           // it ends, and no process serves the mount any more
};

/// Runs `serve` in a child, and again whenever the child dies of a signal while the directory is mounted. Returns the
/// exit code of the last child, or 128 plus the number of the signal that ended it. Passes SIGTERM, SIGINT and SIGUSR1
/// on, and starts no child after the first two.
int guard(const std::function<int(const Shift&)>& serve, const GuardianCalls& calls);

}  // namespace kinfs::fs
