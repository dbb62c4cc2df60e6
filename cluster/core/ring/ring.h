// The hosts of the cluster as this node sees them: their shares of the data, their lines, and the room on their disks.
#pragma once

#include <algorithm>
#include <optional>
#include <vector>

#include "cluster/core/base/run.h"
#include "cluster/core/ring/ban_list.h"
#include "cluster/core/ring/peers.h"
#include "cluster/core/ring/placement.h"

namespace kinfs::cluster {

class BanKeeper;
class Heartbeat;
class Membership;
class Room;
class Sender;

class Ring : Uses<const Run> {
 public:
  template <class Self>
  struct Ref {
    Self& ring_;
  };
  explicit Ring(Uses shared) : Uses(shared), placement_(run_.config), peers_(run_.config) {}

  const Placement& placement = placement_;
  const Peers& peers = peers_;
  const BanList& bans = bans_;
  Peers& own_peers(Only<Heartbeat, Membership, Sender>) { return peers_; }
  BanList& own_bans(Only<BanKeeper>) { return bans_; }
  /// Replaces the layouts. `members` describes the hosts in them. Returns whether Peers::members() has changed.
  bool adopt(Only<Membership>, LayoutHistory history, const std::vector<Member>& members);

  /// Whether this node keeps the rows or the blocks of a partition, as an owner or as another keeper (layout.h).
  bool keeps(ItemKind kind, std::uint16_t partition) const {
    return placement.keeps(run_.config.self, kind, partition);
  }
  /// Whether this node roams (layout.h).
  bool roams() const { return placement.head().roams(run_.config.self); }
  /// Whether this node roams, and gives its journal to other roaming hosts, since it reaches no near one.
  bool needs_carriers() const {
    const auto is_gate = [this](NodeId node) { return !placement.head().roams(node) && peers.healthy(node); };
    return roams() && std::ranges::none_of(placement.head().preference(0), is_gate);
  }
  /// The host that gets the hints for `target` now: itself if it answers; for a roaming host, else a near host that
  /// reaches it.
  std::optional<NodeId> way_to(NodeId target) const;
  /// Whether `node` gets no hints for rows of files. Most laptops of a large team are away at any time, and each write
  /// would cost a hint for each. They compare when they are back, which works with any one host. Blocks and keys need
  /// their hints: a laptop may reach none of their owners.
  bool is_left_to_compare(NodeId node) const {
    constexpr std::int64_t kAwayMs = 30'000;
    return placement.head().is_large() && run_.config.compare_interval_ms != 0 && peers.is_away_for(node, kAwayMs) &&
           !way_to(node) && !run_.bug(PlantedBug::kHintForAll);
  }
  /// Whether `node`, a keeper, is to get all rows or blocks of a partition without asking for them (upkeep/room.h).
  bool wants_all(NodeId node, ItemKind kind, std::uint16_t partition) const {
    if (kind == ItemKind::kBlock && is_full(node)) return false;
    const bool goes_without =
        kind == ItemKind::kBlock ? is_short_of_room(node) : is_file_shard(partition) && is_left_to_compare(node);
    return !goes_without || placement.owns(node, partition);
  }
  /// Whether enough owners of a block are among its `holders`: W, or at least one if all the others are full. That
  /// may be the old word of an absent host, which is no reason to give up a copy.
  bool is_held(std::uint16_t partition, const std::vector<NodeId>& holders) const;

  /// Whether this node or `node` roams. The line between them may then be thin.
  bool is_far(NodeId node) const {
    return (roams() || placement.head().roams(node)) && !run_.bug(PlantedBug::kFloodThinLine);
  }
  /// Whether messages to `node` have waited noticeably of late.
  bool lags(NodeId node) const { return is_far(node) && peers.lag(node).ms() > run_.config.request_timeout_ms / 3; }
  /// Whether both this node and `node` roam, and the line between them is much better than that to `near`.
  bool is_neighbour(NodeId node, NodeId near) const;
  /// The time limit for an answer of `node` for which a client waits.
  std::uint32_t timeout_ms(NodeId node) const { return run_.config.request_timeout_ms + peers.distance_ms(node); }
  /// The time limit for an answer of `node`, where no client's write waits for it.
  std::uint32_t patience_ms(NodeId node) const {
    const auto usual_ms = timeout_ms(node);
    return is_far(node) ? static_cast<std::uint32_t>(peers.lag(node).patience_ms(usual_ms)) : usual_ms;
  }
  /// The time to live of probes and answers to `node`. These do no harm if they are late.
  std::uint32_t probe_ttl_ms(NodeId node, std::uint32_t usual_ms) const {
    return is_far(node) ? std::max<std::uint32_t>(usual_ms, LineLag::kMostMs) : usual_ms;
  }

  /// See upkeep/room.h.
  bool is_short_of_room() const { return is_short_of_room_; }
  bool is_short_of_room(NodeId node) const {
    return node == run_.config.self ? is_short_of_room_ : peers.is_short_of_room(node);
  }
  /// Whether this node is short of room for another reason than a metered line.
  bool evicts() const { return evicts_; }
  void set_short_of_room(Only<Room>, bool is_short, bool evicts) {
    is_short_of_room_ = is_short;
    evicts_ = evicts;
  }
  /// Whether `node` goes without blocks, since its disk takes none by its last word. Only anti-entropy brings them
  /// later, so a cluster without it keeps hints instead.
  bool is_full(NodeId node) const;
  void set_full(Only<Room>, bool is_full) { is_full_ = is_full; }
  /// Whether another near host is in reach that is not full.
  bool reaches_host_with_room() const;

 private:
  Placement placement_;
  Peers peers_;
  BanList bans_;
  bool is_short_of_room_ = false, evicts_ = false, is_full_ = false;
};

}  // namespace kinfs::cluster
