// Keeps the version of a commit (rows/commit.h) on this host until its blocks are on this disk.
//
// A commit saves blocks and row, and syncs them together. If the row went on alone meanwhile, as to a laptop or in the
// answer to a read, a power cut could leave it without its blocks. So each message and answer that has such a version
// waits for a sync, whichever part has made it (Effects::add_output).
//
// Threading: none.
#pragma once

#include <cstdint>
#include <map>

#include "cluster/core/message.h"

namespace kinfs::cluster {

class CommitBarrier {
 public:
  /// A commit has saved the block `hash`. Each Sync with a token above `last_id` comes after that.
  void saved(const Digest256& hash, std::uint64_t last_id) { unsynced_[hash] = last_id; }
  void synced(std::uint64_t token);
  /// Whether this has a version whose root is not synced, and does not bring that root along.
  bool holds(const Message& message) const;
  bool holds(const Answer& answer) const;

 private:
  struct Search;
  std::map<Digest256, std::uint64_t> unsynced_;
};

}  // namespace kinfs::cluster
