// The parts of a status that the node and its store know.
//
// Threading: the thread of the node.
#pragma once

#include "cluster/core/node.h"
#include "daemon/base/status.h"
#include "daemon/host/runner.h"

namespace kinfs::daemon {

/// Returns the status of the host `name` with its problems, before any service has added to it. Reads no rows.
Status node_status(const cluster::Node& node, const std::string& name, const StoreUsage& usage,
                   const FailedSaves& saves, cluster::Time now);
/// These return single parts of it.
Status::Ring ring_of(const cluster::Node& node);
Status::Scrub scrub_of(const cluster::Node& node);

}  // namespace kinfs::daemon
