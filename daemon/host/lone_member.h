// The node of local folders is the only member of its cluster.
#pragma once

#include "cluster/core/node.h"

namespace kinfs::daemon {

/// The ids are the same on each host, so the store stays usable when its host gets a new key.
inline cluster::NodeConfig lone_member(std::uint32_t reclaim_after_ms) {
  cluster::NodeConfig core;
  core.self = NodeId{1};
  core.cluster_id = Bytes(bytes_view(md5("kinfs local folders")));
  core.members.push_back({core.self, "local", "", Bytes(32, '\0')});
  core.quorum = {1, 1, 1};
  core.reclaim_after_ms = reclaim_after_ms;
  core.rest_after_ms = 2'000;
  return core;
}

}  // namespace kinfs::daemon
