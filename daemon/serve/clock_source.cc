#include "daemon/serve/clock_source.h"

#include <unistd.h>

#include <cstdlib>
#include <ctime>
#include <fstream>

namespace kinfs::daemon {
namespace {

bool has_clock_of_hypervisor(const std::string& root) {
  std::ifstream sources(root + "/sys/devices/system/clocksource/clocksource0/available_clocksource");
  for (std::string source; sources >> source;) {
    if (source == "kvm-clock" || source == "xen") return true;
  }
  return false;
}

bool hardware_clock_agrees(std::time_t wall_s, const std::string& root) {
  constexpr std::int64_t kMostApartS = 300;
  constexpr std::int64_t kEarliestS = 1'767'225'600;  // 2026: without a battery it begins years before
  std::int64_t hardware_s = 0;
  std::ifstream(root + "/sys/class/rtc/rtc0/since_epoch") >> hardware_s;
  std::tm local{};  // a hardware clock may keep the local time
  if (hardware_s < kEarliestS || ::localtime_r(&wall_s, &local) == nullptr) return false;
  return std::abs(hardware_s - wall_s) <= kMostApartS || std::abs(hardware_s - local.tm_gmtoff - wall_s) <= kMostApartS;
}

}  // namespace

bool is_wall_clock_set(std::int64_t wall_ms, const std::string& root) {
  return ::access((root + "/run/systemd/timesync/synchronized").c_str(), F_OK) == 0 || has_clock_of_hypervisor(root) ||
         hardware_clock_agrees(wall_ms / 1000, root);
}

}  // namespace kinfs::daemon
