// Limits how much background work is under way to a peer, so that requests of users are not held up.
//
// The limit is a window that goes by the extra delay, as in LEDBAT (RFC 6817, section 2.4). An item takes longer than
// at best when something queues at the peer, at its disk, or on the way. The window grows while that extra time is
// below kTargetMs, and shrinks above. The items of the window delay each other too, so the window stays small where one
// item takes long.
//
// Threading: none.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <utility>

namespace kinfs::cluster {

class Pacer {
 public:
  static constexpr std::int64_t kTargetMs = 3;
  static constexpr double kMost = 16;
  static constexpr std::int64_t kMostFar = 32;
  /// The window is never smaller than `least`. Use one Pacer for items that take about equally long, else the small
  /// ones make the large ones look delayed.
  explicit Pacer(double least = 1) : least_(least), window_(least) {}
  std::size_t window() const { return static_cast<std::size_t>(window_); }
  /// The same for a line that may be long, and whose bytes a Window limits. Its delay varies by more than kTargetMs,
  /// and one item a millisecond holds up neither host.
  std::size_t far_window() const {
    const auto least_ms = std::min(least_ms_, last_least_ms_);
    return std::max(window(), least_ms == kUnknown ? 0 : static_cast<std::size_t>(std::min(least_ms, kMostFar)));
  }
  /// An item was confirmed `took_ms` after it was sent.
  void confirmed(std::int64_t took_ms, std::int64_t now_ms) {
    if (now_ms - minute_ms_ >= 60'000) {
      minute_ms_ = now_ms;
      last_least_ms_ = std::exchange(least_ms_, kUnknown);
    }
    least_ms_ = std::min(least_ms_, took_ms);
    const auto extra_ms = took_ms - std::min(least_ms_, last_least_ms_);
    const auto off = static_cast<double>(kTargetMs - extra_ms) / kTargetMs;
    // Grows by one after a whole window without delay, and shrinks with each delayed item.
    window_ = std::clamp(window_ + (off > 0 ? off / window_ : std::max(off, -1.0)), least_, kMost);
  }
  /// An item was not confirmed in time.
  void lost() { window_ = std::max(window_ / 2, least_); }

 private:
  static constexpr std::int64_t kUnknown = std::numeric_limits<std::int64_t>::max();
  double least_;
  double window_;
  std::int64_t minute_ms_ = 0;
  std::int64_t least_ms_ = kUnknown, last_least_ms_ = kUnknown;  // shortest time in this minute, and in the last one
};

}  // namespace kinfs::cluster
