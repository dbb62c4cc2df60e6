// Blocks that no row names are taken back after some time: a mount keeps those that its open files stand on.
#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "mount_fixture.h"

namespace kinfs::fs::test {
namespace {

constexpr OpenFlags kReading{true, false, false, false};
constexpr OpenFlags kWriting{true, true, false, false};
constexpr std::int64_t kHour = 3'600'000;

class Holding : public Hosts {
 protected:
  Holding() {
    cluster.hold_for_ms = 4 * kHour;
    later();
  }
  static std::string bytes_of(std::size_t size, char first = 'a') {
    std::string out(size, '\0');
    for (std::size_t i = 0; i < size; ++i) out[i] = static_cast<char>(first + i / 1000 % 20);
    return out;
  }
  /// Roots that were held the last time that anybody held something.
  std::set<Digest256> held() const {
    std::set<Digest256> out;
    if (cluster.held.empty()) return out;
    for (const auto& tree : cluster.held.back()) out.insert(tree.root);
    return out;
  }
  /// Blocks that were put four hours ago, and that no row names and no mount has held since, go.
  void take_back() {
    const auto now_ms = cluster.now_ms();
    for (; holds_seen_ < cluster.held.size(); ++holds_seen_) {
      for (const auto& tree : cluster.held[holds_seen_]) held_at_[tree] = now_ms;
    }
    std::set<Digest256> needed;
    for (const auto& [tree, at_ms] : held_at_) {
      if (now_ms - at_ms > cluster.hold_for_ms) continue;
      needed.insert(tree.root);
      const auto node = cluster.blocks.find({kVolumeHome, tree.file_id, 0, tree.root});
      if (node == cluster.blocks.end() || tree.level != 1) continue;
      for (std::size_t at = 0; at < node->second->size(); at += sizeof(Digest256)) {
        Digest256 child{};
        std::copy_n(node->second->begin() + static_cast<std::ptrdiff_t>(at), child.size(), child.begin());
        needed.insert(child);
      }
    }
    for (const auto& [key, bytes] : cluster.blocks) put_at_.try_emplace(key, now_ms);
    std::erase_if(cluster.blocks, [&](const auto& block) {
      const bool goes = !named_.contains(block.first) && !needed.contains(block.first.hash) &&
                        now_ms - put_at_.at(block.first) > cluster.hold_for_ms;
      if (goes) put_at_.erase(block.first);
      return goes;
    });
  }
  /// Moves a sibling, which copies it: five minutes a call, and `stopped_ms` once in between.
  void copy_for_hours(std::int64_t stopped_ms) {
    const auto bytes = bytes_of(12'000'000);
    cut(c);
    MUST(a.write("f", bytes));
    MUST(c.write("f", bytes_of(600'000, 'b')));
    heal();
    const auto names = b.ls();
    ASSERT_EQ(names.size(), 2u);
    const auto sibling = names[0] == "f" ? names[1] : names[0];
    ASSERT_EQ(b.stat(sibling)->size, bytes.size());
    for (const auto& [key, block] : cluster.blocks) named_.insert(key);
    std::optional<Result<Unit>> moved;
    spawn(b.fs.rename(kRootNode, sibling, kRootNode, "moved", {}, b.caller),
          [&](Result<Unit>&& done) { moved.emplace(std::move(done)); });
    const auto from_ms = cluster.now_ms();
    while (!moved && cluster.step()) {
      cluster.advance_ms(kHour / 12);
      take_back();
      if (cluster.now_ms() - from_ms > 3 * kHour) cluster.advance_ms(std::exchange(stopped_ms, 0));
    }
    ASSERT_TRUE(moved);
    MUST(*moved);
    EXPECT_GT(cluster.now_ms() - from_ms, 5 * kHour);
    const auto file = c.open("moved", kReading);
    MUST(file);
    EXPECT_TRUE(c.read_at(*file, 0, bytes.size()) == bytes);
    MUST(c.close(*file));
  }
  /// What a host that holds nothing finds: only what was put since this was called, and what is held.
  void reclaim() { cluster.blocks.clear(); }

 private:
  std::set<BlockKey> named_;                   // by rows
  std::map<BlockKey, std::int64_t> put_at_;    // of all that are there
  std::map<BlockTree, std::int64_t> held_at_;  // last
  std::size_t holds_seen_ = 0;
};

TEST_F(Holding, WhatIsOpenIsHeldAlsoWithoutAName) {
  MUST(a.write("f", bytes_of(600'000)));
  const auto file = b.open("f", kReading);
  MUST(file);
  later(kHoldMs);
  const auto while_named = held();
  EXPECT_EQ(while_named.size(), 1u);
  MUST(a.rm("f"));
  cluster.held.clear();
  later(kHoldMs);
  EXPECT_EQ(held(), while_named);
  MUST(b.close(*file));
  cluster.held.clear();
  later(kHoldMs);
  EXPECT_TRUE(cluster.held.empty());
}

TEST_F(Holding, TheDaemonHearsWithinSecondsThatAFileIsOpenAndThatItIsClosed) {
  MUST(a.write("f", bytes_of(600'000)));
  MUST(a.write("glanced at", bytes_of(600'000, 'b')));
  later(kHoldMs);
  cluster.held.clear();
  EXPECT_EQ(b.read("glanced at").size(), 600'000U);
  const auto file = b.open("f", kReading);
  MUST(file);
  for (int second = 0; second < 5; ++second) later(1000);
  ASSERT_EQ(cluster.held.size(), 1U);
  ASSERT_EQ(cluster.held[0].size(), 1U);
  EXPECT_TRUE(cluster.closed.empty());
  MUST(b.close(*file));
  for (int second = 0; second < 5; ++second) later(1000);
  ASSERT_EQ(cluster.closed.size(), 1U);
  EXPECT_EQ(cluster.closed[0].file_id, cluster.held[0][0].file_id);
}

TEST_F(Holding, WhatIsWrittenToAFileWithoutANameIsHeld) {
  const auto file = a.create("temporary");
  MUST(file);
  MUST(a.flush(*file));
  MUST(a.rm("temporary"));
  const auto bytes = bytes_of(600'000);
  MUST(a.write_at(*file, 0, bytes));
  later(kHoldMs);
  ASSERT_EQ(held().size(), 1u);
  const auto root = *held().begin();
  EXPECT_TRUE(std::any_of(cluster.blocks.begin(), cluster.blocks.end(),
                          [&](const auto& block) { return block.first.hash == root; }));
  EXPECT_EQ(a.read_at(*file), bytes);
}

TEST_F(Holding, AMountAtRestCanStillSendWhatAPowerCutHasTaken) {
  const auto file = a.create("f");
  MUST(file);
  const auto bytes = bytes_of(1'000'000);
  MUST(a.write_at(*file, 0, bytes));
  MUST(a.flush(*file));
  a.fs.shrink_caches();
  cluster.blocks.clear();
  MUST(cluster.wait(a.fs.fsync(file->handle)));
  const auto there = b.open("f", kReading);
  MUST(there);
  EXPECT_TRUE(b.read_at(*there) == bytes);
  a.fs.shrink_caches();
  EXPECT_EQ(a.fs.shared().blocks.bytes(), 0u);
}

TEST_F(Holding, ASmallChangeAfterHoursPutsWhatChanged) {
  MUST(a.write("f", bytes_of(2'000'000)));
  const auto file = a.open("f", kWriting);
  MUST(file);
  for (int minute = 0; minute < 600; ++minute) later(kHoldMs);
  cluster.calls = {};
  MUST(a.write_at(*file, 10, "changed"));
  MUST(a.close(*file));
  EXPECT_EQ(cluster.calls.blocks_put, 2u) << "a leaf and the node over it";
}

TEST_F(Holding, AllIsPutAgainAfterTheMachineHasMissedHours) {
  const auto bytes = bytes_of(2'000'000);
  MUST(a.write("f", bytes));
  const auto file = a.open("f", kWriting);
  MUST(file);
  EXPECT_EQ(a.read_at(*file, 0, bytes.size()), bytes);
  a.env.missed_ms = 10 * kHour;
  reclaim();
  MUST(a.write_at(*file, bytes.size(), "more"));
  MUST(a.close(*file));
  const auto elsewhere = c.open("f", kReading);
  MUST(elsewhere);
  EXPECT_TRUE(c.read_at(*elsewhere, 0, bytes.size() + 4) == bytes + "more");
  MUST(c.close(*elsewhere));
}

TEST_F(Holding, AfterHoursWithoutItAllIsPutAgainBeforeTheVersion) {
  auto bytes = bytes_of(2'000'000);
  MUST(a.write("f", bytes));
  const auto file = a.open("f", kWriting);
  MUST(file);
  EXPECT_EQ(a.read_at(*file, 0, bytes.size()), bytes);
  cluster.fail_holds(Errc::kTimeout, 1'000'000);
  for (int minute = 0; minute < 600; ++minute) later(kHoldMs);
  reclaim();  // what is put from now on is all that there is
  cluster.fail_holds(Errc::kTimeout, 0);
  later(kHoldMs);  // too late
  MUST(a.write_at(*file, 0, "changed"));
  MUST(a.close(*file));
  bytes.replace(0, 7, "changed");
  const auto elsewhere = c.open("f", kReading);
  MUST(elsewhere);
  EXPECT_EQ(c.read_at(*elsewhere, 0, bytes.size()), bytes);
  MUST(c.close(*elsewhere));
}

class OutOfReach : public Holding {
 protected:
  /// The contents of all files, once their blocks can be had again.
  std::set<std::string> contents() {
    cluster.fail_block_gets(Errc::kUnavailable, 0);
    later();
    std::set<std::string> out;
    for (const auto& name : c.ls()) {
      const auto file = c.open(name, kReading).value();
      out.insert(c.read_at(file, 0, 1'000'000));
      EXPECT_TRUE(c.close(file));
    }
    return out;
  }
  std::string first = bytes_of(900'000);
  const std::string second = bytes_of(700'000, 'b');
};

TEST_F(OutOfReach, AnEditOfAReplacedVersionIsSavedAfterASleep) {
  MUST(b.write("f", first));
  const auto file = a.open("f", kWriting);
  MUST(file);
  MUST(a.write_at(*file, 0, "changed"));
  MUST(b.write("f", second));
  cluster.advance_ms(10 * kHour);
  cluster.fail_block_gets(Errc::kUnavailable, 1000);
  MUST(a.close(*file));
  EXPECT_TRUE(contents() == std::set({first.replace(0, 7, "changed"), second}));
}

TEST_F(OutOfReach, AnEditIsSavedAfterItsFsyncHasFailed) {
  MUST(b.write("f", first));
  const auto file = a.open("f", kWriting);
  MUST(file);
  MUST(a.write_at(*file, 0, "changed"));
  cluster.forget_sync(true);
  cluster.fail_block_gets(Errc::kUnavailable, 1000);
  EXPECT_FALSE(cluster.wait(a.fs.fsync(file->handle)));
  MUST(a.close(*file));
  EXPECT_TRUE(contents() == std::set({first.replace(0, 7, "changed")}));
}

TEST_F(OutOfReach, AnAppendThatCannotGoOnTopBecomesASibling) {
  MUST(b.write("f", first));
  const auto file = a.open("f", kWriting);
  MUST(file);
  MUST(a.write_at(*file, first.size(), "added", /*append=*/true));
  MUST(b.write("f", second));
  cluster.fail_block_gets(Errc::kUnavailable, 1000);
  MUST(a.close(*file));
  EXPECT_TRUE(contents() == std::set({first + "added", second}));
}

TEST_F(Holding, APutThatWasTriedForHoursPutsItsBlocksAgain) {
  const auto bytes = bytes_of(600'000);
  const auto file = a.create("f");
  MUST(file);
  MUST(a.write_at(*file, 0, bytes));
  cluster.fail_holds(Errc::kTimeout, 1'000'000);
  cluster.fail_puts(Errc::kTimeout, 1'000'000);
  EXPECT_FALSE(a.flush(*file));
  for (int minute = 0; minute < 300; ++minute) later(kHoldMs);
  cluster.fail_puts(Errc::kTimeout, 0);
  reclaim();
  cluster.advance_ms(3 * kHour);
  MUST(a.close(*file));
  later();
  EXPECT_EQ(b.read("f"), bytes);
}

TEST_F(Holding, WhatIsCopiedForHoursIsHeldUntilItHasAName) { copy_for_hours(0); }

TEST_F(Holding, ACopyThatStoodStillForHoursIsMadeAnew) { copy_for_hours(5 * kHour); }

}  // namespace
}  // namespace kinfs::fs::test
