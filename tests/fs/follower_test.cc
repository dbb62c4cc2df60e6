// A mount that follows the daemon of a roaming host.
#include <gtest/gtest.h>

#include <string>

#include "fs/format/keys.h"
#include "mount_fixture.h"

namespace kinfs::fs::test {
namespace {

constexpr OpenFlags kWriting{true, true, false, false};

class Following : public Hosts {
 protected:
  void SetUp() override {
    MUST(b.write("f", "old"));
    a.client.is_roaming = true;
    later();
    tell({1, true});
    EXPECT_EQ(a.read("f"), "old");
  }
  void TearDown() override {
    if (a.client.is_roaming) lose_daemon();
  }
  void tell(const Changes& changes) {
    a.client.tell(changes);
    later();
  }
  void lose_daemon() {
    a.client.is_roaming = false;
    tell({});
  }
};

TEST_F(Following, ARowIsAskedForOnlyAfterItHasChanged) {
  later(5000);
  cluster.calls = {};
  EXPECT_EQ(a.read("f"), "old");
  EXPECT_EQ(cluster.calls.round_trips(), 0u);
  MUST(b.write("f", "new"));
  tell({2, false, {{partition_key(root_directory()), sort_key("f")}}});
  EXPECT_EQ(a.read("f"), "new");
}

TEST_F(Following, AGapOutdatesAllRows) {
  MUST(b.write("f", "new"));
  tell({9, true});
  EXPECT_EQ(a.read("f"), "new");
}

TEST_F(Following, WithoutChangesItAsksAgain) {
  MUST(b.write("f", "new"));
  lose_daemon();
  EXPECT_EQ(a.read("f"), "new");
}

TEST_F(Following, ARowCountsOnlyWhileTheLeaseLasts) {
  tell({2, true, {}, 0});
  EXPECT_EQ(a.read("f"), "old");
  tell({2, false, {}, 4000});
  cluster.calls = {};
  EXPECT_EQ(a.read("f"), "old");
  EXPECT_EQ(cluster.calls.round_trips(), 0u);
  later(4000);
  MUST(b.write("f", "new"));
  EXPECT_EQ(a.read("f"), "new");
}

TEST_F(Following, AnOldRowWhoseTombstoneIsForgottenDoesNotComeBack) {
  const RowId at{root_directory(), "f"};
  const Trust none(a.client, a.env);
  RowCache cache(a.client, a.env, none);
  cache.follow(true);
  const auto now_ms = a.env.mono_ms() + 1;
  EXPECT_EQ(cache.store(at, a.fs.shared().rows.known(at)->row, {{now_ms}})->view.names.size(), 1U);
  EXPECT_TRUE(cache.store(at, Row{}, {{now_ms + 3'600'000}})->view.names.empty());
}

TEST_F(Hosts, AForgottenTombstoneHidesNoRestoredFileFromAProgramThatPolls) {
  const RowId at{root_directory(), "f"};
  MUST(b.write("f", "old"));
  const auto old = *b.fs.shared().rows.known(at)->view.plain();
  MUST(b.rm("f"));
  for (int polls = 0; polls < 10; ++polls) {
    if (polls == 5) cluster.lose_row({kVolumeHome, partition_key(at.directory), sort_key(at.name)});
    EXPECT_FALSE(a.exists("f"));
    later(400);
  }
  const std::vector revivals(1, Revival{.at = at, .entry = old.entry, .old = old.version});
  MUST(cluster.wait(c.fs.reviver().put(revivals)));
  EXPECT_EQ(a.read("f"), "old");
}

TEST_F(Hosts, RemovingALargeFolderInAnotherOrderFetchesFewPages) {
  constexpr int kFiles = 3000;
  for (int i = 0; i < kFiles; ++i) MUST(b.write(std::to_string(i), std::string(8000, 'x')));
  cluster.calls = {};
  for (int i = 0; i < kFiles / 10; ++i) MUST(a.rm(std::to_string(i)));
  EXPECT_LE(cluster.calls.scans, 3U);
}

TEST_F(Following, AnEditAfterASleepNeedsNoUnchangedBlocks) {
  cluster.hold_for_ms = 300'000;
  std::string bytes;
  while (bytes.size() < 2'000'000) bytes += std::to_string(bytes.size());
  MUST(b.write("f", bytes));
  tell({2, true});
  const auto file = a.open("f", kWriting);
  MUST(file);
  MUST(a.write_at(*file, 0, "changed"));
  cluster.advance_ms(3'600'000);
  cluster.fail_block_gets(Errc::kUnavailable, 1000);
  MUST(a.close(*file));
  cluster.fail_block_gets(Errc::kUnavailable, 0);
  const auto elsewhere = c.open("f", kWriting);
  MUST(elsewhere);
  EXPECT_TRUE(c.read_at(*elsewhere, 0, bytes.size()) == bytes.replace(0, 7, "changed"));
  MUST(c.close(*elsewhere));
}

}  // namespace
}  // namespace kinfs::fs::test
