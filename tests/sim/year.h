// The life of a team over many days, to see that nothing is lost and that nothing grows with the time.
//
// Each day a laptop is in the office, switched off, or on a train with others. Some are away for three weeks of a year,
// and never all are in the office. Each one that is on adds, edits and removes files, so that the live data keeps its
// size. The hosts that the world has left over take the places of laptops and servers that are lost.
//
// A day runs for 20 simulated seconds, with the short intervals of upkeep that scenarios have. Wall clocks skip the
// rest.
#pragma once

#include "sim/world.h"
#include "storage/base/result.h"

namespace kinfs::sim {

struct Team {
  std::size_t servers = 0, laptops = 0;
};

/// Needs a new world in which hosts join, reap and reclaim. Prints the peak sizes of each quarter of the time. Fails if
/// a size of the last quarter is far above that of the first half, or if a host lacks a confirmed file at the end.
Result<void> live_through(World& world, Team team, int days);

}  // namespace kinfs::sim
