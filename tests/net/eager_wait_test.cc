// Tests when a mount polls, and how much time it may waste on that.
#include "cluster/net/eager_wait.h"

#include <gtest/gtest.h>

namespace kinfs::cluster {
namespace {

class EagerWaitTest : public testing::Test {
 protected:
  /// Waits for an event that comes after `us`. Returns whether the thread has slept.
  bool sleeps_for(std::int64_t us) {
    const auto due_us = now_us + us;
    bool has_slept = false;
    const int events = eager.wait(1000, [&](int timeout_ms) {
      if (now_us >= due_us) return 1;
      has_slept = timeout_ms != 0;
      polled_us += has_slept ? 0 : 1;
      now_us = has_slept ? due_us : now_us + 1;
      return has_slept ? 1 : 0;
    });
    EXPECT_EQ(events, 1);
    return has_slept;
  }

  std::int64_t now_us = 0;
  std::int64_t polled_us = 0;
  EagerWait eager{[this] { return now_us; }};
};

TEST_F(EagerWaitTest, OneLongWaitDoesNotEndThePolling) {
  for (int round = 0; round < 100; ++round) {
    EXPECT_FALSE(sleeps_for(30));
    EXPECT_TRUE(sleeps_for(5000));
  }
}

TEST_F(EagerWaitTest, SlowEventsCostLittlePolling) {
  constexpr std::int64_t kRounds = 10'000;
  for (int round = 0; round < kRounds; ++round) {
    EXPECT_TRUE(sleeps_for(5000));
    EXPECT_FALSE(sleeps_for(0));  // it was there already
  }
  EXPECT_LT(polled_us / kRounds, 5);
}

TEST_F(EagerWaitTest, PollingBeginsAgainWhenEventsComeFast) {
  for (int round = 0; round < 1000; ++round) sleeps_for(5000);
  for (unsigned round = 0; round < EagerWait::kMostSleeps; ++round) sleeps_for(30);
  for (int round = 0; round < 100; ++round) EXPECT_FALSE(sleeps_for(30));
}

}  // namespace
}  // namespace kinfs::cluster
