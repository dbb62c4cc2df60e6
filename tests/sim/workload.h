// Clients that read, write over what they were shown, make siblings, discard, retry and give up; and an enemy
// that cuts, kills, stops and fills. One run is one seed.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "sim/history.h"
#include "sim/world.h"

namespace kinfs::sim {

struct RunOptions {
  std::uint64_t seed = 1;
  PlantedBug bug = PlantedBug::kNone;
  bool trace = false;
  bool members = false;  // they change; else they do in a quarter of the runs
  bool files = false;    // see file_workload.h
  bool power = false;    // with files: see document_workload.h
  bool commits = false;  // with power: the same
  bool days = false;     // with files: only day_workload.h
  bool imports = false;  // only writer_workload.h, with imports and caches
  bool all = false;      // see mixed_workload.h
  bool disks = false;    // with all: see crowding.h
  bool links = false;    // see link_workload.h
  bool locks = false;    // see lock_workload.h
  bool leases = false;   // see lease_workload.h
  bool alone = false;    // see alone_workload.h
  bool mutex = false;    // see mutex_workload.h
  bool nat = false;      // see nat_workload.h
  std::size_t hosts = 0;   // see with_hosts(); 0: as the kind of run chooses
  bool no_leases = false;  // hosts take no read leases; else they do in two of three runs
  bool roaming = false;    // with files: some hosts roam; else they do in two of five runs
  bool slow_disk = false;  // one host has a slow disk; else it has in one of seven runs without files, or with all
  bool has_slow_disk() const { return slow_disk || seed % 7 == 0; }
  bool takes_leases() const { return !no_leases && seed % 3 != 0; }
};

struct RunResult {
  std::vector<std::string> violations;
  Faults faults;
  std::set<Case> reached;
  cluster::Counters counters;
  std::uint64_t operations = 0;
  std::uint64_t answered = 0;
  std::uint64_t true_siblings = 0;
  std::uint64_t lines = 0;  // of files, that must be there at the end
  std::size_t hosts = 0;
  cluster::Quorum quorum;
  std::string census() const;
};

RunResult run_seed(const RunOptions& options);
/// Returns a world with files, in which a host may roam.
WorldOptions world_with_mounts(const RunOptions& options, std::size_t hosts);
/// Applies RunOptions::hosts: there are so many hosts, of the latest release, and the roaming ones go on trips
/// together.
WorldOptions with_hosts(WorldOptions world, const RunOptions& options);
/// Runs `work` in a new world, and adds that world's faults and complaints to the result.
RunResult run_in_world(const WorldOptions& options, const std::function<void(World&, RunResult*)>& work);

}  // namespace kinfs::sim
