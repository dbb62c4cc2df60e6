// Finds out whether this host has all blocks of a large file. It asks no other host, and counts as no use of the file.
//
// A file may have millions of blocks, so each call looks at one node of its tree.
//
// Threading: the thread of the node.
#pragma once

#include <optional>
#include <vector>

#include "cluster/core/node.h"
#include "cluster/core/upkeep/tree_shape.h"
#include "storage/disk/store.h"

namespace kinfs::daemon {

using cluster::Subtree;

/// Looks for the top block of `subtree` in volume home, and for the leaves right below it. Returns nullopt if one of
/// them is missing, or the top block cannot be read. Otherwise returns the subtrees that are still to be looked at.
std::optional<std::vector<Subtree>> look_for_blocks(const cluster::Node& node, const Reader& store,
                                                    const Bytes& file_id, const Subtree& subtree);

}  // namespace kinfs::daemon
