#include "cluster/net/pause_watch.h"

#ifdef __x86_64__
#include <cpuid.h>
#endif

#include <fstream>
#include <random>
#include <string>

#include "cluster/net/event_loop.h"

namespace kinfs::cluster {
namespace {

/// A real clock may be slow to read, as on an I2C bus, and tells nothing here.
bool has_virtual_clock() {
  std::string driver;
  std::ifstream("/sys/class/rtc/rtc0/name") >> driver;
#ifdef __x86_64__
  constexpr unsigned kHasHypervisor = 1U << 31;
  unsigned unused = 0, features = 0;
  if (__get_cpuid(1, &unused, &unused, &features, &unused) != 0 && (features & kHasHypervisor) != 0)
    return !driver.empty();
#endif
  return driver == "rtc-pl031";  // the clock of virtual arm64 machines
}

}  // namespace

std::optional<std::int64_t> hypervisor_lead_ms() {
  constexpr std::int64_t kLongestReadMs = 500;
  static const bool is_virtual = has_virtual_clock();
  for (int attempt = 0; is_virtual && attempt < 2; ++attempt) {  // the process may be stopped between its readings
    const auto before_ms = EventLoop::mono_ms();
    std::uint32_t seconds = 0;
    if (!(std::ifstream("/sys/class/rtc/rtc0/since_epoch") >> seconds)) break;
    if (EventLoop::mono_ms() - before_ms < kLongestReadMs) return std::int64_t{seconds} * 1000 - before_ms;
  }
  return std::nullopt;
}

std::uint64_t fresh_random() {
  std::random_device device;
  std::seed_seq seeds{device(), device(), static_cast<unsigned>(hypervisor_lead_ms().value_or(0))};
  return std::mt19937_64(seeds)();
}

std::int64_t PauseWatch::missed_ms(std::int64_t now_ms) {
  if (now_ms < next_look_ms_) return 0;
  next_look_ms_ = now_ms + kLookEveryMs;
  const auto lead_ms = lead_ms_();
  if (!lead_ms) return 0;
  const auto missed_ms = *lead_ms - std::exchange(last_ms_, lead_ms).value_or(*lead_ms);
  return missed_ms >= kLeastPauseMs ? missed_ms : 0;
}

}  // namespace kinfs::cluster
