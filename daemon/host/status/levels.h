// The part of the status and of the log that names the format level, and the hosts that hold it back.
//
// Threading: the thread of the node.
#pragma once

#include <string>

#include "cluster/core/node.h"
#include "daemon/base/status.h"

namespace kinfs::daemon {

/// Returns the object "format" of kinfs(1).
Status::Format format_of(const cluster::Node& node);
/// Returns the same as one line.
std::string level_in_words(const cluster::Node& node);

}  // namespace kinfs::daemon
