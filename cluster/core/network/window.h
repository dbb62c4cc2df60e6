// Limits the bytes that are under way to or from a roaming host, whose line may be thin.
//
// All other messages wait behind these bytes. So the window begins with one message, doubles with each quick round
// trip, and shrinks when round trips take long.
//
// Threading: none.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <limits>

#include "storage/model/version.h"

namespace kinfs::cluster {

class Window {
 public:
  struct Rules {
    std::size_t least_bytes = 0, most_bytes = 0;
    std::int64_t quick_ms = 0;  // twice as long is slow
    /// Only the time beyond the shortest round trip counts, and a window that is hardly used does not grow.
    bool goes_by_extra_delay = false;
  };
  static constexpr Rules kForBlocks{BlockTree::kLeafBytes, 4 << 20, 400, false};
  /// For comparisons. Until its first copy is complete, a host asks the others for each name, and the answers wait
  /// behind these rows. The smallest window is about the size of a row with the largest small file.
  static constexpr Rules kForRows{16 << 10, std::numeric_limits<std::size_t>::max(), 100, true};

  explicit Window(const Rules& rules) : rules_(rules) {}
  /// Whether one more message may go, beside `more_bytes` that sent() was not told of.
  bool is_open(std::size_t more_bytes = 0) const { return under_way_ + more_bytes < bytes_; }
  bool has_grown() const { return bytes_ > rules_.least_bytes; }
  std::size_t bytes() const { return bytes_; }
  std::size_t bytes_under_way() const { return under_way_; }
  /// A fetch of unknown size counts as that much: the largest one of late.
  std::size_t fetch_bytes() const { return fetch_bytes_; }
  void fetched(std::size_t bytes) { fetch_bytes_ = std::max({bytes, fetch_bytes_ * 3 / 4, kLeastFetchBytes}); }

  /// Each call must be followed by one of ended(), with the same size.
  void sent(std::size_t bytes) { under_way_ += bytes; }
  void ended(std::size_t bytes) { under_way_ -= bytes; }
  /// A message got its receipt or its answer `took_ms` after it was sent. Call it before ended().
  void answered(std::size_t bytes, std::int64_t took_ms) {
    const auto delay_ms = rules_.goes_by_extra_delay ? extra_ms(took_ms) : took_ms;
    const bool is_used = !rules_.goes_by_extra_delay || 2 * under_way_ >= bytes_;
    if (delay_ms < rules_.quick_ms && is_used) bytes_ = std::min(bytes_ + bytes, rules_.most_bytes);
    if (delay_ms > 2 * rules_.quick_ms) bytes_ = std::max(bytes_ - std::min(bytes_, bytes), rules_.least_bytes);
  }
  /// A message was refused, or not answered in time.
  void lost() { bytes_ = std::max(bytes_ / 2, rules_.least_bytes); }
  /// Begins with the smallest window again. Call it after a pause: the host may be on another line by then.
  void restart() { bytes_ = rules_.least_bytes; }

 private:
  static constexpr std::size_t kLeastFetchBytes = 512;
  static constexpr std::int64_t kSlowLineMs = 500;  // bounds how far two senders can drive up each other's delay
  static constexpr int kLasting = 50;

  std::int64_t extra_ms(std::int64_t took_ms) {
    least_ms_ = std::min(least_ms_, took_ms);
    const auto out = took_ms - least_ms_;
    // The smallest window hardly delays anything. If the delay lasts, the line itself has become slower.
    late_ = !has_grown() && out >= rules_.quick_ms ? std::min(late_ + 1, kLasting) : 0;
    if (late_ == kLasting) least_ms_ = std::max(least_ms_, std::min(took_ms, kSlowLineMs));
    return out;
  }

  Rules rules_;
  std::size_t bytes_ = rules_.least_bytes;
  std::size_t fetch_bytes_ = rules_.least_bytes;
  std::size_t under_way_ = 0;
  int late_ = 0;  // answers in a row, with the smallest window
  std::int64_t least_ms_ = std::numeric_limits<std::int64_t>::max();
};

}  // namespace kinfs::cluster
