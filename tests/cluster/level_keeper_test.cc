// Tests when one node raises the format level, and whom it refuses afterwards.
#include "core_fixture.h"

namespace kinfs::cluster {
namespace {

class Levels : public CoreTest {
 protected:
  static constexpr auto kOld = FormatLevel::kLineages;
  static constexpr auto kNew = FormatLevel::kFacts;

  /// The disk is that of an older release.
  void upgrade() {
    start();
    config.reads = kNew;
    start();
  }
  void says(std::uint64_t host, HostLevels reads, FormatLevel level = kOld, Body body = Pong{}) {
    Message message{NodeId{host}, config.self, 0, node->layout(), 1000, Hlc::from_ms(now.wall_ms), std::move(body)};
    message.reads = reads;
    message.level = level;
    node->receive(std::move(message), now);
    run();
  }
  std::vector<NodeId> behind() const {
    std::vector<NodeId> out;
    for (const auto& [host, reads] : node->levels().behind) out.push_back(host);
    return out;
  }
};

TEST_F(Levels, ANewClusterStartsAtTheLatest) {
  config.members.resize(1);
  config.reads = kNew;
  start();
  EXPECT_EQ(disk.meta().value()->level, kNew);
}

TEST_F(Levels, MembersNeedNotBeOnTogether) {
  upgrade();
  says(2, {kNew, kNew});
  start();
  tick(config.mounts_call_ms);
  EXPECT_EQ(node->format_level(), kOld);
  EXPECT_EQ(behind(), std::vector{NodeId{3}});
  says(3, {kNew, kNew});
  EXPECT_EQ(disk.meta().value()->level, kNew);
  EXPECT_TRUE(behind().empty());
}

TEST_F(Levels, WordsArePassedOnAndTheLastOneCounts) {
  upgrade();
  tick(config.mounts_call_ms);
  says(3, {kOld, kOld});
  Gossip gossip;
  gossip.level_words[NodeId{3}] = {{kNew, kNew}, Hlc::from_ms(now.wall_ms - 1)};
  says(2, {kNew, kNew}, kOld, gossip);
  EXPECT_EQ(node->format_level(), kOld);
  gossip.level_words[NodeId{3}].said = Hlc::from_ms(now.wall_ms + 1);
  says(2, {kNew, kNew}, kOld, gossip);
  EXPECT_EQ(node->format_level(), kNew);
}

TEST_F(Levels, AnOlderMountHoldsItBack) {
  upgrade();
  says(2, {kNew, kNew});
  says(3, {kNew, kNew});
  for (int calls = 0; calls < 100; ++calls) {
    tick(10'000);
    ASSERT_EQ(node->meet_client(kOld, now), kOld);
  }
  EXPECT_EQ(behind(), std::vector{config.self});
  tick(config.mounts_call_ms);
  EXPECT_EQ(node->meet_client(kOld, now), kNew);
}

TEST_F(Levels, AFullDiskOnlyDelaysTheRecord) {
  upgrade();
  disk.full = true;
  says(2, {kNew, kNew}, kNew);
  disk.full = false;
  tick(2000);
  EXPECT_EQ(disk.meta().value()->level, kNew);
}

TEST_F(Levels, AnOlderDaemonIsRefusedAfterwards) {
  upgrade();
  says(2, {kNew, kNew}, kNew);
  sent.clear();
  says(3, {kOld, kOld}, kOld, ReadRow{{kVolumeHome, "p", "name"}});
  EXPECT_TRUE(sent.empty());
  EXPECT_EQ(behind(), std::vector{NodeId{3}});
  config.reads = kOld;
  const auto started = Node(config, disk, 1).start(now);
  ASSERT_FALSE(started);
  EXPECT_NE(started.error().text.find("upgrade kinfs"), std::string::npos);
}

}  // namespace
}  // namespace kinfs::cluster
