// The pacing rate fills a line, and keeps the queue of its modem short.
#include "cluster/net/pacing.h"

#include <gtest/gtest.h>

#include <algorithm>

namespace kinfs::cluster {
namespace {

/// A line with a modem that buffers a second. A sender that is not paced fills that buffer.
struct Line {
  double rate = 500'000;
  std::int64_t round_trip_us = 20'000;
  double queued = 0, carried = 0;
  std::optional<std::uint64_t> pacing_rate = std::nullopt;
  std::int64_t now_ms = 2000, longest_queue_ms = 0, shortest_queue_ms = 0;

  /// Returns the part of the line that was used.
  double run(int seconds) {
    carried = 0;
    longest_queue_ms = 0;
    shortest_queue_ms = 1000;
    for (int step = 0; step < 10 * seconds; ++step, now_ms += 100) {
      queued += (pacing_rate ? static_cast<double>(*pacing_rate) : 2 * rate) / 10;
      const auto delivered = std::min(queued, rate / 10);
      queued = std::min(queued - delivered, rate);
      carried += delivered;
      const auto queue_ms = static_cast<std::int64_t>(1000 * queued / rate);
      longest_queue_ms = std::max(longest_queue_ms, queue_ms);
      shortest_queue_ms = std::min(shortest_queue_ms, queue_ms);
      pacing_rate = next_pacing_rate(
          {round_trip_us + 1000 * queue_ms, round_trip_us, static_cast<std::uint64_t>(10 * delivered), pacing_rate},
          now_ms);
    }
    return carried / (rate * seconds);
  }
};

TEST(Pacing, LinesOfAllKindsAreFullAndHaveAShortQueue) {
  for (const double rate : {125'000, 500'000, 12'500'000}) {
    for (const std::int64_t round_trip_us : {2'000, 20'000, 600'000}) {
      Line line{rate, round_trip_us};
      line.run(10);
      EXPECT_GT(line.run(120), 0.95) << rate << " " << round_trip_us;
      EXPECT_LT(line.longest_queue_ms, 150) << rate << " " << round_trip_us;
    }
  }
}

TEST(Pacing, TheRateFollowsALineThatChanges) {
  Line line;
  line.run(10);
  line.rate /= 4;
  line.run(5);
  line.run(10);
  EXPECT_LT(line.longest_queue_ms, 150);
  line.rate *= 40;
  line.run(5);
  EXPECT_GT(line.run(10), 0.95);
}

TEST(Pacing, TheQueueEmptiesEachMinuteSoThatTheKernelKnowsTheLine) {
  Line line;
  line.run(10);
  line.run(60);
  EXPECT_LT(line.shortest_queue_ms, 10);
}

TEST(Pacing, ALineWithoutAQueueIsNotPaced) { EXPECT_FALSE(next_pacing_rate({30'000, 200, 100'000'000, {}}, 5000)); }

TEST(Pacing, ABurstAfterAPauseIsNotTakenForTheLine) {
  EXPECT_LT(next_pacing_rate({30'000, 20'000, 40'000'000, 500'000}, 5000), 600'000U);
}

TEST(Pacing, AQueueThatOthersFillDoesNotStopTheConnection) {
  std::optional<std::uint64_t> rate;
  for (int step = 0; step < 100; ++step) rate = next_pacing_rate({900'000, 20'000, rate.value_or(500'000), rate}, 5000);
  EXPECT_EQ(rate, 80'000U);
}

}  // namespace
}  // namespace kinfs::cluster
