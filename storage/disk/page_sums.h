// Checksums of the pages of blocks that have matched their SHA-256. With them a read checks just the pages that it
// returns, ten times as fast. They find damage, and are no defence against somebody who may write to the disk.
//
// The sums are only in memory: 12 MiB at most, for the last 4 to 8 GiB of blocks that were written or read.
//
// Threading: any.
#pragma once

#include <cstdint>
#include <map>
#include <mutex>
#include <vector>

#include "storage/model/key.h"

namespace kinfs {

class PageSums {
 public:
  /// The sums of one block.
  struct OfBlock {
    std::uint32_t size = 0;
    std::vector<std::uint32_t> sums;  // empty: the block is not known
    /// Returns the whole pages in which `range` lies.
    BlockRange pages_of(BlockRange range) const;
    /// Whether the block has `bytes` in `pages`, a result of pages_of().
    bool match(BlockRange pages, ByteView bytes) const;
  };

  /// `block` must have the hash `hash`. Small blocks are passed over.
  void remember(const Digest256& hash, ByteView block);
  OfBlock find(const Digest256& hash);
  void forget();

 private:
  void insert(const Digest256& hash, OfBlock sums);

  std::mutex mutex_;
  std::map<Digest256, OfBlock> newer_, older_;
};

}  // namespace kinfs
