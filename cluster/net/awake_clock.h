// The clock of deadlines: it leaves out the time in which this process stood still.
//
// A laptop's lid closes in the middle of a call, and opens the next morning. By the machine's clocks every deadline has
// passed then, although nobody had a chance to answer. CLOCK_MONOTONIC leaves out a suspend, but neither SIGSTOP, nor a
// frozen cgroup, nor a paused virtual machine. So this clock goes by its own readings: a gap between two of them is a
// standstill, unless the process has said that it would wait for so long.
//
// A waiter must therefore read the clock more often than kStandstillMs, or announce its wait. Ages, leases and caches
// need the time that has really passed, and use EventLoop::mono_ms().
#pragma once

#include <cstdint>

namespace kinfs::cluster {

/// The rule by itself. `real_ms` is a clock that never stops. Threading: none.
class AwakeClock {
 public:
  static constexpr std::int64_t kStandstillMs = 500;  // shorter gaps count as time

  explicit AwakeClock(std::int64_t real_ms) : due_ms_(real_ms) {}
  /// Returns `real_ms` less all standstills.
  std::int64_t read(std::int64_t real_ms);
  /// The next reading may come `wait_ms` from now. Replaces the last announcement.
  void will_wait(std::int64_t real_ms, std::int64_t wait_ms);

 private:
  std::int64_t due_ms_;  // the time of the last reading, or the end of the announced wait
  std::int64_t slept_ms_ = 0;
};

// The clock of this process, for any thread.

struct AwakeTime {
  std::int64_t ms = 0;
  std::int64_t slept_ms = 0;  // all standstills; the sum of both is EventLoop::mono_ms()
};
AwakeTime awake_time();
inline std::int64_t awake_ms() { return awake_time().ms; }
/// See AwakeClock::will_wait.
void will_wait(std::int64_t wait_ms);

}  // namespace kinfs::cluster
