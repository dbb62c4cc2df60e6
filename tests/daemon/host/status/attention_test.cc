// Tests the reasons that `kinfs status` gives for its exit code 1.
#include "daemon/host/status/attention.h"

#include "../../../cluster/core_fixture.h"
#include "daemon/host/status/node_status.h"

namespace kinfs::daemon {
namespace {

using Reasons = std::vector<std::string>;

class AttentionTest : public cluster::CoreTest {
 protected:
  /// A node without a record of an earlier start counts as incomplete.
  AttentionTest() {
    Batch batch;
    auto& meta = batch.meta.emplace();
    meta.node = config.self;
    meta.run = config.last_run;
    meta.cluster_id = config.cluster_id;
    EXPECT_TRUE(disk.apply(batch));
  }
  Reasons reasons(const StoreUsage& usage = {}, const FailedSaves& saves = {}) const {
    auto problems = node_status(node.value(), "host1", usage, saves, now).problems;
    std::ranges::stable_sort(problems, is_listed_before);
    Reasons out;
    for (const auto& problem : problems) {
      EXPECT_TRUE(problem.words.starts_with(problem.subject) && !problem.way_out.empty()) << problem.words;
      out.push_back(problem.words);
    }
    return out;
  }
  void hear_host3_alone() {
    for (int turn = 0; turn < 50; ++turn) {
      receive(NodeId{3}, 0, cluster::Pong{});
      tick(100);
    }
  }
};

TEST_F(AttentionTest, ANearHostNeedsTheOtherNearHosts) {
  start();
  EXPECT_EQ(reasons(), (Reasons{"host2 has not answered yet", "host3 has not answered yet"}));
  hear_peers();
  EXPECT_EQ(reasons(), Reasons{});
  hear_host3_alone();
  EXPECT_EQ(reasons(), Reasons{"host2 is down"});
  hint_row("key", 1);
  EXPECT_EQ(reasons(), (Reasons{"host2 is down", "host2 lacks changes that wait here"}));
}

TEST_F(AttentionTest, ARoamingHostMayBeAway) {
  config.roaming = {NodeId{2}};
  hint_row("key", 1);
  start();
  hear_host3_alone();
  EXPECT_EQ(reasons(), Reasons{});
}

TEST_F(AttentionTest, ARoamingHostNeedsOthersOnlyForItsChanges) {
  config.roaming = {config.self};
  start();
  tick(5000);
  EXPECT_EQ(reasons(), Reasons{});
  put("key", {}, {version("value")});
  for (int turn = 0; turn < 100; ++turn) tick(100);
  EXPECT_EQ(reasons(), Reasons{"host1 has changes that have not reached host2 or host3"});
}

TEST_F(AttentionTest, OtherHostsReportTheirTroubles) {
  start();
  receive(NodeId{2}, 0, cluster::Pong{.full = true});
  receive(NodeId{3}, 0, cluster::Pong{.owes = 1, .lacks = true});
  EXPECT_EQ(reasons(),
            (Reasons{"host2 has a full disk", "host3 is incomplete", "host3 keeps changes that others lack"}));
}

TEST_F(AttentionTest, TheLastWordOfAnAbsentLaptopRaisesNothing) {
  config.roaming = {NodeId{2}};
  start();
  receive(NodeId{3}, 0, cluster::Pong{});
  receive(NodeId{2}, 0, cluster::Pong{.full = true, .owes = 1, .lacks = true});
  EXPECT_EQ(reasons(), (Reasons{"host2 has a full disk", "host2 keeps changes that others lack"}));
  hear_host3_alone();
  EXPECT_EQ(reasons(), Reasons{});
}

TEST_F(AttentionTest, AHostWithAnEmptyDiskIsIncomplete) {
  const cluster::Disk empty;
  cluster::Node fresh(config, empty, 1);
  ASSERT_TRUE(fresh.start(now));
  EXPECT_EQ(node_status(fresh, "host1", {}, {}, now).problems.back().words, "host1 is incomplete");
}

TEST_F(AttentionTest, EachTroubleOfThisHostHasItsWords) {
  start();
  hear_peers();
  EXPECT_EQ(reasons({.full = true}), Reasons{"host1 has a full disk"});
  EXPECT_EQ(reasons({}, {.all = 1}), Reasons{"host1 has failed writes"});
  auto status = node_status(*node, "host1", {}, {}, now);
  status.clocks.wrong.push_back({"host2", 60'000});
  add_node_problems(*node, false, status);
  EXPECT_EQ(status.problems.at(0).words, "a clock is wrong");
}

}  // namespace
}  // namespace kinfs::daemon
