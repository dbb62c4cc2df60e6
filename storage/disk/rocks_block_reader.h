// Reads the block at an entry of the index, and checks it: by its SHA-256, or by the sums of its pages.
//
// All calls fail with kCorrupt if bytes are missing or wrong. Threading: any.
#pragma once

#include <mutex>
#include <optional>
#include <set>

#include "storage/disk/block_files.h"
#include "storage/disk/rocks_page_sums.h"
#include "storage/disk/rocks_patches.h"

namespace kinfs {

class RocksBlockReader {
 public:
  /// All of them must outlive the reader.
  RocksBlockReader(const BlockFiles& files, const RocksPatches& patches, RocksPageSums& sums)
      : files_(files), patches_(patches), sums_(sums) {}

  /// Leaves the check to the caller.
  Result<Bytes> unchecked(const BlockLocation& at, const Digest256& hash, BlockRange range) const;
  /// Checks the SHA-256.
  Result<SharedBytes> whole(const BlockLocation& at, const BlockKey& key) const;
  /// Reads only the pages of `range`, if their sums are known.
  Result<SharedBytes> part(const BlockLocation& at, const BlockKey& key, BlockRange range) const;
  /// Returns the sums of the block `key`, which `patch` makes of the one at `base`, if they prove the writer's `sum`.
  /// Otherwise only all of the bytes can tell.
  std::optional<PageSums> sums_after(const BlockLocation& base, const BlockKey& key, const BlockPatch& patch,
                                     Checksum sum) const;

 private:
  /// A patch would hand the damage on to a block of which nobody knows it.
  void note_damage(const BlockLocation& at) const;
  bool has_met_damage(const BlockLocation& at) const;

  const BlockFiles& files_;
  const RocksPatches& patches_;
  RocksPageSums& sums_;
  mutable std::mutex mutex_;
  mutable std::set<BlockFiles::Position> damaged_;  // guarded by mutex_
};

}  // namespace kinfs
