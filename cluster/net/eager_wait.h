// Waits for events, and polls for a moment before it sleeps. A program's next system call, or the own daemon's answer,
// usually comes within that moment. Waking a sleeping processor for it takes longer than the work itself.
//
// Polling in vain costs energy, and the time of a processor that others may need. So each further poll in vain doubles
// the number of waits that sleep at once.
//
// Threading: one thread.
#pragma once

#include <cstdint>
#include <functional>
#include <utility>

namespace kinfs::cluster {

class EagerWait {
 public:
  static constexpr std::int64_t kPollUs = 100;
  static constexpr unsigned kMostSleeps = 63;  // between two polls

  /// `now_us` reads a monotonic clock.
  explicit EagerWait(std::function<std::int64_t()> now_us) : now_us_(std::move(now_us)) {}

  /// Returns the last result of `look`. That waits for at most the given milliseconds, and returns 0 if nothing came.
  int wait(int timeout_ms, const std::function<int(int timeout_ms)>& look);

 private:
  std::function<std::int64_t()> now_us_;
  unsigned sleeps_left_ = 0;  // before the next poll
  unsigned next_sleeps_ = 0;  // if that is in vain
};

}  // namespace kinfs::cluster
