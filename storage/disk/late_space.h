// Counts the space that a store has freed, and that its file system does not show as free yet.
//
// Btrfs and ZFS show it only after their next commit, and never while a snapshot of the disk has the bytes. A host that
// went by statfs(2) alone would evict files again and again for the same lack. So freed bytes count as *late* until the
// free space has risen by as much. If it has hardly risen after the longest commit, the host frees *in vain*.
//
// A *level* is the free space of the disk plus the bytes of the store's blocks. The store's own writes and erasures
// leave it as it is, if the file system shows them at once.
//
// Does no I/O, and has no clock. Threading: none.
#pragma once

#include <algorithm>
#include <cstdint>

#include "storage/model/records.h"

namespace kinfs {

class LateSpace {
 public:
  static constexpr std::int64_t kLongestCommitMs = 90'000;  // Btrfs commits each 30 s, and ZFS each 5 s

  /// The store has freed blocks between these two readings of its usage.
  void freed(const StoreUsage& before, const StoreUsage& after, std::uint64_t bytes, std::int64_t now_ms) {
    observe(level_of(before), now_ms);
    level_ = level_of(after);
    const auto late = std::min(bytes, level_of(before) - std::min(level_of(before), level_));
    if (bytes >= kLeastJudged && late < bytes / 2) lost_ = 0, is_in_vain_ = false;
    if (is_in_vain_) return;
    if (late_ == 0) since_ms_ = now_ms, freed_ = 0;
    late_ += late;
    freed_ += bytes;
  }
  /// Sets StoreUsage::late_kib and frees_in_vain. Needs the free space and the bytes of the blocks.
  void complete(StoreUsage& usage, std::int64_t now_ms) {
    observe(level_of(usage), now_ms);
    usage.late_kib = static_cast<std::uint32_t>(std::min<std::uint64_t>(late_ >> 10, UINT32_MAX));
    usage.frees_in_vain = is_in_vain_;
  }

 private:
  static constexpr std::uint64_t kLeastJudged = 1 << 20;
  static constexpr std::uint64_t kLeastGainedPart = 16;  // a disk that compresses gains less than it frees

  static std::uint64_t level_of(const StoreUsage& usage) { return usage.free_bytes + usage.block_bytes; }
  void observe(std::uint64_t level, std::int64_t now_ms) {
    late_ -= std::min(late_, level - std::min(level, level_));
    level_ = level;
    lowest_ = std::min(lowest_, level);
    if (level - lowest_ >= lost_ / 4 * 3) is_in_vain_ = false;  // the snapshot may be gone
    if (late_ == 0 || now_ms - since_ms_ < kLongestCommitMs) return;
    // Each vain attempt adds to `lost_`, so other programs' temporary files do not cause one attempt after the other.
    is_in_vain_ = late_ >= kLeastJudged && freed_ - late_ < freed_ / kLeastGainedPart;
    lost_ = is_in_vain_ ? lost_ + late_ : 0;
    lowest_ = level;
    late_ = 0;
  }

  std::uint64_t level_ = 0;             // as seen last
  std::uint64_t freed_ = 0, late_ = 0;  // since `since_ms_`
  std::int64_t since_ms_ = 0;
  bool is_in_vain_ = false;
  std::uint64_t lost_ = 0;    // freed in vain
  std::uint64_t lowest_ = 0;  // level since then
};

}  // namespace kinfs
