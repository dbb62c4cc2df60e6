// Sums over the rows and blocks of a partition. Replicas compare the sums to find differences without reading
// everything; see sum_trees.h.
#pragma once

#include <array>
#include <bitset>
#include <cstdint>

#include "storage/base/bytes.h"

namespace kinfs {

/// The kinds of items that replicas compare.
enum class ItemKind : std::uint8_t { kRow = 1, kBlock = 2 };

/// The number of some items, and the XOR of their digests, which does not depend on their order.
struct ItemSum {
  std::uint64_t items = 0;
  Digest128 digest{};
  void add(const Digest128& item);
  /// Returns the difference of two sums. The digest is the same both ways; the count is modulo 2^64.
  ItemSum operator-(const ItemSum& other) const;
  bool operator==(const ItemSum&) const = default;
};

// Finding ten different rows among a million costs some 1.7 KiB for each: 1 KiB for the leaves of their partition,
// and the keys of the eight items of one leaf. Half as many leaves, or twice as many, cost the same.
inline constexpr std::size_t kLeaves = 128;  // of a partition's rows, and of its blocks
using LeafSums = std::array<ItemSum, kLeaves>;
using LeafSet = std::bitset<kLeaves>;
/// Returns the leaf of an item, by its key.
std::uint8_t leaf_of(ByteView item_key);

struct LeafId {
  ItemKind kind = ItemKind::kRow;
  std::uint16_t partition = 0;
  std::uint8_t leaf = 0;
  auto operator<=>(const LeafId&) const = default;
};

}  // namespace kinfs
