// The owners of each partition in one layout: a pure function of the layout's record.
//
// Q fixed partitions, each placed by walking the token ring clockwise from its start and taking hosts in the
// order in which their tokens are met (DeCandia et al. 2007, section 6.2, strategy 3). Zones first: the first
// N hosts are of different zones for as long as there are any left.
//
// By the rule kBoundedLoads no host owns more than kMostLoad times its share (Mirrokni, Thorup, Zadimoghaddam 2018,
// "Consistent hashing with bounded loads"): the walk passes by a host that is full. A host's share follows from its
// weight, and is at most one copy of everything. The partitions are placed in an order that spreads the passed ones
// over the ring, so that a host which joins moves little more data than it gets.
//
// By each rule, every host keeps all rows of files (model/shard.h). So a host that is cut off has all names and all
// small files. Only the owners vote. The other hosts are *keepers*: they are given what they miss, as owners are, but
// no write and no read waits for them.
//
// By the rule kRowsEverywhere each host keeps the rows of keys too, as long as there are at most kMostKeepers hosts.
// By that rule hosts may *roam*, too. A roaming host is no part of the ring. It keeps all rows, and all blocks that it
// has room for, and serves its own clients from them (OwnDisk::works_alone). The others are *near hosts*. All hosts are
// near in a record that has no other ones; only stored layouts of earlier formats are used that way.
//
// Larger clusters go by the rule kFilesEverywhere. The same N near hosts own all rows of files, so that a read lease
// needs only these. Keys and blocks stay on the ring.
#pragma once

#include <algorithm>
#include <cstdint>
#include <set>
#include <span>
#include <vector>

#include "storage/disk/store.h"
#include "storage/model/layouts.h"

namespace kinfs::cluster {

inline constexpr std::uint32_t kTokensPerWeight = 256;
inline constexpr std::uint64_t kMaxTokens = 1 << 20;  // of all hosts, about: with more hosts each has fewer tokens
inline constexpr double kMostLoad = 1.08;
inline constexpr std::size_t kMostKeepers = 8;     // with more hosts, near hosts keep only the keys that they own
inline constexpr std::size_t kMostTeamHosts = 64;  // kinfs is made for so many hosts with files; more get a warning

/// Returns the rule for a cluster of that size that hosts can join.
constexpr PlacementRule rule_for(std::size_t hosts) {
  return hosts > kMostKeepers ? PlacementRule::kFilesEverywhere : PlacementRule::kRowsEverywhere;
}

class Layout {
 public:
  /// When there are fewer near hosts than the record's replicas, each of them owns everything.
  explicit Layout(const LayoutRecord& record);

  LayoutId id() const { return id_; }
  /// All members: the owners, best first, the roaming hosts, then the others, which stand in for them in this order.
  std::span<const NodeId> preference(Shard shard) const {
    if (!file_order_.empty() && is_file_shard(shard)) return file_order_;
    return {order_.data() + std::size_t{partition_of(shard)} * hosts_, hosts_};
  }
  std::span<const NodeId> owners(Shard shard) const { return preference(shard).first(replicas_); }
  bool owns(NodeId node, Shard shard) const;
  /// The hosts that keep all rows of a shard, or the blocks of a partition: its owners, then the keepers.
  std::span<const NodeId> keepers(ItemKind kind, Shard shard) const {
    const bool all = kind == ItemKind::kRow && (has_rows_everywhere_ || is_file_shard(shard));
    return preference(shard).first(all ? hosts_ : replicas_ + roaming_.size());
  }
  bool keeps(NodeId node, ItemKind kind, Shard shard) const;
  /// Whether earlier releases gave `node` the rows of files of that partition (members/old_shares.h).
  bool had_files(NodeId node, std::uint16_t partition) const {
    return keeps(node, ItemKind::kRow, file_order_.empty() ? partition : file_shard(partition));
  }
  /// Whether the rows of files have other keepers or owners than the keys of their partition.
  bool splits_rows() const { return !file_order_.empty() || splits_on_ring(); }
  /// Whether they have the same owners, and more keepers, as in a fixed list of more hosts than copies.
  bool splits_on_ring() const { return file_order_.empty() && !has_rows_everywhere_ && near_hosts() > replicas_; }
  /// Whether hosts save on the work that grows with their number, such as hints for each keeper.
  bool is_large() const { return !file_order_.empty() || (splits_on_ring() && hosts_ > kMostKeepers); }
  /// Whether `node`, a member, may own rows of files.
  bool owns_files(NodeId node) const { return file_order_.empty() ? !roams(node) : owns(node, file_shard(0)); }
  bool roams(NodeId node) const { return std::binary_search(roaming_.begin(), roaming_.end(), node); }
  std::uint32_t replicas() const { return replicas_; }
  std::size_t hosts() const { return hosts_; }
  std::size_t near_hosts() const { return hosts_ - roaming_.size(); }

 private:
  LayoutId id_;
  std::uint32_t replicas_ = 0;
  std::size_t hosts_ = 0;
  bool has_rows_everywhere_ = false;
  std::vector<NodeId> roaming_;  // ascending
  std::vector<NodeId> order_;    // kPartitions rows of hosts_
  std::vector<NodeId> file_order_;  // empty: files go by order_
};

/// Returns the record of a layout with these members that is made on top of no other. Those in `roaming` roam.
LayoutRecord first_layout(std::uint64_t number, std::uint32_t replicas, const std::vector<Member>& members,
                          PlacementRule rule = PlacementRule::kRing, const std::set<NodeId>& roaming = {});

}  // namespace kinfs::cluster
