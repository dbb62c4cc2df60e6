// Chooses the format level of a run with files, upgrades hosts while programs work, and checks the level:
//  - no daemon is at a level that another daemon or a mount cannot read;
//  - in the end all daemons are at the highest level that all can read.
//
// Threading: none; everything happens in the events of the World.
#pragma once

#include <memory>
#include <vector>

#include "sim/mount.h"
#include "sim/workload.h"

namespace kinfs::sim {

/// Returns the level that all hosts read when the run begins.
FormatLevel first_level(const RunOptions& options);

class Upgrader {
 public:
  /// `mounts` has the living mount of each host. Findings go to World::complaints.
  Upgrader(World& world, const std::vector<std::unique_ptr<SimMount>>& mounts, const RunOptions& options);
  /// If the level is to rise in this run, upgrades each daemon and later its mount, within `time_us` from now.
  void upgrade_within(std::int64_t time_us);
  /// Call it when all faults have ended. Runs the world until the level has risen.
  void wait_for_level();
  bool rises() const { return rises_; }

 private:
  FormatLevel common_level() const;
  void watch();

  World& world_;
  const std::vector<std::unique_ptr<SimMount>>& mounts_;
  const bool rises_;
};

}  // namespace kinfs::sim
