// The file in which the position of the scrub outlasts a restart.
#include "daemon/serve/scrub_place.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>

#include "daemon/serve/loop_platform.h"
#include "fs/format/keys.h"
#include "sim/mem_store.h"
#include "storage/model/record_codec.h"

namespace kinfs::daemon {
namespace {

class ScrubPlaceTest : public testing::Test {
 protected:
  void SetUp() override {
    std::string pattern = testing::TempDir() + "/scrub.XXXXXX";
    folder = ::mkdtemp(pattern.data());
  }
  void TearDown() override { std::filesystem::remove_all(folder); }
  /// Runs a node whose scrub stands at `position`, and returns what the next start reads.
  cluster::ScrubPosition after_run(const cluster::ScrubPosition& position, bool is_closed) const {
    cluster::NodeConfig config;
    config.self = NodeId{1};
    config.cluster_id = Bytes(16, 'c');
    config.members.push_back({config.self, "host", "test", Bytes(32, 'k')});
    config.scrub_from = position;
    MemStore store;
    cluster::EventLoop loop;
    cluster::Node node(config, store, 1);
    EXPECT_TRUE(node.start(machine_time()));
    {
      LoopPlatform platform(loop, store, {});
      ScrubPlace place(node, platform, folder);
      place.tick();
      if (is_closed) place.close();
    }
    return ScrubPlace::read(folder);
  }

  std::string folder;
};

TEST_F(ScrubPlaceTest, ANewPartitionIsWrittenAtOnceAndAKeyAtTheClose) {
  const cluster::ScrubPosition first{7, ItemKind::kRow, Bytes("a \n\0key", 7)};
  const cluster::ScrubPosition later{7, ItemKind::kBlock, Bytes(3000, 'k')};
  EXPECT_EQ(after_run(first, false), first);
  EXPECT_EQ(after_run(later, false), first);
  EXPECT_EQ(after_run(later, true), later);
}

TEST_F(ScrubPlaceTest, TheNameOfAFileIsLeftOut) {
  const auto key = row_key_bytes({kVolumeHome, fs::partition_key(fs::root_directory()), fs::sort_key("secret")});
  EXPECT_EQ(after_run({7, ItemKind::kRow, key}, true).after + "secret", key);
}

TEST_F(ScrubPlaceTest, ADamagedFileLeadsToAnEarlierPosition) {
  EXPECT_EQ(ScrubPlace::read(folder), cluster::ScrubPosition{});
  for (const auto* text : {"", "words", "1024 blocks 00", "-1", "99999999999 rows 00"}) {
    std::ofstream(folder + "/scrub") << text;
    EXPECT_EQ(ScrubPlace::read(folder), cluster::ScrubPosition{}) << text;
  }
  for (const auto* text : {"7\n", "7 rows 0g"}) {
    std::ofstream(folder + "/scrub") << text;
    EXPECT_EQ(ScrubPlace::read(folder), cluster::ScrubPosition{.partition = 7}) << text;
  }
}

}  // namespace
}  // namespace kinfs::daemon
