// The sums that a store keeps for each partition, for rows and for blocks: a tree of two levels. A hash of an
// item's key names its leaf. The sum of a leaf is that of its items (item_sum.h), and the root is the sum of the
// leaves. So a changed item takes its old digest out of one leaf and adds the new one, however many items there
// are. After the trees of Riak's active anti-entropy.
//
// A third tree has the rows of keys alone (model/shard.h). The sums of the files are the difference, so a write of a
// file changes one leaf.
//
// A changed leaf is written in the same batch as its item, and kept in memory too. So a crash keeps both or
// neither, and a start reads only the leaves.
//
// Threading: none; a store locks them.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "storage/base/result.h"
#include "storage/model/item_sum.h"
#include "storage/model/shard.h"

namespace kinfs {

/// The changes that one batch makes to the sums.
class SumChanges {
 public:
  /// Returns the digest noted last for the item; null if none was noted.
  const std::optional<Digest128>* noted(ItemKind kind, const Bytes& item_key) const;
  /// Notes an item's digests before and after the batch; nullopt: no such item.
  void note(ItemKind kind, Bytes item_key, const std::optional<Digest128>& before,
            const std::optional<Digest128>& after);
  void add(const LeafId& leaf, const ItemSum& more);

 private:
  friend class SumTrees;
  std::map<std::pair<ItemKind, Bytes>, std::optional<Digest128>> items_;
  std::map<LeafId, ItemSum> leaves_;  // what is added
};

class SumTrees {
 public:
  using Leaves = std::vector<std::pair<LeafId, ItemSum>>;
  ItemSum root(ItemKind kind, std::uint16_t partition) const;
  LeafSums leaves(ItemKind kind, std::uint16_t partition) const;
  /// Returns the leaves that `changes` touches, with the changes applied.
  Leaves with(const SumChanges& changes) const;
  /// Sets these leaves, and returns their former values.
  Leaves set(const Leaves& leaves);

 private:
  using Tree = std::vector<ItemSum>;  // the leaves, then the root; empty if the partition never had an item
  const Tree& tree(ItemKind kind, std::uint16_t partition) const;
  std::vector<Tree> trees_ = std::vector<Tree>(3 * std::size_t{kPartitions});
};

/// Returns the leaf of an item, by its key.
LeafId leaf_id(ItemKind kind, ByteView item_key);

/// A leaf on the disk: kind | be16 partition | leaf, and be64 items | digest.
Bytes leaf_key(const LeafId& id);
Bytes encode_leaf(const ItemSum& sum);
Result<std::pair<LeafId, ItemSum>> decode_leaf(ByteView key, ByteView value);

}  // namespace kinfs
