// Where the nodes of a tree of blocks (BlockTree) lie, and what they name.
#pragma once

#include <algorithm>
#include <cstdint>

#include "storage/key.h"
#include "storage/version.h"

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

/// Returns kHole beyond the last child.
inline Digest256 child(const Bytes& node, std::uint64_t index) {
  Digest256 out{};
  if ((index + 1) * out.size() > node.size()) return out;
  std::copy_n(node.begin() + static_cast<std::ptrdiff_t>(index * out.size()), out.size(), out.begin());
  return out;
}

}  // namespace kinfs::cluster
