// PauseWatch, with a clock that the test sets.
#include "cluster/net/pause_watch.h"

#include <gtest/gtest.h>

namespace kinfs::cluster {
namespace {

class Pauses : public testing::Test {
 protected:
  std::int64_t look_at(std::optional<std::int64_t> lead) {
    lead_ms = lead;
    return watch.missed_ms(now_ms += 60'000);
  }

  std::optional<std::int64_t> lead_ms = 0;
  std::int64_t now_ms = 0;
  int readings = 0;
  PauseWatch watch{[this] {
    ++readings;
    return lead_ms;
  }};
};

TEST_F(Pauses, AYearOfDriftIsNoPause) {
  for (std::int64_t minute = 0; minute < 525'600; ++minute) ASSERT_EQ(look_at(30 * minute - minute % 2 * 999), 0);
}

TEST_F(Pauses, APauseIsToldOnceAlsoAfterAFailedReading) {
  EXPECT_EQ(look_at(std::nullopt), 0);
  EXPECT_EQ(look_at(5000), 5000);
  EXPECT_EQ(look_at(5000), 0);
}

TEST_F(Pauses, AClockThatWasSetBackHidesNoLaterPause) {
  EXPECT_EQ(look_at(-3'600'000), 0);
  EXPECT_EQ(look_at(-3'590'000), 10'000);
}

TEST_F(Pauses, TheClockIsReadTwentyTimesASecond) {
  readings = 0;
  for (; now_ms < 1000; ++now_ms) watch.missed_ms(now_ms);
  EXPECT_EQ(readings, 20);
}

}  // namespace
}  // namespace kinfs::cluster
