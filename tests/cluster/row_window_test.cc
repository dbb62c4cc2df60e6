// Tests the window for rows on lines of a given speed.
#include "cluster/core/upkeep/row_window.h"

#include <gtest/gtest.h>

namespace kinfs::cluster {
namespace {

constexpr std::size_t kRowBytes = 4096;

/// Sends rows until the window is closed. Returns their number.
int fill(RowWindow& window, std::size_t bytes = kRowBytes) {
  int rows = 0;
  for (; window.is_open(); ++rows) window.sent(bytes);
  return rows;
}

/// Keeps the window full for `answers` rows, of which each needs `row_ms` of the line. Returns how many were under way.
int run(RowWindow& window, int answers, std::int64_t trip_ms, double row_ms) {
  int rows = fill(window);
  const auto answer = [&] { window.answered(kRowBytes, trip_ms + static_cast<std::int64_t>(rows-- * row_ms)); };
  for (; answers > 0; --answers) {
    answer();
    rows += fill(window);
  }
  const int under_way = rows;
  while (rows > 0) answer();
  return under_way;
}

TEST(RowWindow, AThinLineIsUsedAndNotFlooded) {
  RowWindow window;
  const int rows = run(window, 1000, 20, 16);  // 2 Mbit/s
  EXPECT_GT(rows * 16, 20);
  EXPECT_LT(rows * 16, 300);
}

TEST(RowWindow, AFastLineWithALongRoundTripIsFilled) {
  RowWindow window;
  EXPECT_GT(run(window, 1000, 600, 0.3) * 0.3, 90);  // 100 Mbit/s
}

TEST(RowWindow, ItGrowsAgainOnALineThatHasBecomeSlower) {
  RowWindow window;
  run(window, 20, 20, 0.3);
  EXPECT_EQ(run(window, 40, 400, 0.3), 4);
  EXPECT_GT(run(window, 1000, 400, 0.3), 100);
}

TEST(RowWindow, LostMessagesShrinkIt) {
  RowWindow window;
  run(window, 100, 20, 0.3);
  for (int rows = fill(window); rows > 0; --rows) window.lost(kRowBytes);
  EXPECT_EQ(fill(window), 4);
}

TEST(RowWindow, AnUnusedWindowDoesNotGrow) {
  RowWindow window;
  for (int i = 0; i < 100; ++i) {
    window.sent(kRowBytes);
    window.answered(kRowBytes, 20);
  }
  EXPECT_EQ(fill(window), 4);
}

TEST(RowWindow, SmallRowsAreFetchedManyAtATime) {
  RowWindow window;
  for (int i = 0; i < 20; ++i) window.fetched(200);
  EXPECT_EQ(fill(window, window.fetch_bytes()), 32);
  window.fetched(10'000);
  EXPECT_EQ(window.fetch_bytes(), 10'000U);
}

}  // namespace
}  // namespace kinfs::cluster
