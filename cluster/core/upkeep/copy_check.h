// Finds a sound copy of each row and block that this node is about to give up.
//
// Sums and lists say what a disk was given, and not what it can still read. So the owners in the head are asked in turn
// to read each item. If none can, this node sends its own copy, which repairs a damaged block. One sound copy is
// enough: the scrubs of the other owners fetch it.
//
// Threading: none.
#pragma once

#include <deque>
#include <vector>

#include "cluster/core/network/network.h"

namespace kinfs::cluster {

class CopyCheck : public Uses<Run, const Ring, const OwnDisk, const Backlog, Network> {
 public:
  /// This node must own none of the items in the head. Destroying the check cancels its calls.
  CopyCheck(Uses shared, ItemKind kind, std::vector<Item> items)
      : Uses(shared), kind_(kind), items_(std::move(items)) {}
  /// Call it in each tick until it returns true. Then all items have had their turn.
  bool step();
  const std::vector<Item>& items() const { return items_; }
  /// The keys of those that may be sound only here. An item that is lost here too is not among them.
  const std::deque<Bytes>& unconfirmed() const { return unconfirmed_; }

 private:
  using Owners = std::vector<NodeId>;  // that have not had their turn
  Owners owners_in_reach(Shard shard) const;
  Owners owners_of(const RowKey& key) const { return owners_in_reach(shard_of(key.volume, key.partition_key)); }
  Owners owners_of(const BlockKey& key) const {
    return owners_in_reach(partition_of(key.volume, block_partition_key(key)));
  }
  void ask(const RowKey& key, Owners left);
  void ask(const BlockSet& blocks, Owners left);
  void give(const BlockKey& key);
  template <class Write>
  void give(const Bytes& key, const Write& write, Owners left);

  ItemKind kind_;
  std::vector<Item> items_;
  std::size_t next_ = 0;
  std::deque<Bytes> unconfirmed_;
  OpenCalls asked_;
};

}  // namespace kinfs::cluster
