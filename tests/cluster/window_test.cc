// Tests the windows for rows and for blocks on lines of a given speed.
#include "cluster/core/network/window.h"

#include <gtest/gtest.h>

namespace kinfs::cluster {
namespace {

constexpr std::size_t kRowBytes = 4096;

/// Sends rows until the window is closed. Returns their number.
int fill(Window& window, std::size_t bytes = kRowBytes) {
  int rows = 0;
  for (; window.is_open(); ++rows) window.sent(bytes);
  return rows;
}

/// Keeps the window full for `answers` rows, of which each needs `row_ms` of the line. Returns how many were under way.
int run(Window& window, int answers, std::int64_t trip_ms, double row_ms) {
  int rows = fill(window);
  const auto answer = [&] {
    window.answered(kRowBytes, trip_ms + static_cast<std::int64_t>(rows-- * row_ms));
    window.ended(kRowBytes);
  };
  for (; answers > 0; --answers) {
    answer();
    rows += fill(window);
  }
  const int under_way = rows;
  while (rows > 0) answer();
  return under_way;
}

TEST(RowWindow, AThinLineIsUsedAndNotFlooded) {
  Window window(Window::kForRows);
  const int rows = run(window, 1000, 20, 16);  // 2 Mbit/s
  EXPECT_GT(rows * 16, 20);
  EXPECT_LT(rows * 16, 300);
}

TEST(RowWindow, AFastLineWithALongRoundTripIsFilled) {
  Window window(Window::kForRows);
  EXPECT_GT(run(window, 1000, 600, 0.3) * 0.3, 90);  // 100 Mbit/s
}

TEST(RowWindow, ItGrowsAgainOnALineThatHasBecomeSlower) {
  Window window(Window::kForRows);
  run(window, 20, 20, 0.3);
  EXPECT_EQ(run(window, 40, 400, 0.3), 4);
  EXPECT_GT(run(window, 1000, 400, 0.3), 100);
}

TEST(RowWindow, LostMessagesShrinkIt) {
  Window window(Window::kForRows);
  run(window, 100, 20, 0.3);
  for (int rows = fill(window); rows > 0; --rows) {
    window.lost();
    window.ended(kRowBytes);
  }
  EXPECT_EQ(fill(window), 4);
}

TEST(RowWindow, AnUnusedWindowDoesNotGrow) {
  Window window(Window::kForRows);
  for (int i = 0; i < 100; ++i) {
    window.sent(kRowBytes);
    window.answered(kRowBytes, 20);
    window.ended(kRowBytes);
  }
  EXPECT_EQ(fill(window), 4);
}

TEST(RowWindow, SmallRowsAreFetchedManyAtATime) {
  Window window(Window::kForRows);
  for (int i = 0; i < 20; ++i) window.fetched(200);
  EXPECT_EQ(fill(window, window.fetch_bytes()), 32);
  window.fetched(10'000);
  EXPECT_EQ(window.fetch_bytes(), 10'000U);
}

TEST(BlockWindow, ItGoesByTheWholeRoundTripAndStaysWithinItsBounds) {
  constexpr std::size_t kBlockBytes = BlockTree::kLeafBytes;
  Window window(Window::kForBlocks);
  window.answered(kBlockBytes, 600);
  EXPECT_FALSE(window.has_grown());
  for (int i = 0; i < 100; ++i) window.answered(kBlockBytes, 50);
  EXPECT_EQ(window.bytes(), Window::kForBlocks.most_bytes);
  for (int i = 0; i < 100; ++i) window.answered(kBlockBytes, 900);
  EXPECT_EQ(fill(window, kBlockBytes), 1);
}

TEST(BlockWindow, ARestartKeepsWhatIsUnderWay) {
  Window window(Window::kForBlocks);
  window.answered(BlockTree::kLeafBytes, 50);
  window.sent(BlockTree::kLeafBytes);
  EXPECT_TRUE(window.is_open());
  window.restart();
  EXPECT_FALSE(window.is_open());
}

}  // namespace
}  // namespace kinfs::cluster
