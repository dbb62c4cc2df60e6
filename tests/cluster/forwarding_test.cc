// Exclusive puts among four hosts. Each host keeps all rows, but only three own each row and vote on it.
#include "cluster/core/layout/layout.h"
#include "core_fixture.h"

namespace kinfs::cluster {
namespace {

class FourKeepersTest : public CoreTest {
 protected:
  static constexpr NodeId kFourth{4};

  FourKeepersTest() {
    config.members.push_back({kFourth, "host4", "test", Bytes(32, 4)});
    config.rule = PlacementRule::kRowsEverywhere;
    start();
    hear_all();
  }
  void hear_all() {
    hear_peers();
    receive(kFourth, 0, Pong{});
  }
  PutRequest put_not_owned_by(NodeId keeper) {
    const Layout layout(node->layouts().head());
    Bytes directory = "d";
    while (layout.owns(keeper, shard_of(kVolumeKv, directory))) directory += "d";
    return {kVolumeKv, directory, {RowPut{"lock", {}, {version("v")}, {}}}, {.exclusive = true}};
  }
};

// That host may be cut off right after the answer, and then reads its own copy.
TEST_F(FourKeepersTest, TheHostThatForwardsAPutIsSentTheRowBeforeTheAnswer) {
  receive(kFourth, 50, Forward{put_not_owned_by(kFourth)});
  bool has_row = false;
  for (; !sent.empty() && !std::holds_alternative<ForwardReply>(sent.front().body); sent.pop_front()) {
    const auto message = sent.front();
    if (!is_one_of<WriteRows, HandOver>(message.body)) continue;
    has_row |= message.to == kFourth;
    receive(message.to, message.id, WriteRowsReply{});
  }
  EXPECT_TRUE(next<ForwardReply>(0));
  EXPECT_TRUE(has_row);
}

// A coordinator that has restarted answers all probes, and never the put.
TEST_F(FourKeepersTest, TheNextOwnerIsAskedSoonAfterOneTimeoutOfASilentCoordinator) {
  node->request(1, put_not_owned_by(config.self), 4000, now);
  run();
  const auto first = next<Forward>(0);
  ASSERT_TRUE(first);
  const auto forward_within = [&](std::uint32_t ms) {
    for (const auto end_ms = now.mono_ms + ms; now.mono_ms < end_ms; tick()) hear_all();
    return next<Forward>(0);
  };
  EXPECT_FALSE(forward_within(config.request_timeout_ms)) << "the coordinator may wait that long for a replica";
  const auto second = forward_within(config.request_timeout_ms / 4);
  ASSERT_TRUE(second);
  EXPECT_NE(second->to, first->to);
}

}  // namespace
}  // namespace kinfs::cluster
