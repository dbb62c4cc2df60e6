// kinfs leave: removes this host from the cluster. remove_host.h removes another one.
#pragma once

#include <string>

#include "storage/base/result.h"

namespace kinfs::daemon {

struct LeaveOptions {
  std::string socket;
  bool drops_history = false;  // this host leaves even if no other one takes all of its history
};
/// Prints the progress, and returns when all data is handed over. After an interrupt the cluster finishes by
/// itself.
int leave(const LeaveOptions& options);

}  // namespace kinfs::daemon
