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
};

/// Returns a size as people read it, such as "1.5 MiB".
std::string bytes_words(std::uint64_t n);

/// Returns what keeps a task of the status from ending, and the host that reported it. Empty when nothing is known.
std::string obstacle_of(const Json& task);

/// Asks for the status repeatedly, and prints what `left` returns for it whenever that changes. Ends when `left`
/// returns an empty text, and returns the last status.
Result<Json> follow_status(const std::string& socket, const std::function<std::string(const Json&, Session&)>& left);

/// Returns 1 when something needs attention: a host is down, hints are kept, a disk is nearly full, or writes
/// failed.
int status(const StatusOptions& options);

struct RingOptions {
  std::string socket;
  std::optional<std::string> key;
  std::string volume = "kv";
  bool json = false;
};

int ring(const RingOptions& options);

}  // namespace kinfs::daemon
