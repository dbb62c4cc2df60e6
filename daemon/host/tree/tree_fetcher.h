// Brings the missing blocks of files to a roaming host, a few at a time. The node keeps each block that is read.
//
// Threading: the thread of the node.
#pragma once

#include <functional>
#include <map>
#include <memory>

#include "cluster/core/upkeep/tree_shape.h"
#include "daemon/host/service.h"

namespace kinfs::daemon {

class TreeFetcher {
 public:
  /// Hears whether the tree is whole now. kNoSpace: the disk has no room; kCorrupt: a block is on no host. It must not
  /// call the fetcher.
  using Ended = std::function<void(const BlockTree& tree, const Result<void>& outcome)>;

  explicit TreeFetcher(NodeAccess& access) : access_(access) {}
  /// Does nothing if the tree is being fetched. The tree that is added last comes first.
  void add(const BlockTree& tree, std::uint64_t bytes, Ended ended);
  /// Gives these trees up, and tells nobody.
  void drop_if(const std::function<bool(const BlockTree&)>& is_dropped);
  void clear() { jobs_.clear(); }
  /// Does a few milliseconds of work.
  void tick();
  std::size_t size() const { return jobs_.size(); }
  bool empty() const { return jobs_.empty(); }
  /// An estimate, which also counts the blocks that were not looked for yet.
  std::uint64_t bytes_to_come() const;

 private:
  struct Job {
    BlockTree tree;
    std::uint64_t bytes_to_come = 0;
    Ended ended;
    std::size_t open_blocks = 1;
    Result<void> outcome = {};
  };
  struct Block {
    std::weak_ptr<Job> job;
    cluster::Subtree top;
  };
  void fetched(const Block& block, const BlockKey& key, const cluster::Answer& answer);
  /// `bytes` count only for a node.
  void end_block(const Block& block, const Bytes& bytes);

  NodeAccess& access_;
  std::map<BlockTree, std::shared_ptr<Job>> jobs_;
  std::vector<Block> blocks_;  // to look for, the last first
  std::size_t under_way_ = 0;
};

/// Tells when to repeat work that needs other hosts. The pauses grow, so that the host comes to rest. They end when a
/// host comes or goes, the journal becomes empty, or something else wakes the node.
class RetryBackoff {
 public:
  /// Call it in each tick while work is left. True means that the caller tries now.
  bool is_due(const cluster::Node& node, std::int64_t now_ms);

 private:
  std::int64_t tried_ms_ = 0, pause_ms_ = 0;
  std::pair<std::size_t, bool> situation_;
  bool has_rested_ = false;
};

}  // namespace kinfs::daemon
