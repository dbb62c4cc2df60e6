// Tests open files that other hosts change, writes that the cluster refuses for good, and damaged entries.
#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "mount_fixture.h"

namespace kinfs::fs::test {
namespace {

constexpr OpenFlags kWrite{false, true, false, false};

class Elsewhere : public Hosts {
 protected:
  /// Opens `name` on host a for writing, as a service has its log. All hosts have what was written so far.
  Mount::Open open_log(const std::string& name) {
    EXPECT_TRUE(a.write(name, "old,"));
    later();
    const auto file = a.open(name, kWrite);
    EXPECT_TRUE(file);
    EXPECT_TRUE(a.write_at(*file, 0, "line 1,", true));
    EXPECT_TRUE(a.flush(*file));
    later();
    return *file;
  }
  /// Writes the row of `name` anew, with a mode that has more than permission bits.
  void damage(const std::string& name) {
    const auto key = partition_key(root_directory());
    const auto got = cluster.wait(a.client.get(kVolumeHome, key, sort_key(name)));
    ASSERT_TRUE(got);
    ASSERT_EQ(got->row.versions.size(), 1u);
    Version version = got->row.versions[0];
    const std::vector<Dot> old{version.dot};
    version.event = a.client.next_event();
    version.hlc = a.client.next_hlc();
    version.dot = {};
    version.value += kDamage;
    std::vector<RowPut> rows;
    rows.push_back(RowPut{sort_key(name), superseding(got->row, old), {version}, {}});
    ASSERT_TRUE(cluster.wait(a.client.put(kVolumeHome, key, std::move(rows), {})));
    later();
  }
  /// Whether the row of `name` still has the field.
  bool is_whole(const std::string& name) {
    const auto got = cluster.wait(b.client.get(kVolumeHome, partition_key(root_directory()), sort_key(name)));
    return got && got->row.versions.size() == 1 && got->row.versions[0].value.find(kDamage) != Bytes::npos;
  }
  const Bytes kDamage = "\x10\xff\xff\x07";
};

// --- removed while open ---

TEST_F(Elsewhere, WhatAnotherHostRemovedStaysRemoved) {
  const auto log = open_log("log");
  MUST(b.rm("log"));
  later();
  MUST(a.write_at(log, 0, "line 2,", true));
  EXPECT_EQ(a.read_at(log), "old,line 1,line 2,");
  EXPECT_EQ(cluster.wait(a.fs.getattr(log.node))->links, 0u);
  MUST(a.close(log));
  agree({});
}

TEST_F(Elsewhere, AWriteToAFileThatWasRemovedBeforeItsOpenIsKept) {
  MUST(a.write("f", "old"));
  cut(a);
  MUST(b.rm("f"));
  later();
  const auto file = a.open("f", kWrite);
  heal();
  MUST(a.write_at(*file, 0, "new"));
  MUST(a.close(*file));
  everywhere("f", "new");
}

TEST_F(Elsewhere, AWriteToAFileThatWasReplacedBeforeItsOpenIsKept) {
  MUST(a.write("f", "old"));
  cut(a);
  MUST(b.write("temporary", "other"));
  MUST(b.mv("temporary", "f"));
  later();
  const auto file = a.open("f", kWrite);
  later();
  MUST(b.write("f", "again"));
  heal();
  MUST(a.write_at(*file, 0, "new"));
  MUST(a.close(*file));
  later();
  std::set<std::string> texts;
  for (const auto& name : c.ls()) texts.insert(c.read(name));
  EXPECT_EQ(texts, (std::set<std::string>{"again", "new"}));
}

// In these two, host b still knows the file as it was before the save of host a.
TEST_F(Elsewhere, ARemovalTakesAlongWhatWasSavedAMomentBefore) {
  MUST(a.write("f", "before"));
  everywhere("f", "before");
  MUST(a.write("f", "after"));
  MUST(b.rm("f"));
  agree({});
}

TEST_F(Elsewhere, ASaveByAProgramThatHasNotReadTheFileReplacesWhatWasSavedAMomentBefore) {
  MUST(a.write("f", "before"));
  everywhere("f", "before");
  MUST(a.write("f", "of a"));
  b.caller.thread = 20;  // another program than the one that has read it
  MUST(b.write("f~", "of b"));
  MUST(b.mv("f~", "f"));
  agree({"f"});
  everywhere("f", "of b");
}

TEST_F(Elsewhere, WhatAnotherHostReplacedStaysReplaced) {
  const auto log = open_log("log");
  MUST(b.write("tmp", "new"));
  MUST(b.mv("tmp", "log"));
  later();
  MUST(a.write_at(log, 0, "line 2,", true));
  MUST(a.close(log));
  everywhere("log", "new");
  agree({"log"});
}

TEST_F(Elsewhere, AFileThatAnotherHostMovedIsWrittenUnderItsNewName) {
  const auto log = open_log("log");
  MUST(b.mv("log", "log.1"));
  MUST(b.write("log", "begun anew"));
  later();
  MUST(a.write_at(log, 0, "line 2,", true));
  MUST(a.close(log));
  everywhere("log.1", "old,line 1,line 2,");
  everywhere("log", "begun anew");
  agree({"log", "log.1"});
}

TEST_F(Elsewhere, ASaveLeavesWhatWasWrittenUnderTheNewName) {
  MUST(a.write("draft", "old,"));
  later();
  const auto draft = a.open("draft", {.write = true, .truncate = true});
  MUST(draft);
  MUST(b.mv("draft", "final"));
  later();
  MUST(a.write_at(*draft, 0, "another draft"));
  cluster.before_any_put = [&] { MUST(b.write("final", "old, and finished")); };
  MUST(a.close(*draft));
  later();
  std::vector<std::string> texts;
  for (const auto& name : c.ls()) texts.push_back(c.read(name));
  std::sort(texts.begin(), texts.end());
  EXPECT_EQ(texts, (std::vector<std::string>{"another draft", "old, and finished"}));
}

TEST_F(Elsewhere, AWriteKeepsTheModeThatAnotherHostHasSet) {
  const auto log = open_log("log");
  const auto set = [&](const char* name, std::uint32_t mode) {
    Change change;
    change.mode = mode;
    MUST(cluster.wait(b.fs.setattr(*b.node_of(name), change, 0, b.caller)));
    later();
  };
  set("log", 0600);
  MUST(a.write_at(log, 0, "line 2,", true));
  MUST(a.flush(log));
  later();
  EXPECT_EQ(b.stat("log")->mode, 0600u);
  MUST(b.mv("log", "log.1"));
  set("log.1", 0640);
  MUST(a.write_at(log, 0, "line 3,", true));
  MUST(a.close(log));
  everywhere("log.1", "old,line 1,line 2,line 3,");
  EXPECT_EQ(c.stat("log.1")->mode, 0640u);
  agree({"log.1"});
}

TEST_F(Elsewhere, ABusyWriterFollowsAMoveAndAChangeOfMode) {
  const auto log = open_log("log");
  MUST(a.write_at(log, 0, "line 2,", true));
  Change change;
  change.mode = 0600;
  MUST(cluster.wait(b.fs.setattr(*b.node_of("log"), change, 0, b.caller)));
  later();
  MUST(a.flush(log));
  everywhere("log", "old,line 1,line 2,");
  EXPECT_EQ(b.stat("log")->mode, 0600u);
  MUST(a.write_at(log, 0, "line 3,", true));
  MUST(b.mv("log", "log.1"));
  later(4500);  // the timer publishes
  agree({"log.1"});
  MUST(a.write_at(log, 0, "line 4,", true));
  MUST(a.close(log));
  everywhere("log.1", "old,line 1,line 2,line 3,line 4,");
  agree({"log.1"});
}

TEST_F(Elsewhere, AFileThatIsIdleForLongStaysRemoved) {
  const auto log = open_log("log");
  MUST(b.rm("log"));
  later(130'000);
  EXPECT_EQ(cluster.wait(a.fs.getattr(log.node))->links, 0u) << "the mount has looked by itself";
  MUST(a.close(log));
  agree({});
}

TEST_F(Elsewhere, AFileThatAnotherHostMovedFarAwayIsNotLost) {
  const auto log = open_log("log");
  MUST(b.mkdir("d"));
  MUST(b.mv("log", "d/log"));
  later();
  MUST(a.write_at(log, 0, "line 2,", true));
  MUST(a.close(log));
  everywhere("log", "old,line 1,line 2,");
}

TEST_F(Elsewhere, AnEditThatCameBeforeTheRemovalWins) {
  const auto log = open_log("log");
  MUST(a.write_at(log, 0, "line 2,", true));
  MUST(b.rm("log"));
  later();
  MUST(a.write_at(log, 0, "line 3,", true));
  MUST(a.close(log));
  everywhere("log", "old,line 1,line 2,line 3,");
}

/// Blocks lie under the id of their file, and a row shows files of equal bytes as one.
TEST_F(Elsewhere, ALargeWriteToOneOfTwoEqualFilesCanBeReadEverywhere) {
  for (const bool here_first : {true, false}) {
    const std::string name = here_first ? "one" : "two";
    cut(b);
    MUST((here_first ? a : b).write(name, ""));
    cluster.advance_ms(10);
    MUST((here_first ? b : a).write(name, ""));
    heal();
    const auto first = a.open(name, kWrite);
    MUST(first);
    MUST(cluster.wait(a.fs.fsync(first->handle)));
    later(130'000);
    const auto second = a.open(name, kWrite);
    MUST(second);
    const std::string large(3 * kBlockBytes, 'x');
    MUST(a.write_at(*second, 0, large));
    MUST(a.close(*second));
    MUST(a.close(*first));
    everywhere(name, large);
  }
}

// --- refused for good ---

TEST_F(Elsewhere, AWriteThatIsRefusedForGoodFailsOnce) {
  MUST(a.write("f", "good"));
  later();
  cluster.fail_puts(Errc::kTooLarge, 1);
  const auto refused = a.write("f", "too much");
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, Errc::kTooLarge);
  EXPECT_TRUE(a.fs.unpublished().empty());
  everywhere("f", "good");
  MUST(a.write("f", "better"));
  everywhere("f", "better");
  agree({"f"});
}

TEST_F(Elsewhere, AProgramHearsOfWhatTheTimerWasRefused) {
  MUST(a.write("f", "good"));
  const auto file = a.open("f", kWrite);
  MUST(file);
  MUST(a.write_at(*file, 0, "much"));
  cluster.fail_puts(Errc::kTooLarge, 1);
  later(4500);
  const auto refused = a.flush(*file);
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, Errc::kTooLarge);
  MUST(a.close(*file));
  everywhere("f", "good");
  EXPECT_TRUE(a.fs.take_given_up().empty());
}

TEST_F(Elsewhere, AnFsyncDoesNotHideWhatWasGivenUp) {
  MUST(a.write("f", "good"));
  const auto file = a.open("f", kWrite);
  MUST(file);
  MUST(a.write_at(*file, 0, "much"));
  cluster.fail_puts(Errc::kTooLarge, 1);
  later(4500);
  EXPECT_EQ(a.write_at(*file, 4, "more").error().code, Errc::kTooLarge) << "it would leave a gap";
  EXPECT_EQ(cluster.wait(a.fs.fsync(file->handle)).error().code, Errc::kTooLarge);
  MUST(cluster.wait(a.fs.fsync(file->handle)));
  MUST(a.close(*file));
  everywhere("f", "good");
}

TEST_F(Elsewhere, EachProgramThatLostSomethingHearsOfIt) {
  MUST(a.write("f", "good"));
  const auto idle = a.open("f", kWrite);
  const auto first = a.open("f", kWrite);
  const auto second = a.open("f", kWrite);
  MUST(idle);
  MUST(first);
  MUST(second);
  MUST(a.write_at(*idle, 0, "fine"));
  MUST(a.flush(*idle));
  MUST(a.write_at(*first, 0, "much"));
  MUST(a.write_at(*second, 4, "more"));
  cluster.fail_puts(Errc::kTooLarge, 1);
  later(4500);
  EXPECT_EQ(a.flush(*first).error().code, Errc::kTooLarge);
  EXPECT_EQ(a.write_at(*second, 8, "yet").error().code, Errc::kTooLarge);
  MUST(a.write_at(*idle, 4, "ly"));
  MUST(a.write_at(*first, 6, "."));
  EXPECT_FALSE(a.close(*second));
  MUST(a.close(*first));
  MUST(a.close(*idle));
  everywhere("f", "finely.");
}

TEST_F(Elsewhere, WhatNoProgramCanBeToldIsNamed) {
  const auto file = a.create("f");
  MUST(file);
  MUST(a.write_at(*file, 0, "much"));
  cluster.fail_puts(Errc::kUnavailable, 2);
  EXPECT_FALSE(a.close(*file));
  cluster.fail_puts(Errc::kTooLarge, 1);
  later(6000);
  const auto given_up = a.fs.take_given_up();
  ASSERT_EQ(given_up.size(), 1u);
  EXPECT_TRUE(given_up[0].starts_with("f: ")) << given_up[0];
  agree({});
}

// --- damaged entries ---

TEST_F(Elsewhere, ADamagedFileIsListedMovedAndNotOpened) {
  MUST(a.write("f", "data"));
  damage("f");
  agree({"f"});
  EXPECT_EQ(b.stat("f")->size, 4u);
  for (const auto& flags : {OpenFlags{true, false, false, false}, kWrite, OpenFlags{false, true, true, false}}) {
    const auto opened = b.open("f", flags);
    ASSERT_FALSE(opened);
    EXPECT_EQ(opened.error().code, Errc::kCorrupt);
  }
  Change change;
  change.mode = 0600;
  EXPECT_FALSE(cluster.wait(b.fs.setattr(*b.node_of("f"), change, 0, b.caller)));
  EXPECT_TRUE(is_whole("f"));
  MUST(b.mv("f", "g"));
  agree({"g"});
  EXPECT_TRUE(is_whole("g"));
  MUST(b.rm("g"));
  agree({});
}

TEST_F(Elsewhere, ADirectoryWithADamagedFileIsNotEmpty) {
  MUST(a.mkdir("d"));
  MUST(a.write("f", "data"));
  damage("f");
  MUST(b.mv("f", "d/f"));
  later();
  const auto removed = c.rmdir("d");
  ASSERT_FALSE(removed);
  EXPECT_EQ(removed.error().code, Errc::kNotEmpty);
  agree({"f"}, "d");
}

TEST_F(Elsewhere, ADamagedDirectoryIsListedAndNotEntered) {
  MUST(a.mkdir("d"));
  MUST(a.write("d/f", "data"));
  damage("d");
  agree({"d"});
  EXPECT_FALSE(b.lookup("d"));
  EXPECT_FALSE(b.rmdir("d"));
  EXPECT_TRUE(is_whole("d"));
}

// --- another process continues the mount ---

TEST_F(Elsewhere, AProcessThatContinuesAMountKnowsItsDirectoriesAndNoHandle) {
  std::map<std::uint64_t, Place> directories;
  a.fs.watch_directories([&](std::uint64_t node, const Place* place) {
    if (place != nullptr) directories[node] = *place;
    if (place == nullptr) directories.erase(node);
  });
  MUST(a.mkdir("d"));
  MUST(a.mkdir("d/e"));
  MUST(a.mkdir("gone"));
  MUST(a.write("d/e/f", "data"));
  MUST(a.mv("d/e", "e"));
  const auto node = *a.node_of("e");
  const auto gone = *a.node_of("gone");
  const auto open = a.open("e/f", kWrite);
  MUST(open);
  a.fs.forget(gone, 100);
  EXPECT_FALSE(directories.contains(gone));

  Mount next(cluster, 0);
  next.fs.resume(directories, 1000);
  const auto found = cluster.wait(next.fs.lookup(node, "f", next.caller));
  MUST(found);
  EXPECT_EQ(found->attr.size, 4u);
  EXPECT_EQ(cluster.wait(next.fs.write(open->handle, 0, "x", false)).error().code, Errc::kIo);
  const auto again = next.open("e/f", kWrite);
  MUST(again);
  EXPECT_GT(again->handle, 1000u);
}

}  // namespace
}  // namespace kinfs::fs::test
