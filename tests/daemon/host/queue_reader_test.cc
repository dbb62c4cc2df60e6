// A simulated laptop whose disk fills while its mount puts ahead.
#include <gtest/gtest.h>

#include "daemon/host/host.h"
#include "sim/mount.h"

namespace kinfs::sim {
namespace {

TEST(StuckQueue, APutThatFailedBehindItCanBeRepeatedAfterALaterOne) {
  World world({.hosts = 2, .rule = kLatestRule, .roaming = 1, .has_files = true});
  SimMount mount(world, 1, [](const RowKey&, const Row&) {});
  auto& client = mount.client();
  const auto wait = [&world] { world.run_until(world.now_us() + 10'000'000); };
  const auto put = [&](const Version& version) {
    return run_to_end(world, client.put(kVolumeHome, "folder", {RowPut{"file", {}, {version}}}, {})).has_value();
  };
  const auto version_of = [&](const char* text) {
    return Version{.event = client.next_event(), .hlc = Hlc::from_ms(world.wall_ms(1)), .value = text};
  };
  wait();
  ASSERT_TRUE(run_to_end(world, mount.save(fs::kRootNode, "other", "first", {})));
  wait();
  world.fill_disk(1, true);
  ASSERT_TRUE(run_to_end(world, mount.save(fs::kRootNode, "other", "answered by the queue", {})));
  const auto failed = version_of("failed");
  ASSERT_FALSE(put(failed));
  world.fill_disk(1, false);
  wait();
  ASSERT_TRUE(put(version_of("later")));
  ASSERT_TRUE(put(failed));
  EXPECT_EQ(run_to_end(world, client.get(kVolumeHome, "folder", "file")).value().row.versions.size(), 2U);
  EXPECT_EQ(run_to_end(world, mount.read(fs::kRootNode, "other", {})), "answered by the queue");
  mount.unmount();
  wait();
}

}  // namespace
}  // namespace kinfs::sim
