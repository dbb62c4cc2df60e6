#include "storage/model/dot_dates.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <random>

namespace kinfs {
namespace {

DotDates::Range undated_range(std::uint64_t node, std::uint64_t after, std::uint64_t last, Hlc date) {
  return {{NodeId{node}, Dot::kFirstUndated + after, Dot::kFirstUndated + last}, date};
}

TEST(DotDates, EachDotHasItsEarliestDateInAnyOrderOfMerges) {
  std::mt19937_64 random(1);
  std::vector<DotDates::Range> all(200);
  for (auto& range : all) {
    const auto after = random() % 20 * 10;
    range = undated_range(random() % 3, after, after + 1 + random() % 10,
                          random() % 3 == 0 ? DotDates::kNone : Hlc{1 + random() % 9});
  }
  DotDates at_once, one_by_one;
  EXPECT_TRUE(at_once.merge(all));
  std::ranges::shuffle(all, random);
  for (const auto& range : all) one_by_one.merge({&range, 1});
  EXPECT_TRUE(std::ranges::equal(at_once.ranges(), one_by_one.ranges()));
  EXPECT_FALSE(at_once.merge(all));
  for (std::uint64_t i = 0; i < 1000; ++i) {
    const Dot dot{NodeId{i % 4}, Dot::kFirstUndated + 1 + i / 4};
    Hlc earliest = DotDates::kNone;
    for (const auto& [dots, date] : all) {
      if (dots.key == dot.node && dots.after < dot.counter && dot.counter <= dots.last)
        earliest = std::min(earliest, date);
    }
    EXPECT_EQ(at_once.date_of(Version{.dot = dot}), earliest) << i;
  }
}

TEST(DotDates, TenYearsOfStartsWithoutANetworkTakeOneRangeEach) {
  std::vector<DotDates::Range> all;
  for (std::uint64_t day = 1; day <= 3650; ++day) {
    all.push_back(undated_range(1, day << 40, (day << 40) + 500, DotDates::kNone));
    all.push_back(undated_range(1, day << 40, (day << 40) + 500, Hlc{day}));
  }
  DotDates dates;
  dates.merge(all);
  EXPECT_EQ(dates.ranges().size(), 3650U);
  const auto bytes = encode_dot_dates(dates);
  EXPECT_EQ(bytes.size(), 3650U * 38);
  EXPECT_EQ(decode_dot_dates(bytes).value(), dates);
  EXPECT_FALSE(decode_dot_dates(bytes.substr(0, bytes.size() - 1)));
  EXPECT_NE(dates, DotDates());
}

TEST(DotDates, WrongRangesAreRefused) {
  for (const auto& range : {undated_range(1, 5, 5, Hlc{1}), undated_range(1, 5, 6, Hlc{}),
                            undated_range(1, 5, Dot::kFirstUndated, Hlc{1}), DotDates::Range{{NodeId{1}, 5, 6}}}) {
    DotDates dates;
    dates.merge({&range, 1});
    EXPECT_FALSE(decode_dot_dates(encode_dot_dates(dates)));
  }
}

}  // namespace
}  // namespace kinfs
