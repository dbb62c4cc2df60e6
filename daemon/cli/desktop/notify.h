// kinfs notify: tells the user's desktop of new trouble (troubles.h), once for each. See kinfs-web(1).
#pragma once

namespace kinfs::daemon {

struct NotifyOptions {
  int every_s = 60;  // from one look to the next
};

/// Runs until the desktop session ends, and returns the exit code.
int notify_desktop(const NotifyOptions& options);

}  // namespace kinfs::daemon
