// Tests the reasons that `kinfs status` gives for its exit code 1.
#include "daemon/serve/attention.h"

#include "../../cluster/core_fixture.h"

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
  Reasons reasons(const HostTroubles& host = {}) const { return needs_attention(node.value(), "host1", host); }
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
  EXPECT_EQ(reasons(), Reasons{"host1 has changes that have reached no near host"});
}

TEST_F(AttentionTest, OtherHostsReportTheirTroubles) {
  start();
  receive(NodeId{2}, 0, cluster::Pong{.full = true});
  receive(NodeId{3}, 0, cluster::Pong{.owes = 1, .lacks = true});
  EXPECT_EQ(reasons(),
            (Reasons{"host2 has a full disk", "host3 is incomplete", "host3 keeps changes that others lack"}));
}

TEST_F(AttentionTest, AHostWithAnEmptyDiskIsIncomplete) {
  const cluster::Disk empty;
  cluster::Node fresh(config, empty, 1);
  ASSERT_TRUE(fresh.start(now));
  EXPECT_EQ(needs_attention(fresh, "host1", {}).back(), "host1 is incomplete");
}

TEST_F(AttentionTest, EachTroubleOfThisHostHasItsWords) {
  start();
  hear_peers();
  EXPECT_EQ(reasons({.is_disk_full = true}), Reasons{"host1 has a full disk"});
  EXPECT_EQ(reasons({.saves_fail = true}), Reasons{"host1 has failed writes"});
  EXPECT_EQ(reasons({.is_database_damaged = true}), Reasons{"host1 has a damaged database"});
  EXPECT_EQ(reasons({.has_kept_database = true}), Reasons{"host1 has a kept database"});
  EXPECT_EQ(reasons({.is_clock_wrong = true}), Reasons{"a clock is wrong"});
}

}  // namespace
}  // namespace kinfs::daemon
