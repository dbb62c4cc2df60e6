// kinfs leave: removes this host, or a lost or stolen one, from the cluster.
#pragma once

#include <string>

#include "storage/base/result.h"

namespace kinfs::daemon {

struct LeaveOptions {
  std::string socket;
  std::string lost;    // the lost host to remove; empty: this host leaves
  bool force = false;  // removes a lost host even when no majority of the hosts can be reached
  std::string stolen;  // the host to shut out instead; see stolen.h
  bool has_no_share = false;   // see ShutOutOptions
  bool drops_history = false;  // this host leaves even if no other one takes all of its history
};
/// Prints the progress, and returns when all data is handed over. After an interrupt the cluster finishes by
/// itself.
int leave(const LeaveOptions& options);

}  // namespace kinfs::daemon
