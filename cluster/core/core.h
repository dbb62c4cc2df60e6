// Owns the state that the parts of a node share. Private to Node: a part gets only the members that it names (uses.h).
//
// Each member uses only those before it. A change that belongs to one part names that part (only.h).
#pragma once

#include <cstdint>
#include <optional>
#include <utility>

#include "cluster/core/network/network.h"

namespace kinfs::cluster {

class Core {
 public:
  Core(NodeConfig config, const Reader& store, std::uint64_t seed)
      : run(std::move(config), seed), disk({run, ring}, store, ~seed) {}

  Run run;
  Ring ring{run};
  OwnDisk disk;
  Backlog backlog{{run, ring, disk}};
  GuardRows guards{{run, ring, disk, backlog}};
  Effects effects{{run, ring, disk, guards}};
  Network net{run, ring, disk, backlog, guards, effects};

  /// Goes on from the record on disk. Returns the record of this start, which the caller saves. `has_resumed`: the last
  /// run has ended in order, or at rest (Node::resume).
  NodeMeta start(const std::optional<NodeMeta>& stored, bool has_resumed) {
    const auto self = run.config.self;
    // A roaming disk may still be an old copy, but no host relies on it until the first comparison has mended that.
    const bool has_blocks = has_resumed && stored && stored->layouts.records.empty() &&
                            stored->layouts.base.roles.contains(self) && stored->layouts.base.roles.at(self).roams;
    auto meta = disk.dots.start(stored, run.config, run.now, has_blocks);
    if (run.bug(PlantedBug::kReuseDots)) disk.dots.forget();
    run.start(this, stored, meta);
    return meta;
  }
  /// For an input that continues the present round.
  void set_time(Time time) { run.set_time(this, time); }
  /// Call it first for any other input.
  void begin_round(Time time) {
    disk.dots.runs(time);
    set_time(time);
    run.begin_round(this);
    effects.begin_round(this);
    disk.begin_round(this);
  }
};

}  // namespace kinfs::cluster
