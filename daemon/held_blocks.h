// Finds out whether this host has all blocks of a large file. It asks no other host, and counts as no use of the file.
//
// A file may have millions of blocks, so each call looks at one node of its tree.
//
// Threading: the thread of the node.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "cluster/core/node.h"
#include "storage/store.h"

namespace kinfs::daemon {

/// A node or a leaf of a BlockTree.
struct Subtree {
  std::uint8_t level = 0;   // 0: a leaf
  std::uint64_t index = 0;  // among those of its level
  Digest256 hash{};
};

/// Looks for the top block of `subtree` in volume home, and for the leaves right below it. Returns nullopt if one of
/// them is missing, or the top block cannot be read. Otherwise returns the subtrees that are still to be looked at.
std::optional<std::vector<Subtree>> look_for_blocks(const cluster::Node& node, const Reader& store,
                                                    const Bytes& file_id, const Subtree& subtree);

}  // namespace kinfs::daemon
