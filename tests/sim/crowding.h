// Unequal disks, for mixed_workload.h. The first host always has room. Other programs fill up to two further disks
// while the programs work, and these stay so to the end. It must hold that:
//  - a removed film stays in the history of each host that has room, and each host can read it;
//  - the lines come to rest: the hosts stop sending and listing blocks;
//  - a change of members ends, or is refused.
//
// Threading: none; everything happens in the events of the World.
#pragma once

#include "sim/disk_truth.h"
#include "sim/mount.h"

namespace kinfs::sim {

/// Returns whether the hosts leave their blocks alone for some passes of anti-entropy, within two minutes.
bool do_lines_rest(World& world);

class Crowding {
 public:
  /// Gives the disks their sizes. It has dice of its own.
  Crowding(World& world, std::uint64_t seed);
  /// Fills the disks within this time.
  void begin(std::int64_t within_us);

  /// All hosts must run, and reach each other. `mounts` are those of the first hosts.
  void judge_history(const std::vector<SimMount*>& mounts);
  void judge_rest();
  void judge_change();

 private:
  World& world_;
  std::mt19937_64 dice_;
  HostSet crowded_;
};

}  // namespace kinfs::sim
