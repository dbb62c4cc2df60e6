// A *mark* is a number by which a store finds blocks that are equal or similar to a new one, in whichever file.
//
// Equal blocks have the same mark of their hash. Similar blocks share *anchors*: an anchor is the rolling hash of 64
// bytes, if its first 11 bits are zero (the gear hash of FastCDC, Xia et al. 2016). So the content alone decides where
// anchors lie, about 2 KiB apart, and an insertion before them changes none.
//
// A store records only the first and the last anchor of a block. Bytes that have shifted contain the end of one old
// block and the beginning of the next, so one of their anchors leads to each.
//
// Marks are stored. A change of their values would lose no data, but no older block would be found any more.
#pragma once

#include <cstdint>
#include <vector>

#include "storage/base/bytes.h"

namespace kinfs {

enum class BlockMark : std::uint64_t {};

inline BlockMark mark_of(const Digest256& hash) { return BlockMark{read_be64(bytes_view(hash))}; }

/// Whether a block of that size has the mark of its hash if it is stored as a patch; it has no anchors then. The nodes
/// of a tree and the last block of a log change with each small write, which their marks would make a tenth larger.
constexpr bool is_marked_as_patch(std::size_t block_bytes) { return block_bytes >= 240 << 10; }
/// Returns the first and the last anchor, as far as they are near the ends and differ. Small blocks have none.
std::vector<BlockMark> outer_anchors(ByteView block);
/// Returns all anchors in their order, without repetitions. Leaves out some in the middle if there are many more than
/// usual.
std::vector<BlockMark> all_anchors(ByteView block);

}  // namespace kinfs
