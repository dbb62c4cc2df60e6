// Reads the status of a simulated host.
//
// Threading: none; these run the World until they are done.
#pragma once

#include "daemon/base/status.h"
#include "sim/world.h"

namespace kinfs::sim {

/// Wakes the host, and returns its status once it has asked its peers, as `kinfs status` does. Fails if it does not
/// run.
Result<daemon::Status> fresh_status(World& world, std::size_t host);
/// Plays the line "status HOST ..." of a scenario (scenario.h).
Result<void> check_verdict(World& world, std::size_t host, const std::vector<std::string>& words);

}  // namespace kinfs::sim
