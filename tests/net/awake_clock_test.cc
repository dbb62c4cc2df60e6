#include "cluster/net/awake_clock.h"

#include <gtest/gtest.h>

#include "cluster/net/event_loop.h"

namespace kinfs::cluster {
namespace {

TEST(AwakeClock, ShortGapsCountAndAStandstillDoesNot) {
  AwakeClock clock(1000);
  EXPECT_EQ(clock.read(1400), 1400);
  EXPECT_EQ(clock.read(1800), 1800);
  EXPECT_EQ(clock.read(3'600'000), 1800);
  EXPECT_EQ(clock.read(3'600'010), 1810);
}

TEST(AwakeClock, AnAnnouncedWaitCountsToItsEnd) {
  AwakeClock clock(0);
  clock.will_wait(0, 2000);
  EXPECT_EQ(clock.read(100), 100);
  EXPECT_EQ(clock.read(2100), 2100);
  clock.will_wait(2100, 2000);
  EXPECT_EQ(clock.read(60'000), 4100);
}

TEST(AwakeClock, AWaitThatHasEndedEarlyHidesNoStandstill) {
  AwakeClock clock(0);
  clock.will_wait(0, 5000);
  clock.will_wait(10, 0);
  EXPECT_EQ(clock.read(4000), 10);
}

TEST(AwakeClock, ALoopAtRestSkipsItsTimersAndItsTimeCounts) {
  constexpr std::int64_t kRestMs = 2 * AwakeClock::kStandstillMs;
  EventLoop loop;
  const auto began_ms = awake_ms();
  std::int64_t ticked_ms = 0;
  loop.rest_by([] { return kRestMs; });
  loop.every(1, [&] {
    ticked_ms = awake_ms();
    loop.stop();
  });
  loop.run();
  EXPECT_GE(ticked_ms - began_ms, kRestMs);
}

}  // namespace
}  // namespace kinfs::cluster
