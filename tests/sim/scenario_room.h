// The steps of a scenario with disks that are slow, that sleep, or that take rows but no blocks. A HOST is a number.
//
//   disk HOST has MIB                   other programs leave so much of it free; blocks need more than 128
//   syncs HOST take MS                  from now on
//   asleep for MS                       waits; no host writes to its disk
//   spared HOST for MS                  waits; no block is sent to that host, and hosts compare no single blocks
//   block-hints on HOST for HOST are N
//   members change | members are settled    after 90 seconds at most
//   obstacle on HOST is HOST            the second one's lack of room keeps the first from leaving
//
// Threading: none; these run the World until they are done.
#pragma once

#include "sim/world.h"

namespace kinfs::sim {

/// Plays a line. Returns nullopt if it is none of these steps.
std::optional<Result<void>> step_of_room(World& world, const std::vector<std::string>& words);

}  // namespace kinfs::sim
