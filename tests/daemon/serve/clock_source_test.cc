#include "daemon/serve/clock_source.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>

namespace kinfs::daemon {
namespace {

TEST(ClockSource, TheClockIsSetByABatteryOrByAServer) {
  constexpr std::int64_t kNowS = 1'800'000'000, kYear2010S = 1'262'304'000;
  const std::filesystem::path root = testing::TempDir() + "clock-source-" + std::to_string(::getpid());
  const auto write = [&](const char* name, auto value) {
    std::filesystem::create_directories((root / name).parent_path());
    std::ofstream(root / name) << value << '\n';
  };
  const auto is_set = [&](std::int64_t wall_s, std::int64_t hardware_s) {
    write("sys/class/rtc/rtc0/since_epoch", hardware_s);
    return is_wall_clock_set(wall_s * 1000, root);
  };
  EXPECT_FALSE(is_wall_clock_set(kNowS * 1000, root));
  EXPECT_TRUE(is_set(kNowS, kNowS));
  EXPECT_TRUE(is_set(kNowS, kNowS + 100));
  EXPECT_FALSE(is_set(kNowS, 20));
  EXPECT_FALSE(is_set(kNowS - 30'000, kNowS));
  EXPECT_FALSE(is_set(kYear2010S, kYear2010S));
  const auto* sources = "sys/devices/system/clocksource/clocksource0/available_clocksource";
  write(sources, "tsc kvm-clock");
  EXPECT_TRUE(is_set(kNowS, 20));
  write(sources, "arch_sys_counter");
  EXPECT_FALSE(is_set(kNowS, 20));
  write("run/systemd/timesync/synchronized", 0);
  EXPECT_TRUE(is_set(kNowS, 20));
  std::filesystem::remove_all(root);
}

}  // namespace
}  // namespace kinfs::daemon
