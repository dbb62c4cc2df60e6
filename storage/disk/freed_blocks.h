// The places of erased blocks, from their erasure until the file system shows their space as free.
//
// Threading: any thread; free() on one at a time.
#pragma once

#include <chrono>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "storage/disk/block_files.h"
#include "storage/disk/disk_room.h"
#include "storage/disk/late_space.h"

namespace kinfs {

class FreedBlocks {
 public:
  void add(const std::vector<BlockLocation>& places) {
    const std::lock_guard lock(mutex_);
    places_.insert(places_.end(), places.begin(), places.end());
  }
  /// Returns the places that were added since the last call.
  std::vector<BlockLocation> take() {
    const std::lock_guard lock(mutex_);
    return std::exchange(places_, {});
  }
  /// See BlockFiles::free(). `path` lies on the disk of `blocks`.
  void free(std::vector<BlockLocation> places, BlockFiles& blocks, const std::string& path) {
    constexpr std::uint64_t kShortBytes = 1ULL << 30;        // with more than that free, nothing waits for the space
    constexpr std::uint64_t kLeastCommittedBytes = 1 << 20;  // an fsync must not wait for a commit that gains nothing
    if (places.empty()) return;
    std::uint64_t bytes = 0;
    for (const auto& at : places) bytes += at.length;
    std::unique_lock lock(mutex_);
    is_freeing_ = true;
    lock.unlock();
    const auto before = usage_of(blocks, path);
    blocks.free(std::move(places));
    if (before.free_bytes < kShortBytes && bytes >= kLeastCommittedBytes) blocks.commit_freed();
    const auto after = usage_of(blocks, path);
    lock.lock();
    is_freeing_ = false;
    late_.freed(before, after, bytes, now_ms());
  }
  /// See LateSpace::complete().
  void complete(StoreUsage& usage) {
    const std::lock_guard lock(mutex_);
    auto copy = late_;  // a reading from the middle of free() must not count later
    (is_freeing_ ? copy : late_).complete(usage, now_ms());
  }

 private:
  static StoreUsage usage_of(const BlockFiles& blocks, const std::string& path) {
    auto usage = usage_of_disk(path);
    usage.block_bytes = blocks.bytes();
    return usage;
  }
  static std::int64_t now_ms() {
    return std::chrono::steady_clock::now().time_since_epoch() / std::chrono::milliseconds(1);
  }

  std::mutex mutex_;
  std::vector<BlockLocation> places_;
  LateSpace late_;
  bool is_freeing_ = false;
};

}  // namespace kinfs
