// Hinted handoff, the second half: hands over the rows and blocks that this node kept for owners that were away.
//
// Each owner gets a few blocks at a time, which it can sync as one. After the blocks it gets rows, a batch at a time,
// in the order of their hints, so that a rename's destination arrives before its source goes. A batch may span
// partitions: the rows of an untar belong to as many directories as files.
//
// A hint is dropped when its owner has confirmed the state, and W owners have it on their disks: the write may have
// been confirmed as synced. A newer hint for the same row stays. For a keeper without a vote (layout.h) its own word is
// enough: each owner that was away has a hint too.
//
// When the owner is in no layout any more, its rows and blocks go to the present owners. So do the blocks for an
// owner whose disk is full, and which compares when it has room again.
//
// A roaming host may reach only some near hosts. The others hand their hints for it to one of these.
//
// A row that cannot be read here, or is refused there, keeps its hint and waits until all others had their turn.
#pragma once

#include <map>
#include <optional>
#include <unordered_map>
#include <utility>
#include <vector>

#include "cluster/core/network/network.h"
#include "cluster/core/network/window.h"

namespace kinfs::cluster {

class HintReplay : Uses<Run, const Ring, const OwnDisk, Backlog, Effects, Network> {
 public:
  explicit HintReplay(Uses shared) : Uses(shared) {}
  /// Numbers new hints after those that the store has.
  Result<void> start();
  void tick();
  /// Whether nothing is under way, and no owner that can be reached has hints here.
  bool idle() const;

 private:
  struct UnderWay {
    NodeId target{};
    NodeId way{};       // see Ring::way_to
    bool gone = false;  // the target is in no layout any more, or has no room for the block
    // Either rows or a block, with their partitions.
    std::vector<std::pair<std::uint16_t, Hint>> rows;
    std::optional<std::pair<std::uint16_t, BlockHint>> block;
    std::size_t bytes = 0;  // of the block, while it is on the line
    std::vector<NodeId> to;
    OpenCalls pending;
    std::vector<NodeId> holders;  // this node, and those that have confirmed
    bool refused = false;         // by the target
    std::int64_t sent_ms = 0;
    std::vector<NodeId> hint_for(NodeId node) const {
      return !gone && node == way && node != target ? std::vector{target} : std::vector<NodeId>();
    }
  };
  struct Queue {
    bool rows_under_way = false;
    std::size_t blocks_under_way = 0;
    Window window{Window::kForBlocks};  // limits the blocks only if the target or this host roams
    std::int64_t next_ms = 0;
    int silences = 0;  // batches in a row that the target did not answer
    // Hints up to these sequences had their turn in this pass: they failed, or are under way.
    std::uint64_t rows_after = 0, blocks_after = 0;
    std::optional<std::uint64_t> again_after;  // blocks go again from here, once none is under way
    bool delivered = false;                    // this pass has delivered something
    int in_vain = 0;                           // passes in a row that delivered nothing, up to kMostInVain
    bool left_over = false;                    // this pass has left some hints
    bool has_put_off_rows = false;             // among these
    std::uint64_t alone_until = 0;             // rows go one by one up to here, since one of a batch was refused
  };
  struct Rows;
  void go_on(NodeId target, Queue& queue);
  /// Returns false when this pass has no more rows to send.
  bool send_rows(NodeId target, Queue& queue);
  bool take_rows(NodeId target, Queue& queue, UnderWay& op, Rows& rows);
  /// Fills the window. Returns false when no block is under way, and this pass has no more to send.
  bool send_blocks(NodeId target, Queue& queue);
  void send_block(NodeId target, Queue& queue, const BlockHint& hint);
  /// Takes the block off the window. A second call changes nothing.
  void leave_line(UnderWay& op, std::int64_t took_ms);
  void begin(std::uint64_t id, UnderWay op);
  /// Adds the other owners of `partition` to op.to, where W owners may not have the state yet.
  void ask_owners(UnderWay& op, std::uint16_t partition);
  /// The hosts with hints here that can be reached, or are gone.
  std::vector<NodeId> targets() const;
  /// Whether these hints are none of this class (journal.h). If this node does not roam any more, the rest of its
  /// journal goes to the owners, like hints for a host that is gone.
  bool is_journal(NodeId target) const {
    return target == kWithheld || target == kShrunk || ((target == kJournal || target == kSpared) && ring_.roams());
  }
  /// Whether hints may go without the target's answer, since it or this host is no member any more. Then W owners must
  /// have the state. A host that has got a new key may have hints for itself.
  bool is_gone(NodeId target) const {
    const auto& hosts = ring_.placement.hosts();
    return !hosts.contains(target) || !hosts.contains(run_.config.self) || target == run_.config.self;
  }
  /// Whether `op` goes to a keeper without a vote on `partition`. The owners have hints of their own.
  bool is_for_keeper(const UnderWay& op, std::uint16_t partition) const {
    const auto& placement = ring_.placement;
    if (op.block) return placement.head().roams(op.target) && !placement.history().changing();
    return !op.gone && placement.keeps(op.target, ItemKind::kRow, partition) && !placement.owns(op.target, partition);
  }
  /// Whether the target and W owners of `partition` have confirmed the rows or the block of `op` in it.
  bool held(const UnderWay& op, std::uint16_t partition) const;
  bool are_enough(const UnderWay& op, std::uint16_t partition, const std::vector<NodeId>& holders) const;
  bool all_held(const UnderWay& op) const;
  void answered(std::uint64_t id, const Outcome& got);
  void finish(std::uint64_t id);
  void put_off(const UnderWay& op, Queue& queue);

  std::map<NodeId, Queue> queues_;
  std::unordered_map<std::uint64_t, UnderWay> under_way_;
};

}  // namespace kinfs::cluster
