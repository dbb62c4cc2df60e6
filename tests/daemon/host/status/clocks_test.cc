// Which clocks are wrong: those that differ from the time on which most hosts agree.
#include "daemon/host/status/clocks.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <map>
#include <string>

namespace kinfs::daemon {
namespace {

using Ahead = std::map<std::string, std::int64_t>;

TEST(Clocks, ThoseThatAgreeAreRight) {
  for (const auto& hosts : {Ahead{{"a", 0}}, Ahead{{"a", 0}, {"b", -1500}}, Ahead{{"a", 0}, {"b", 900}, {"c", -900}}}) {
    const auto found = wrong_clocks(hosts);
    EXPECT_TRUE(found.has_majority);
    EXPECT_TRUE(found.ahead_ms.empty());
  }
}

TEST(Clocks, TheMajorityIsRight) {
  const auto other = wrong_clocks({{"a", 0}, {"b", 100}, {"c", 60'000}});
  EXPECT_TRUE(other.has_majority);
  ASSERT_EQ(other.ahead_ms.size(), 1u);
  EXPECT_NEAR(static_cast<double>(other.ahead_ms.at("c")), 60'000, 200);

  const auto own = wrong_clocks({{"a", 0}, {"b", -60'000}, {"c", -60'100}});  // a asks, and its clock is the wrong one
  EXPECT_TRUE(own.has_majority);
  ASSERT_EQ(own.ahead_ms.size(), 1u);
  EXPECT_NEAR(static_cast<double>(own.ahead_ms.at("a")), 60'000, 200);
}

TEST(Clocks, TwoThatDifferMayBothBeWrong) {
  const auto found = wrong_clocks({{"a", 0}, {"b", -3'600'000}});
  EXPECT_FALSE(found.has_majority);
  EXPECT_EQ(found.ahead_ms, (Ahead{{"b", -3'600'000}}));
}

}  // namespace
}  // namespace kinfs::daemon
