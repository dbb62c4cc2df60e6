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
  /// About the size of a row with the largest small file.
  static constexpr std::size_t kLeastBytes = 16 << 10;

  /// Whether one more message may go.
  bool is_open() const { return under_way_ < bytes_; }
  /// A gift should end after the row that reaches this size, so that several are under way.
  std::size_t gift_bytes() const { return bytes_ / 4; }
  /// A fetch counts as that much: the largest row of late.
  std::size_t fetch_bytes() const { return fetch_bytes_; }
  /// A fetch has brought a row of that size.
  void fetched(std::size_t bytes) { fetch_bytes_ = std::max({bytes, fetch_bytes_ * 3 / 4, kLeastFetchBytes}); }

  /// Each call must be followed by one of answered() or lost(), with the same size.
  void sent(std::size_t bytes) { under_way_ += bytes; }
  void answered(std::size_t bytes, std::int64_t took_ms) {
    least_ms_ = std::min(least_ms_, took_ms);
    const auto extra_ms = took_ms - least_ms_;
    // The smallest window hardly delays anything. If the delay lasts, the line itself has become slower.
    late_ = bytes_ == kLeastBytes && extra_ms >= kQuickMs ? std::min(late_ + 1, kLasting) : 0;
    if (late_ == kLasting) least_ms_ = std::max(least_ms_, std::min(took_ms, kSlowLineMs));
    // A window that is not used says nothing about the line.
    if (extra_ms < kQuickMs && 2 * under_way_ >= bytes_) bytes_ += bytes;
    if (extra_ms > 2 * kQuickMs) bytes_ = std::max(bytes_ - std::min(bytes_, bytes), kLeastBytes);
    under_way_ -= bytes;
  }
  /// The message was refused, or not answered in time.
  void lost(std::size_t bytes) {
    bytes_ = std::max(bytes_ / 2, kLeastBytes);
    under_way_ -= bytes;
  }

 private:
  static constexpr std::size_t kLeastFetchBytes = 512;
  static constexpr std::int64_t kQuickMs = 100;
  static constexpr std::int64_t kSlowLineMs = 500;  // bounds how far two senders can drive up each other's delay
  static constexpr int kLasting = 50;

  int late_ = 0;  // answers in a row, with the smallest window
  std::size_t bytes_ = kLeastBytes;
  std::size_t fetch_bytes_ = kLeastBytes;
  std::size_t under_way_ = 0;
  std::int64_t least_ms_ = std::numeric_limits<std::int64_t>::max();
};

}  // namespace kinfs::cluster
