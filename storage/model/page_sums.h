// Checksums of the pages of a block. With them a host checks just the pages that it reads or changes. They find damage,
// and are no defence against somebody who may write to the disk.
//
// The bytes of the sums, with numbers of 4 bytes, big-endian: the size of the block; then for each 4 KiB, the low 32
// bits of their XXH3.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

#include "storage/base/checksum.h"
#include "storage/model/block_patch.h"

namespace kinfs {

class PageSums {
 public:
  static constexpr std::uint32_t kPageBytes = 4096;

  static PageSums of(ByteView block);
  /// Returns nullopt unless encode() has made `bytes`.
  static std::optional<PageSums> decode(ByteView bytes);
  const Bytes& encode() const { return bytes_; }
  /// The size of the block.
  std::uint32_t size() const { return size_; }

  /// Returns the whole pages in which `range` lies.
  BlockRange pages_of(BlockRange range) const;
  /// Whether the block has `bytes` in `pages`, a result of pages_of().
  bool match(BlockRange pages, ByteView bytes) const;

  /// Returns what the block has in a range, unchecked.
  using ReadRange = std::function<Result<Bytes>(BlockRange)>;
  /// Returns the sums of what `patch` makes of this block. Reads only the pages that the patch changes in part, and
  /// fails if that does. Damage in these pages gives wrong sums, so compare the result with the writer's checksum.
  Result<PageSums> after(const BlockPatch& patch, const ReadRange& read) const;

  /// The writer's checksum of the block with the SHA-256 `hash`. It can be verified without the unchanged pages.
  Checksum checksum(const Digest256& hash) const { return checksum_of(hash, bytes_); }

 private:
  explicit PageSums(std::uint32_t size);
  /// `pages` begin at `offset`.
  void set(std::uint32_t offset, ByteView pages);

  std::uint32_t size_;
  Bytes bytes_;
};

/// Whether `block` has the SHA-256 `hash`. Goes by the writer's `checksum` of either kind, if there is one.
bool has_hash(ByteView block, const Digest256& hash, Checksum checksum);

}  // namespace kinfs
