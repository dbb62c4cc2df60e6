// The owners of each partition in all active layouts, and the quorums among them.
//
// Several layouts are active while the members change (layout_history.h). A write must reach its quorum among the
// owners of each; a read goes by one layout. A host that owns a partition in any active layout counts as its owner. The
// latest layout, the head, gives the order.
//
// Wherever rows are meant, a `partition` may be any shard (model/shard.h).
//
// Threading: none.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <vector>

#include "cluster/core/base/node_types.h"
#include "cluster/core/layout/layout.h"
#include "cluster/core/layout/layout_history.h"

namespace kinfs::cluster {

inline bool contains(const std::vector<NodeId>& nodes, NodeId node) {
  return std::find(nodes.begin(), nodes.end(), node) != nodes.end();
}

/// The owners of a partition in one layout, and how many of them must confirm a write.
struct OwnerQuorum {
  std::vector<NodeId> owners;
  std::uint32_t quorum = 0;
  /// Whether enough owners are in `confirmed`, which names no node twice.
  bool met_by(const std::vector<NodeId>& confirmed) const;
};
using OwnerQuorums = std::vector<OwnerQuorum>;
bool met_by(const OwnerQuorums& quorums, const std::vector<NodeId>& confirmed);
/// Whether the word of `node` counts for any of them.
bool votes(const OwnerQuorums& quorums, NodeId node);
/// Makes each quorum a majority of its owners at least. Any two majorities have an owner in common.
void raise_to_majority(OwnerQuorums& quorums);

class Placement {
 public:
  explicit Placement(const NodeConfig& config) : config_(config) { set({}); }
  Placement(const Placement&) = delete;
  Placement& operator=(const Placement&) = delete;
  void set(LayoutHistory history);

  const LayoutHistory& history() const { return history_; }
  const Layout& head() const { return *head_; }
  const Layout& reading() const { return *reading_; }
  const std::map<LayoutId, std::shared_ptr<const Layout>>& active() const { return layouts_; }
  /// The members of all active layouts.
  const std::set<NodeId>& hosts() const { return hosts_; }

  /// The shards by which hosts compare and reap their rows. Each row lies in one of them.
  std::span<const Shard> shards() const;

  /// Whether `node` is an owner in any active layout.
  bool owns(NodeId node, std::uint16_t partition) const;
  /// The owners in all active layouts: those of the head first, best first.
  std::vector<NodeId> owners(std::uint16_t partition) const;
  /// Whether `node` keeps the rows or the blocks of a partition by any active layout.
  bool keeps(NodeId node, ItemKind kind, std::uint16_t partition) const;
  /// owners(), then the others that keep them.
  std::vector<NodeId> keepers(ItemKind kind, std::uint16_t partition) const;
  /// The hosts that may have rows of a partition which `node`, an owner, lacks: the other owners. If it is the only
  /// one, the other keepers.
  std::vector<NodeId> others_with(std::uint16_t partition, NodeId node) const;
  struct Preference {
    std::vector<NodeId> nodes;  // keepers(), then the hosts that can stand in for them, best first
    std::size_t keepers = 0;    // the number of the former
  };
  Preference preference(ItemKind kind, std::uint16_t partition) const;
  OwnerQuorums write_quorums(std::uint16_t partition) const;
  std::uint32_t read_quorum() const { return quorum_of(config_.quorum.r, *reading_); }
  std::uint32_t head_read_quorum() const { return quorum_of(config_.quorum.r, *head_); }
  std::uint32_t write_quorum() const { return quorum_of(config_.quorum.w, *head_); }

 private:
  static std::uint32_t quorum_of(std::uint32_t asked, const Layout& layout);

  std::shared_ptr<const Layout> make(const LayoutRecord& record) const;

  const NodeConfig& config_;
  LayoutHistory history_;
  std::map<LayoutId, std::shared_ptr<const Layout>> layouts_;  // the active ones
  std::set<NodeId> hosts_;
  const Layout* head_ = nullptr;
  const Layout* reading_ = nullptr;
};

}  // namespace kinfs::cluster
