// The part of the status that says how much disk space is kept, and for which absent hosts.
//
// Threading: none.
#pragma once

#include <nlohmann/json_fwd.hpp>

#include "cluster/core/node.h"

namespace kinfs::daemon {

/// Returns the object "space" of kinfs(1).
nlohmann::ordered_json space_of(const cluster::Node& node);

}  // namespace kinfs::daemon
