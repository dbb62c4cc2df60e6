// The free space of a store's disk, and the reserve that writes must leave there; see rocks_store.h.
//
// Threading: take() on the thread that writes; the other functions on any.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <string>

#include "storage/base/result.h"
#include "storage/disk/store.h"

namespace kinfs {

/// Blocks must leave twice the reserve free, so that rows still fit.
inline constexpr std::uint64_t kBlockReserves = 2;

/// Returns the reserve of a disk: enough to flush all buffers, or a quarter of a smaller disk.
constexpr std::uint64_t reserve_of(std::uint64_t total_bytes) {
  constexpr std::uint64_t kReserveBytes = 64 << 20;
  return std::min(kReserveBytes, total_bytes / 4);
}
/// Returns the bytes that a write must leave free: `reserves`, and `buffered` bytes that the database has yet to write.
constexpr std::uint64_t left_free_by_write(std::uint64_t total_bytes, std::uint64_t reserves, std::uint64_t buffered) {
  // The bound holds all buffers, except on a tiny disk. There, rows must still fit when blocks do not.
  return reserves * reserve_of(total_bytes) + std::min(buffered, reserve_of(total_bytes) / 4 * 3);
}
/// Returns the size of the largest write that leaves so much free on a disk.
constexpr std::uint64_t room_for_write(const StoreUsage& disk, std::uint64_t reserves, std::uint64_t buffered = 0) {
  return disk.free_bytes - std::min(disk.free_bytes, left_free_by_write(disk.total_bytes, reserves, buffered));
}
/// Returns the free space at which a full host takes blocks again. It fills its disk to the brim, so without a margin
/// each temporary file would start a comparison.
constexpr std::uint64_t free_when_not_full(std::uint64_t total_bytes) {
  return kBlockReserves * reserve_of(total_bytes) + std::min<std::uint64_t>(total_bytes / 64, 256 << 20);
}
/// Returns the space that programs are not promised, beside the reserves: with less left, a write asks for more.
constexpr std::uint64_t slack_of(std::uint64_t total_bytes) { return reserve_of(total_bytes) / 4; }
/// Returns the bytes of files that fit on a disk, once `ready_bytes` of its blocks have given way.
constexpr std::uint64_t free_for_programs(StoreUsage disk, std::uint64_t ready_bytes) {
  constexpr std::uint64_t kBytesPerIndexByte = 64;
  disk.free_bytes += disk.frees_in_vain ? 0 : ready_bytes;
  const auto bytes = room_for_write(disk, kBlockReserves, slack_of(disk.total_bytes));
  return bytes - bytes / kBytesPerIndexByte;
}
/// Returns the free space that a disk will show once its file system has caught up with the store; see late_space.h.
constexpr std::uint64_t free_soon(const StoreUsage& disk) {
  return disk.free_bytes + (std::uint64_t{disk.late_kib} << 10);
}
/// Whether enough of that space is missing that a write should wait for it.
constexpr bool has_late_space(const StoreUsage& disk) { return disk.late_kib >= 1024; }
/// Returns the size and the free space of the disk of `path`, and whether it is full; zeros if the kernel does not
/// tell.
StoreUsage usage_of_disk(const std::string& path);

/// Whether `batch` makes each of its rows smaller than it is in `store`, as the truncation of a file does.
bool shrinks_rows(const Batch& batch, const Reader& store);

class DiskRoom {
 public:
  /// Counts `bytes` as written to the disk of `path`. Fails with kNoSpace unless they leave that many reserves free,
  /// and with kIo. `buffered`: bytes that the database has yet to write, which must fit beside the reserves.
  Result<void> take(const std::string& path, std::uint64_t bytes, std::uint64_t reserves, std::uint64_t buffered = 0);
  /// Whether the disk is so full that `buffered` may matter.
  bool is_short() const { return free_ <= kBlockReserves * reserve_of(total_); }

 private:
  std::chrono::steady_clock::time_point seen_{};
  std::uint64_t free_ = 0, total_ = 0;
};

}  // namespace kinfs
