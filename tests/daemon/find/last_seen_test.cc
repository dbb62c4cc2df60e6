// Tests that the time at which a host was last seen outlasts a restart, a wrong clock, and an idle disk.
#include "daemon/find/last_seen.h"

#include <gtest/gtest.h>

namespace kinfs::daemon {
namespace {

constexpr std::int64_t kSeenAtMs = 1'738'324'800'000;  // 2025-01-31T12:00:00Z
constexpr NodeId kSeenHost{2};

std::vector<cluster::PeerView> peer_heard_at(std::int64_t real_ms) {
  return {{.member = {.node = kSeenHost}, .last_heard_ms = real_ms}};
}

/// The daemon has started a minute before `wall_ms`.
Status::Host shown_after_restart(const std::vector<Sighting>& stored, std::int64_t wall_ms) {
  LastSeen seen(stored, {0, wall_ms - 60'000});
  seen.look(peer_heard_at(-1), {60'000, wall_ms});
  EXPECT_FALSE(seen.lags(0));
  Status::Host out;
  seen.complete(kSeenHost, {60'000, wall_ms}, out);
  return out;
}

TEST(LastSeen, ItOutlastsARestartAndFollowsAClockThatIsSetRight) {
  LastSeen seen({}, {});
  seen.look(peer_heard_at(1000), {1000, 5000});
  seen.look(peer_heard_at(1000), {3000, kSeenAtMs + 2000});
  const auto shown = shown_after_restart(seen.to_store(), kSeenAtMs + 500'000);
  EXPECT_EQ(shown.last_seen, "2025-01-31T12:00:00Z");
  EXPECT_EQ(shown.last_seen_age_s, 500U);
  EXPECT_FALSE(shown_after_restart({}, kSeenAtMs).last_seen);
}

TEST(LastSeen, ATimeThatCannotBeTrueHasNoAge) {
  for (const std::int64_t stored_ms : {kSeenAtMs + 900'000, std::int64_t{5000}}) {
    const auto shown = shown_after_restart({{kSeenHost, stored_ms}}, kSeenAtMs);
    EXPECT_EQ(shown.last_seen, "2025-01-31T11:59:00Z");
    EXPECT_FALSE(shown.last_seen_age_s);
  }
}

TEST(LastSeen, AHostIsStoredWhenItIsNewAndThenOnceAnHour) {
  LastSeen seen({}, {});
  const auto is_due = [&](std::int64_t heard_ms, std::int64_t now_ms) {
    seen.look(peer_heard_at(heard_ms), {now_ms, kSeenAtMs + now_ms});
    return seen.lags(LastSeen::kSaveAfterMs);
  };
  EXPECT_TRUE(is_due(0, 0));
  seen.to_store();
  EXPECT_FALSE(is_due(LastSeen::kSaveAfterMs, LastSeen::kSaveAfterMs));
  EXPECT_FALSE(is_due(LastSeen::kSaveAfterMs, 100 * LastSeen::kSaveAfterMs));
  EXPECT_TRUE(is_due(100 * LastSeen::kSaveAfterMs, 100 * LastSeen::kSaveAfterMs));
}

}  // namespace
}  // namespace kinfs::daemon
