// kinfs status and kinfs ring: print the daemon's view of the cluster, as tables or as JSON.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "daemon/cli/common/session.h"

namespace kinfs::daemon {

struct StatusOptions {
  std::string socket;
  bool json = false;
  bool verbose = false;
  bool watch = false;  // see status_watch.h
  bool covers_shares = false;  // see means_all_instances()
  bool dismisses_alarms = false;
  bool dismisses_forks = false;
  bool dismisses_clones = false;
};

/// Adds what the commands for files know to a status that has its mounts. `socket` is that of the session's daemon.
using StatusOfFiles = std::function<void(Status& status, Session& session, const std::string& socket)>;

/// Returns 1 when something needs attention: a host is down, hints are kept, a disk is nearly full, or writes
/// failed.
int status(const StatusOptions& options, const StatusOfFiles& add_files);

struct RingOptions {
  std::string socket;
  std::optional<std::string> key;
  std::string volume = "kv";
  bool json = false;
};

int ring(const RingOptions& options);

}  // namespace kinfs::daemon
