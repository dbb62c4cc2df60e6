// Decides which states of a node need attention.
//
// Threading: the thread of the node.
#pragma once

#include "cluster/core/node.h"
#include "daemon/base/status.h"

namespace kinfs::daemon {

/// Adds the problems of the node, its disk and its peers. `status` must have the node's other parts.
void add_node_problems(const cluster::Node& node, bool saves_fail, Status& status);
/// Says that `member` refuses this host as one that is shut out. Call it after add_node_problems().
void report_own_removal(const std::string& member, Status& status);

}  // namespace kinfs::daemon
