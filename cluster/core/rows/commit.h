// A *commit* is a put that brings a few small blocks along. It costs one message to each owner, and one sync there.
//
// Each owner saves the blocks and then the rows, or takes nothing. So one confirmation stands for both, which needs
// rows and blocks with the same owners. That holds while each near host owns everything, and on a roaming host. In
// other cases the client is told to put the blocks first (PutResult::wants_blocks_first).
//
// Keepers without a vote get the rows as usual, once the coordinator has synced them (commit_barrier.h), and the blocks
// as hints.
//
// Threading: none.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "cluster/core/rows/replication.h"

namespace kinfs::cluster {

class Commit {
 public:
  /// Returns the blocks of `request`, whose rows go by `plan`; nullopt if they must be put first. The result for a put
  /// without blocks does nothing.
  static std::optional<Commit> of(const Run& run, const Ring& ring, const OwnDisk& disk, const Replication& replication,
                                  const Replication::Plan& plan, const PutRequest& request);

  /// Saves the blocks as `origin`. Adds hints to `batch` for the keepers without a vote.
  void save(Run& run, Backlog& backlog, Effects& effects, std::uint64_t origin, Batch& batch) const;
  /// Adds hints for the blocks to `batch`, if `keeper` is an owner.
  void hint_owner(Backlog& backlog, NodeId keeper, Batch& batch) const;
  /// Returns the blocks for an owner. `are_whole`: without their patches, as far as `store` can read the bases.
  std::vector<NewBlock> to_send(const Reader& store, bool are_whole) const;
  bool empty() const { return blocks_.empty(); }
  /// The memory that the blocks take.
  std::size_t bytes() const;

 private:
  std::vector<NewBlock> blocks_;  // each has its patch or its bytes
  std::vector<NodeId> owners_;
  std::vector<std::pair<NodeId, BlockKey>> hints_;  // for the other keepers
};

}  // namespace kinfs::cluster
