// Why `kinfs status` exits with 1: the things that need attention on a host, in words for people.
//
// Threading: the thread of the node.
#pragma once

#include <string>
#include <vector>

#include "cluster/core/node.h"

namespace kinfs::daemon {

/// The daemon knows of these troubles, and the node does not.
struct HostTroubles {
  bool is_disk_full = false;
  bool saves_fail = false;
  bool is_database_damaged = false;
  bool has_kept_database = false;
  bool is_clock_wrong = false;  // that of any host
};

/// Returns one short clause for each thing that needs attention, and nothing when all is well. `self` is the name of
/// this host.
std::vector<std::string> needs_attention(const cluster::Node& node, const std::string& self, const HostTroubles& host);

}  // namespace kinfs::daemon
