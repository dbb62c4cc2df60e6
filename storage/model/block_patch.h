// A patch describes a block by its differences from another one, its *base*, of the same file and span.
//
// A patch is only a shorter way to send or keep a block. The block's name stays the hash of all of its bytes.
//
// The bytes of a patch, with numbers of 4 bytes, big-endian: the hash of the base; the size of the block; then any
// number of edits, each an offset, a length and that many bytes. The base is first cut to the size, or filled up with
// zeros.
#pragma once

#include <cstdint>
#include <vector>

#include "storage/base/result.h"
#include "storage/model/key.h"

namespace kinfs {

/// Returns the patch that makes `block` of `base`; null if it would save little.
SharedBytes make_patch(const Digest256& base_hash, ByteView base, ByteView block);

/// A patch that was checked. It borrows the bytes from which it was parsed.
class BlockPatch {
 public:
  /// Fails with kCorrupt if `bytes` are no patch.
  static Result<BlockPatch> parse(ByteView bytes);

  const Digest256& base() const { return base_; }
  BlockKey base_of(const BlockKey& key) const { return {key.volume, key.file_id, key.span, base_}; }
  std::uint32_t size() const { return size_; }
  /// Returns the ranges that the patch has bytes for.
  std::vector<BlockRange> edits() const;
  /// Turns the bytes that the base has in `range` into those that the block has there.
  void apply(Bytes& bytes, BlockRange range = {}) const;

 private:
  Digest256 base_{};
  std::uint32_t size_ = 0;
  ByteView edits_;
};

}  // namespace kinfs
