// Where the nodes of a tree of blocks (BlockTree) lie, and what they name.
#pragma once

#include <algorithm>
#include <cstdint>
#include <set>
#include <vector>

#include "storage/model/key.h"
#include "storage/model/version.h"

namespace kinfs::cluster {

/// Stands for content that is all zeros. No block has this hash.
inline constexpr Digest256 kHole{};
static_assert(BlockTree::kFanOut * BlockTree::kLeafBytes == kSpanBytes);

/// Spans below one node of that level.
inline std::uint64_t spans_below(std::uint8_t level) {
  std::uint64_t spans = 1;
  for (; level > 1; --level) spans *= BlockTree::kFanOut;
  return spans;
}

/// Where node `index` of a level lies, which is where the content below it begins.
inline std::uint64_t span_of(std::uint8_t level, std::uint64_t index) {
  return level == 0 ? index / BlockTree::kFanOut : index * spans_below(level);
}

/// Returns the partitions in which a file of `size` bytes may have blocks.
inline std::set<std::uint16_t> partitions_of_file(const Bytes& file_id, std::uint64_t size) {
  std::set<std::uint16_t> out;
  for (std::uint64_t span = 0; span <= size / kSpanBytes && out.size() < kPartitions; ++span)
    out.insert(partition_of(kVolumeHome, block_partition_key({kVolumeHome, file_id, span, {}})));
  return out;
}

/// Returns kHole beyond the last child.
inline Digest256 child(const Bytes& node, std::uint64_t index) {
  Digest256 out{};
  if ((index + 1) * out.size() > node.size()) return out;
  std::copy_n(node.begin() + static_cast<std::ptrdiff_t>(index * out.size()), out.size(), out.begin());
  return out;
}

/// A node or a leaf of a BlockTree.
struct Subtree {
  std::uint8_t level = 0;   // 0: a leaf
  std::uint64_t index = 0;  // among those of its level
  Digest256 hash{};
};

/// Lists what lies right below `top`, whose block holds `bytes`. Holes are left out, and a leaf has no children.
inline std::vector<Subtree> children(const Subtree& top, const Bytes& bytes) {
  std::vector<Subtree> out;
  for (std::uint64_t i = 0; top.level > 0 && i < BlockTree::kFanOut; ++i) {
    const auto hash = child(bytes, i);
    if (hash == kHole) continue;
    out.push_back({static_cast<std::uint8_t>(top.level - 1), top.index * BlockTree::kFanOut + i, hash});
  }
  return out;
}

}  // namespace kinfs::cluster
