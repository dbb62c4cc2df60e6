// Coordinates reads and writes of blocks. A block never changes and is named by its hash, so any replica may serve it,
// and there is nothing to reconcile.
//
// A roaming host asks for only as many blocks at once as its line carries (window.h). The other reads queue here.
#pragma once

#include <deque>
#include <functional>
#include <set>
#include <unordered_map>
#include <vector>

#include "cluster/core/network/window.h"
#include "cluster/core/rows/replication.h"

namespace kinfs::cluster {

class BlockCoordinator : Uses<Run, const Ring, const OwnDisk, Backlog, Effects, Network> {
 public:
  /// The functions of Room that have these names.
  struct RoomCalls {
    std::function<bool(const BlockKey&)> may_keep;
    std::function<void(const BlockKey&)> was_read;
  };
  BlockCoordinator(Uses shared, Replication& replication, RoomCalls room)
      : Uses(shared), replication_(replication), room_(std::move(room)) {}
  /// If this disk is full, the block goes to the other owners alone. Fails with kNoSpace if none in reach has room.
  void put(const Asker& asker, PutBlockRequest request);
  void get(const Asker& asker, const GetBlockRequest& request);
  /// Answers whether enough owners (Ring::is_held) have all of these blocks on disk. Asks only healthy owners, and
  /// sends no blocks: when the answer is no, the client puts them again.
  void sync(const Asker& asker, const BlockSet& blocks);
  void tick();
  std::size_t size() const { return queued_.size() + under_way_.size() + syncing_.size(); }
  /// Whether a sync with a lower id than `id` is under way.
  bool syncs_before(std::uint64_t id) const;
  /// Blocks that were asked for, and are on none of their hosts.
  const std::set<BlockKey>& lost() const { return lost_; }
  /// Forgets them. The next request for such a block notes it again.
  void forget_lost() { lost_.clear(); }

 private:
  struct UnderWay {
    Asker asker;
    BlockKey key;
    std::vector<NodeId> left;  // not asked yet, best last
    OpenCalls asked;
    std::vector<NodeId> without;  // have answered that they lack the block
  };
  struct Queued {
    Asker asker;
    BlockKey key;
    bool is_lacked_here = false;
  };
  struct Syncing {
    Asker asker;
    OpenCalls asked;  // may include this node
    std::vector<NodeId> confirmed;
    OwnerQuorums quorums;
    std::uint16_t partition = 0;
  };
  void save_here(const PutBlockRequest& request, std::vector<NodeId> here, Replication::Plan& plan);
  void replicate(const Asker& asker, const PutBlockRequest& request, bool has_room);
  void begin_queued();
  void begin(const Asker& asker, const BlockKey& key, bool is_lacked_here);
  void ask_next(std::uint64_t id);
  void fetched(std::uint64_t id, const BlockSender::Fetched& got);
  void settle_sync(std::uint64_t id);

  Replication& replication_;
  const RoomCalls room_;
  std::unordered_map<std::uint64_t, UnderWay> under_way_;
  std::unordered_map<std::uint64_t, Syncing> syncing_;
  std::set<BlockKey> lost_;
  std::deque<Queued> queued_;
  Window window_{Window::kForBlocks};
  std::int64_t fetched_ms_ = 0;  // when the last block came
};

}  // namespace kinfs::cluster
