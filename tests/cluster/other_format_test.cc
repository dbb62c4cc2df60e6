// Tests that a host of another format is a host that is away.
#include "core_fixture.h"

namespace kinfs::cluster {
namespace {

class OtherFormat : public CoreTest {
 protected:
  static constexpr NodeId kPeer{2};

  void says(std::uint32_t format, Body body) {
    Message message{kPeer, config.self, 7, node->layout(), 1000, {}, std::move(body)};
    message.format = format;
    node->receive(std::move(message), now);
    run();
  }
  PeerView peer() const { return node->peers().front(); }
};

TEST_F(OtherFormat, ItsHostGetsNoAnswerAndIsNamedUntilItIsUpgraded) {
  start();
  for (const auto format : {0U, 4U, kFormatNumber + 1}) {
    for (int turn = 0; turn < 50; ++turn) {
      tick(100);
      says(format, Pong{});
    }
    sent.clear();
    says(format, ReadRow{{kVolumeHome, "folder", "name"}});
    EXPECT_TRUE(sent.empty());
    EXPECT_TRUE(peer().suspected);
    EXPECT_EQ(peer().format, format);
  }
  says(kFormatNumber, Pong{});
  EXPECT_FALSE(peer().suspected);
  EXPECT_EQ(peer().format, kFormatNumber);
}

TEST_F(OtherFormat, ItsHostIsNotTakenForLost) {
  config.members_grow = true;
  start();
  for (int turn = 0; turn < 50; ++turn) {
    tick(100);
    receive(NodeId{3}, 0, Pong{});
  }
  EXPECT_FALSE(node->needs_force(kPeer));
  says(4, Ping{});
  EXPECT_TRUE(node->needs_force(kPeer));
}

}  // namespace
}  // namespace kinfs::cluster
