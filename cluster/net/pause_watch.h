// Notices that a virtual machine has missed time. It may have been put back to a snapshot with its memory then, and
// would use the numbers of its writes a second time.
//
// The kernel's clocks are part of a snapshot, but the hypervisor's real-time clock goes on. So the *lead* of that clock
// over CLOCK_BOOTTIME grows by the age of the snapshot. A plain pause looks the same, so a caller must only do what is
// harmless then. The VM generation ID would tell the two apart, but Debian 12 does not show it to programs.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <utility>

namespace kinfs::cluster {

/// Returns the lead, up to a second too low. Returns nullopt on real hardware, and if the clock cannot be read.
std::optional<std::int64_t> hypervisor_lead_ms();

/// Returns a random number that differs after each return to a snapshot, although the kernel's numbers may repeat.
std::uint64_t fresh_random();

/// Threading: none.
class PauseWatch {
 public:
  static constexpr std::int64_t kLeastPauseMs = 3000;  // above the error of two readings and a suspend
  static constexpr std::int64_t kLookEveryMs = 50;     // each reading calls the hypervisor

  explicit PauseWatch(std::function<std::optional<std::int64_t>()> lead_ms = hypervisor_lead_ms)
      : lead_ms_(std::move(lead_ms)), last_ms_(lead_ms_()) {}
  /// Returns the time that the machine has missed since the last look, or 0. `now_ms` is EventLoop::mono_ms().
  std::int64_t missed_ms(std::int64_t now_ms);

 private:
  std::function<std::optional<std::int64_t>()> lead_ms_;
  std::optional<std::int64_t> last_ms_;
  std::int64_t next_look_ms_ = 0;
};

}  // namespace kinfs::cluster
