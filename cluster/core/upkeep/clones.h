// Finds two machines that use one key, as after a disk was copied. The key is then *cloned*.
//
// Horizons and contacts go by the key, so one machine would speak for the unsent changes of the other. Therefore no
// row is reaped, and no near host reclaims a block, while any key is cloned.
//
// The runs of one machine follow each other. So two runs are on two machines if each was alive after the other had
// begun. The order in which messages arrive does not show that, since any of them may be late or come twice. Instead
// this node numbers the runs as it first hears them, and each pong has a *mark* with the latest number. A ping echoes
// the last mark, and so proves that its run was alive after all runs up to that number had begun. No clock takes part.
//
// Pongs also spread the cloned keys (CloneTurns), which each node keeps on its disk. Silence ends nothing, because a
// closed laptop may have unsent changes. A key is no longer cloned when
//  - one machine has got a new key, and has handed its changes over;
//  - a person says that one machine is gone; or
//  - the key is no member any more.
// If two machines still use the key after that, their next pings prove it again.
//
// Threading: none.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "cluster/core/disk/own_disk.h"

namespace kinfs::cluster {

/// Whether the key of any member is cloned, as far as this node knows.
bool has_clone(const Run& run, const Ring& ring, const OwnDisk& disk);

class CloneWatch : Uses<const Run, const Ring, OwnDisk> {
 public:
  explicit CloneWatch(Uses shared) : Uses(shared) {}
  /// Enters into `meta`, the record of this start, that `stored` was written under another key.
  void start(const std::optional<NodeMeta>& stored, NodeMeta& meta);
  void add_to(Ping& ping, NodeId to) const;
  void add_to(Pong& pong) const;
  /// Call it before the pong is made.
  void heard(NodeId from, const Ping& ping);
  void heard(NodeId from, const Pong& pong);
  /// The members whose keys are cloned, this node included. Leaves out the key that this machine has given up.
  std::vector<NodeId> cloned() const;
  /// Ends that for all of them. The next tick saves it.
  void dismiss();

 private:
  struct HeardRun {
    std::uint64_t name = 0;
    std::uint64_t number = 0;
    std::uint64_t echoed = 0;  // it was alive after the runs up to this number had begun
  };
  std::uint64_t turn_of(NodeId node) const;
  void raise_turn(NodeId node, std::uint64_t turn);
  void end(NodeId node);
  bool has_handed_over() const;

  std::uint64_t last_number_ = 0;
  std::map<NodeId, std::vector<HeardRun>> runs_;  // since the last turn of that key; the one heard last is the last
  std::map<NodeId, std::uint64_t> marks_;         // the last one of each peer
};

}  // namespace kinfs::cluster
