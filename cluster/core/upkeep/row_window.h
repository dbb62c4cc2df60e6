// Limits the bytes of rows that a comparison has under way to or from a roaming host, whose line may be thin.
//
// Until its first copy is complete, that host asks the others for each name. The answers wait behind these rows. So the
// window begins with one full row, and grows only while round trips take little longer than the shortest one.
//
// Threading: none.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <limits>

namespace kinfs::cluster {

class RowWindow {
 public:
  /// About the size of a row with the largest small file. A fetch counts as that much, since its size is unknown.
  static constexpr std::size_t kFullRowBytes = 16 << 10;

  /// Whether one more message may go.
  bool is_open() const { return under_way_ < bytes_; }
  /// A message should end after the row that reaches this size, so that several are under way.
  std::size_t message_bytes() const { return bytes_ / 4; }
  void sent(std::size_t bytes) { under_way_ += bytes; }
  /// Call it once for each sent(), when the message is answered or given up.
  void ended(std::size_t bytes, std::int64_t took_ms) {
    least_ms_ = std::min(least_ms_, took_ms);
    const auto extra_ms = took_ms - least_ms_;
    // A window that is not used says nothing about the line.
    if (extra_ms < kQuickMs && 2 * under_way_ >= bytes_) bytes_ += bytes;
    if (extra_ms > 2 * kQuickMs) bytes_ = std::max(bytes_ - std::min(bytes_, bytes), kFullRowBytes);
    under_way_ -= bytes;
  }

 private:
  static constexpr std::int64_t kQuickMs = 100;

  std::size_t bytes_ = kFullRowBytes;
  std::size_t under_way_ = 0;
  std::int64_t least_ms_ = std::numeric_limits<std::int64_t>::max();
};

}  // namespace kinfs::cluster
