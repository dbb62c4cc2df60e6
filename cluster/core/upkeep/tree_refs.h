// Keeps the store's list of references (TreeRef) up to date: the trees of blocks that versions name, and so need.
//
// A host that saves a row saves references to its trees in the same batch (Core::save). A sweep over the list notices
// from time to time that a row names a tree no more, and marks the reference. A later sweep drops it, reclaim_after_ms
// after that: a program may have opened the file before, and write on top of the content that it read. So each member
// has a reference to every tree that one of its versions names, or has named not long ago. The store is synced between
// the two sweeps, so that no power cut brings the version back without its reference.
//
// Times are of the node's age (NodeMeta::age_ms). Setting the clock does not change it, and it stands still while the
// node does not run. So a reference may stay for longer than reclaim_after_ms, never for less. The age goes on while
// the machine sleeps; Reclaimer then waits until clients have renewed their references.
//
// Threading: none.
#pragma once

#include <cstdint>

#include "cluster/core/core.h"

namespace kinfs::cluster {

class TreeRefs {
 public:
  explicit TreeRefs(Core& core) : core_(core) {}
  /// Call it before anything has saved in this tick.
  void tick();
  /// Keeps the trees of files that a client has open, as if their versions had been replaced now. The client repeats
  /// the request until it closes the files.
  void hold(const Asker& asker, HoldTreesRequest request);
  /// Whether a version here names the tree.
  bool in_use(const TreeRef& ref) const;

 private:
  Core& core_;
  bool sweeps_ = false;
  bool syncs_ = false;  // the rows that the last sweep read are on their way to the disk
  Bytes after_;         // references up to this key are swept
  std::int64_t next_ms_ = 0;
  std::int64_t began_ms_ = 0;  // the present sweep
};

}  // namespace kinfs::cluster
