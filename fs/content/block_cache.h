// The cache of blocks in a mount's memory.
//
// Threading: the owner's strand.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "client/client.h"
#include "client/task.h"
#include "storage/base/bytes.h"
#include "storage/base/lru_map.h"

namespace kinfs::fs {

inline constexpr std::size_t kAllBlocksInFlight = 64;  // of all files of a mount

/// kStreamed: blocks that are read ahead or written whole. The kernel keeps their pages, so the mount needs them at
/// most once more: soon, or at fsync if the hosts that confirmed a block have lost it.
enum class BlockUse : std::uint8_t { kKept, kStreamed };

/// Blocks that this mount has read or written lately, shared by all files. The size is bounded, and the oldest go
/// first. Streamed blocks have a smaller part of their own. If they were all kept, each would take memory touched
/// for the first time, a page fault for each 4 KiB: the first 64 MiB written to a mount took a third longer.
class BlockCache {
 public:
  explicit BlockCache(std::size_t limit_bytes) : limit_bytes_(limit_bytes) {}
  SharedBytes find(const Digest256& hash);
  void insert(const Digest256& hash, SharedBytes bytes, BlockUse use);
  /// Drops a block that a write has replaced, so that the next one can use its memory.
  void forget(const Digest256& hash) { kept_.erase(hash); }
  /// Drops all blocks but those of `needed`.
  void keep_only(const std::vector<Digest256>& needed);
  std::size_t bytes() const { return kept_.bytes() + streamed_.bytes(); }
  /// As Client::get_block; does not use the cache. On a thin line a block may wait for others longer than one call
  /// lasts. So a call that times out is repeated, some times, as long as other blocks arrive.
  Task<Result<SharedBytes>> get_block(Client& client, BlockKey key);

  AsyncSemaphore slots{kAllBlocksInFlight};  // for blocks that are sent

 private:
  struct HashOfDigest {
    std::size_t operator()(const Digest256& d) const;
  };

  std::size_t limit_bytes_;  // of kept_
  LruMap<Digest256, SharedBytes, HashOfDigest> kept_, streamed_;
  std::uint64_t arrived_ = 0;  // through get_block
};

}  // namespace kinfs::fs
