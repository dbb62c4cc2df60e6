// Tests that the log names hosts, and stays short over weeks.
#include "daemon/serve/host_log.h"

#include "../../cluster/core_fixture.h"

namespace kinfs::daemon {
namespace {

class HostLogTest : public cluster::CoreTest {
 protected:
  void SetUp() override {
    config.members_grow = true;
    config.quorum = {3, 0, 0};
    start();
    log.emplace(*node, [this](bool is_warning, const std::string& line) {
      lines.push_back(line);
      warnings += is_warning;
    });
  }
  /// Lets two seconds pass, in which host2 answers or not.
  void pass(bool answers_probes) {
    for (int turn = 0; turn < 20; ++turn) {
      if (answers_probes) receive(NodeId{2}, 0, cluster::Pong{});
      tick(100);
    }
    log->look(now.mono_ms);
  }
  void remove(const std::string& host, cluster::ChangeMemberRequest::Change how) {
    node->request(1, cluster::ChangeMemberRequest{host, how, true, 1, ""}, 4000, now);
    run();
    log->look(now.mono_ms);
  }

  std::optional<HostLog> log;
  std::vector<std::string> lines;
  int warnings = 0;
};

TEST_F(HostLogTest, AHostThatComesAndGoesDoesNotFloodTheLog) {
  for (int turn = 0; turn <= 60; ++turn) pass(turn % 2 == 0);
  ASSERT_EQ(std::ssize(lines), HostLog::kMostLines);
  EXPECT_EQ(lines[0], "host2 (test) is up");
  EXPECT_EQ(lines[1], "host2 (test) does not answer");
  EXPECT_NE(lines.back().find("comes and goes"), std::string::npos);
  log->look(now.mono_ms + 3'600'000);
  EXPECT_EQ(lines.back(), "host2 (test) is up");
}

TEST_F(HostLogTest, OnlyAnAbsenceThatOutlastsARestartIsAWarning) {
  constexpr auto kRestartMs = HostLog::kRestartMinutes * 60'000;
  for (const bool is_up : {true, false, true}) pass(is_up);
  log->look(now.mono_ms + kRestartMs);
  pass(false);
  log->look(now.mono_ms + kRestartMs - 1);
  EXPECT_EQ(warnings, 0);
  log->look(now.mono_ms + kRestartMs);
  log->look(now.mono_ms + 3 * kRestartMs);
  EXPECT_EQ(warnings, 1);
  EXPECT_TRUE(lines.back().starts_with("host2 (test) has not answered for 5 minutes"));
}

TEST_F(HostLogTest, LostAndStolenHostsAreNamedOnce) {
  remove("host3", cluster::ChangeMemberRequest::Change::kExcuse);
  for (int message = 0; message < 100; ++message) log->heard(NodeId{3}, now.mono_ms);
  log->heard(NodeId{2}, now.mono_ms);
  remove("host3", cluster::ChangeMemberRequest::Change::kBan);
  ASSERT_EQ(lines.size(), 3u);
  EXPECT_EQ(lines[0], "host3 was removed as lost, on host1");
  EXPECT_TRUE(lines[1].ends_with("kinfs remove-host host3"));
  EXPECT_TRUE(lines[2].starts_with("host3 is shut out"));
}

TEST(RefusalLog, AMonthOfRefusalsTakesFewLinesAndHidesNoOtherHost) {
  constexpr std::int64_t kMonthMs = 30LL * 86'400'000;
  cluster::RefusalLog refusals;
  int count = 0;
  for (std::int64_t ms = 0; ms < kMonthMs; ms += 30'000) count += refusals.refused("laptop", ms).has_value();
  EXPECT_GE(count, 30);
  EXPECT_LE(count, 40);
  EXPECT_EQ(refusals.refused("another", kMonthMs), "another");
  count = 0;
  for (int host = 0; host < 1000; ++host) count += refusals.refused(std::to_string(host), kMonthMs).has_value();
  EXPECT_LE(count, static_cast<int>(cluster::RefusalLog::kMostKinds));
}

}  // namespace
}  // namespace kinfs::daemon
