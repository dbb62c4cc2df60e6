#include "storage/disk/disk_room.h"

#include <fmt/format.h>
#include <sys/statvfs.h>

#include <algorithm>

namespace kinfs {

StoreUsage usage_of_disk(const std::string& path) {
  StoreUsage usage;
  struct statvfs fs {};
  if (::statvfs(path.c_str(), &fs) == 0) {
    usage.total_bytes = static_cast<std::uint64_t>(fs.f_blocks - fs.f_bfree + fs.f_bavail) * fs.f_frsize;  // not root's
    usage.free_bytes = static_cast<std::uint64_t>(fs.f_bavail) * fs.f_frsize;
    usage.full = usage.free_bytes < kBlockReserves * reserve_of(usage.total_bytes) + kMaxBlockBytes;
  }
  return usage;
}

bool shrinks_rows(const Batch& batch, const Reader& store) {
  const auto weight = [](const Row& row) {
    std::size_t sum = 0;
    for (const auto& version : row.versions) sum += version.value.size() + (version.tree ? kMaxBlockBytes : 0);
    return sum;
  };
  return !batch.rows.empty() && std::ranges::all_of(batch.rows, [&](const auto& one) {
    return !one.second.is_live() || weight(one.second) < store.get(one.first).map(weight).value_or(0);
  });
}

Result<void> DiskRoom::take(const std::string& path, std::uint64_t bytes, std::uint64_t reserves,
                            std::uint64_t buffered) {
  constexpr std::uint64_t kLookAgainBytes = 1 << 20;
  const auto now = std::chrono::steady_clock::now();
  const auto needed = [&] { return bytes + left_free_by_write(total_, reserves, buffered); };
  if (total_ == 0 || now - seen_ > std::chrono::milliseconds(100) || free_ < needed() + kLookAgainBytes) {
    struct statvfs fs {};
    if (::statvfs(path.c_str(), &fs) != 0) return fail(Errc::kIo, "cannot ask for the free space of " + path);
    total_ = static_cast<std::uint64_t>(fs.f_blocks) * fs.f_frsize;
    free_ = static_cast<std::uint64_t>(fs.f_bavail) * fs.f_frsize;
    seen_ = now;
  }
  if (free_ < needed()) {
    return fail(Errc::kNoSpace, fmt::format("{}: {} MiB are left on its disk, and {} MiB must stay free; free some "
                                            "space there, or add a host",
                                            path, free_ >> 20, (needed() - bytes) >> 20));
  }
  free_ -= bytes;
  return {};
}

}  // namespace kinfs
