// Programs that keep a file or its text for long, while other hosts go on.
#include <set>

#include "fs/format/orphans.h"
#include "mount_fixture.h"

namespace kinfs::fs::test {
namespace {

class KeptOpen : public Hosts {
 protected:
  using Texts = std::multiset<std::string>;

  Texts orphans(const std::string& name) {
    Texts out;
    const auto row = cluster.rows(2).find(orphan_row(kVolumeHome, {root_directory(), name}));
    if (row == cluster.rows(2).end()) return out;
    for (const auto& version : row->second.versions) out.insert(decode_entry(version.value)->content);
    return out;
  }
  /// Of the file "f" and its siblings.
  Texts versions() {
    later();
    Texts out;
    for (const auto& name : c.ls()) {
      if (name.starts_with('f')) out.insert(c.read(name));
    }
    return out;
  }
  bool is_open(const std::string& name) {
    const auto& row = cluster.rows(2).at({kVolumeHome, partition_key(root_directory()), sort_key(name)});
    return view_of(row, name).names.at(0).facts.writer.has_value();
  }
  static void replace(Mount& host, const std::string& text) {
    MUST(host.write("new", text));
    MUST(host.mv("new", "f"));
  }
  void search(std::uint32_t thread, int files) {
    const auto editor = std::exchange(a.caller.thread, thread);
    for (int i = 0; i < files; ++i) {
      MUST(b.write(std::to_string(i), "other"));
      ASSERT_EQ(a.read(std::to_string(i)), "other");
    }
    a.caller.thread = editor;
    later();
  }
  /// An editor on host a reads "f". Another program there edits a later version, and finds no room for its save.
  void leave_a_save_waiting() {
    MUST(a.write("f", "base"));
    ASSERT_EQ(a.read("f"), "base");
    later();
    MUST(b.write("f", "of b"));
    later();
    const auto editor = std::exchange(a.caller, Caller{1000, 100, 20});
    cluster.fail_puts(Errc::kNoSpace, 100);
    REFUSED(a.write("f", a.read("f") + ", and more"), Errc::kNoSpace);
    a.caller = editor;
  }
  ReadHistory& reads() { return a.fs.shared().rows.history(); }
};

TEST_F(KeptOpen, TheLastStateOfARemovedFileIsStoredWithoutItsName) {
  MUST(a.write("f", "1"));
  MUST(cluster.wait(a.fs.link(*a.node_of("f"), kRootNode, "g", a.caller)));
  const auto file = a.open("f", kAppend);
  for (const auto* name : {"g", "f"}) MUST(b.rm(name));
  later();
  MUST(a.write_at(*file, 1, "2"));
  cluster.fail_puts(Errc::kNoSpace, 1);
  REFUSED(cluster.wait(a.fs.fsync(file->handle)), Errc::kNoSpace);
  MUST(cluster.wait(a.fs.fsync(file->handle)));
  EXPECT_EQ(orphans("f"), Texts{"12"});
  MUST(a.write_at(*file, 2, "3"));
  MUST(a.close(*file));
  EXPECT_EQ(orphans("f"), Texts{"123"});
  agree({});
}

TEST_F(KeptOpen, TheCloseFindsASiblingThatHasBecomeAFileOfItsOwn) {
  MUST(a.write("f", "base"));
  later();
  cut(a);
  const auto file = a.open("f", kAppend);
  MUST(a.write_at(*file, 4, "more"));
  MUST(cluster.wait(a.fs.fsync(file->handle)));
  later();
  MUST(b.write("f", "by b"));
  heal();
  MUST(b.rm("f"));
  MUST(b.mv(b.ls().front(), "f"));
  MUST(b.mv("f", "g"));
  ASSERT_TRUE(is_open("g"));
  MUST(a.close(*file));
  later();
  a.fs.tick();
  cluster.run();
  EXPECT_FALSE(is_open("g"));
}

TEST_F(KeptOpen, AScratchFileIsNotStored) {
  const auto file = a.create("f", /*exclusive=*/true);
  MUST(a.rm("f"));
  MUST(a.write_at(*file, 0, "secret"));
  MUST(a.close(*file));
  EXPECT_EQ(orphans("f"), Texts{});
}

TEST_F(KeptOpen, ASlowClockDoesNotDecideWhetherAWriteIsAnEdit) {
  a.env.skew_ms = a.client.skew_ms = -86'400'000;
  MUST(b.write("f", "old"));
  cut(a);
  replace(b, "home");
  const auto file = a.open("f", kAppend);
  heal();
  MUST(a.write_at(*file, 0, "laptop"));
  MUST(a.close(*file));
  EXPECT_EQ(versions(), (Texts{"home", "laptop"}));
}

TEST_F(KeptOpen, AWriteThatFailsInItsSecondBlockChangesNothing) {
  const auto text = std::string(kBlockBytes, 'a') + std::string(kBlockBytes, 'b');
  MUST(b.write("f", text));
  const auto file = a.open("f", {.read = true, .write = true});
  EXPECT_EQ(a.read_at(*file, 0, 1), "a");
  cluster.fail_block_gets(Errc::kCorrupt, 1);
  REFUSED(a.write_at(*file, kBlockBytes - 2, "1234"), Errc::kCorrupt);
  EXPECT_EQ(a.fs.take_stale(), std::vector{file->node});
  EXPECT_EQ(a.read_at(*file, kBlockBytes - 2, 4), "aabb");
  MUST(a.close(*file));
}

TEST_F(KeptOpen, ACloseIsToldWhereverTheFileHasGone) {
  const auto file = a.create("f", /*exclusive=*/true);
  EXPECT_TRUE(is_open("f"));
  MUST(a.write_at(*file, 0, "all"));
  later(5000);
  MUST(b.mv("f", "g"));
  MUST(a.flush(*file));
  EXPECT_TRUE(is_open("g"));
  cluster.fail_puts(Errc::kNoSpace, 1);
  MUST(a.close(*file));
  agree({"g"});
  EXPECT_FALSE(is_open("g"));
}

TEST_F(KeptOpen, UsualSavesNeedNoPutForTheirClose) {
  MUST(a.write("f", "one"));
  const auto file = a.create("new");
  MUST(a.write_at(*file, 0, "two"));
  MUST(cluster.wait(a.fs.fsync(file->handle)));
  MUST(a.close(*file));
  MUST(a.mv("new", "f"));
  later();
  EXPECT_EQ(cluster.calls.puts, 3U);
  EXPECT_FALSE(is_open("f"));
}

TEST_F(KeptOpen, AnEditorIsProtectedAfterWeeksAndSearches) {
  MUST(b.write("f", "first"));
  MUST(b.write("unchanged", "first"));
  for (const auto* name : {"f", "unchanged"}) EXPECT_EQ(a.read(name), "first");
  MUST(b.write("f", "colleague"));
  for (const auto thread : {20, 11}) search(thread, 3000);
  later(21 * 86'400'000LL);
  for (const auto* text : {"mine", "mine again"}) replace(a, text);
  MUST(a.write("unchanged", "mine"));
  EXPECT_EQ(versions(), (Texts{"colleague", "mine again"}));
  EXPECT_EQ(c.ls().size(), 3003U);
  a.env.first_ended = 0;
  later(31 * 86'400'000LL);  // the reads of a program outlast its processes
  EXPECT_EQ(reads().bytes(), 0U);
}

TEST_F(KeptOpen, AnOpenForASaveCountsAsAReadOnlyIfItReads) {
  MUST(b.write("f", "first"));
  EXPECT_EQ(a.read("f"), "first");
  for (const bool reads : {true, false}) {
    MUST(b.write("f", reads ? "seen" : "colleague"));
    later();
    const auto file = a.open("f", {.read = true, .write = true});
    if (reads) a.read_at(*file);
    MUST(cluster.wait(a.fs.setattr(file->node, {.size = 0}, file->handle, a.caller)));
    MUST(a.write_at(*file, 0, "mine"));
    MUST(a.close(*file));
    EXPECT_EQ(versions(), (reads ? Texts{"mine"} : Texts{"colleague", "mine"}));
  }
}

TEST_F(KeptOpen, AnEditorIsProtectedWhenItsFileIsLinkedMeanwhile) {
  MUST(b.write("f", "first"));
  EXPECT_EQ(a.read("f"), "first");
  MUST(cluster.wait(b.fs.link(*b.node_of("f"), kRootNode, "snapshot", b.caller)));
  MUST(b.write("f", "colleague"));
  later();
  const auto file = a.open("f", kAppend);
  MUST(a.write_at(*file, 0, "!", true));
  MUST(a.close(*file));
  for (const auto* text : {"mine", "mine again"}) MUST(a.write("f", text));
  EXPECT_EQ(versions(), (Texts{"colleague!", "mine again"}));
}

TEST_F(KeptOpen, TheBackupThatAnOfficeProgramMakesIsNoRead) {
  std::map<Mount*, Mount::Open> documents;
  const auto load = [&](Mount& host) {
    const auto file = documents[&host] = host.open("f", {.read = true, .write = true}).value();
    host.read_at(file);
    MUST(cluster.wait(
        host.fs.locks().lock(std::make_shared<LockRequest>(Lock{{0, kLastLockByte, true}, 1, file.handle}, false))));
  };
  const auto save = [&](Mount& host, const std::string& text) {
    later();
    host.read("f");
    MUST(host.close(documents.at(&host)));
    host.fs.locks().release(documents.at(&host).node, documents.at(&host).handle);
    replace(host, text);
    load(host);
  };
  MUST(a.write("f", "first"));
  cut(b);
  for (auto* host : {&a, &b}) load(*host), save(*host, host->client.host());
  heal();
  for (int round = 0; round < 20; ++round) save(round % 4 < 2 ? a : b, std::to_string(round));
  EXPECT_EQ(versions(), (Texts{"17", "19"}));
}

TEST_F(KeptOpen, AMoveThereAndBackShowsTheEditorNothing) {
  MUST(b.write("f", "first"));
  EXPECT_EQ(a.read("f"), "first");
  MUST(b.write("f", "colleague"));
  later();
  MUST(a.mv("f", "g"));
  MUST(a.mv("g", "f"));
  MUST(a.write("f", "mine"));
  EXPECT_EQ(versions(), (Texts{"colleague", "mine"}));
}

TEST_F(KeptOpen, AnEditorThatOutlivesTheMountsProcessIsProtected) {
  MUST(b.write("f", "colleague"));
  a.fs.resume({}, 0);
  for (const auto* text : {"mine", "mine again"}) MUST(a.write("f", text));
  EXPECT_EQ(versions(), (Texts{"colleague", "mine again"}));
}

TEST_F(KeptOpen, AnEditorIsProtectedWhileTheSaveOfAnotherProgramWaitsForRoom) {
  leave_a_save_waiting();
  REFUSED(a.write("f", "edited"), Errc::kNoSpace);
  cluster.fail_puts(Errc::kNoSpace, 0);
  MUST(a.write("f", "edited"));
  EXPECT_EQ(versions(), (Texts{"edited", "of b, and more"}));
}

TEST_F(KeptOpen, AnEditorIsProtectedIfThatSaveBecomesASibling) {
  leave_a_save_waiting();
  cluster.fail_puts(Errc::kNoSpace, 0);
  MUST(b.write("f", "of b again"));
  MUST(a.write("f", "edited"));
  EXPECT_EQ(versions(), (Texts{"edited", "of b again", "of b, and more"}));
}

TEST_F(KeptOpen, AnEditorThatCannotReadTheRowAfterThatSaveFailsAndMayTryAgain) {
  leave_a_save_waiting();
  cluster.fail_puts(Errc::kNoSpace, 0);
  MUST(b.write("f", "of b again"));
  cluster.before_any_put = [this] { cluster.fail_reads(Errc::kUnavailable, 100); };
  REFUSED(a.write("f", "edited"), Errc::kUnavailable);
  cluster.fail_reads(Errc::kUnavailable, 0);
  MUST(a.write("f", "edited"));
  EXPECT_EQ(versions(), (Texts{"edited", "of b again", "of b, and more"}));
}

TEST_F(KeptOpen, AFailedReadAfterThatSaveDoesNotUnprotectAnFtruncate) {
  leave_a_save_waiting();
  cluster.fail_puts(Errc::kNoSpace, 0);
  MUST(b.write("f", "of b again"));
  const auto save = a.open("f", {.write = true});
  MUST(save);
  cluster.before_any_put = [this] { cluster.fail_reads(Errc::kUnavailable, 100); };
  const auto truncate = [&] { return cluster.wait(a.fs.setattr(save->node, {.size = 0}, save->handle, a.caller)); };
  const bool is_done = truncate().has_value();
  cluster.fail_reads(Errc::kUnavailable, 0);
  if (!is_done) MUST(truncate());
  MUST(a.write_at(*save, 0, "edited"));
  MUST(a.close(*save));
  EXPECT_EQ(versions(), (Texts{"edited", "of b again", "of b, and more"}));
}

TEST_F(KeptOpen, AWriterThatMissedTheRotationOfItsLogMakesASibling) {
  MUST(a.write("f", "one,"));
  later();
  cut(c);
  const auto log = c.open("f", kAppend);
  MUST(log);
  MUST(a.mv("f", "f.old"));
  MUST(a.write("f", "new"));
  heal();
  MUST(c.write_at(*log, 0, "two,", /*append=*/true));
  MUST(c.close(*log));
  EXPECT_EQ(versions(), (Texts{"new", "one,", "one,two,"}));
}

TEST_F(KeptOpen, ASaveToAnOutdatedNameDoesNotFollowItIntoTheBackup) {
  MUST(a.write("f", "base"));
  later();
  cut(c);
  MUST(a.mv("f", "f~"));
  const auto save = c.open("f", {.write = true, .truncate = true});
  MUST(save);
  heal();
  MUST(c.write_at(*save, 0, "saved"));
  MUST(c.close(*save));
  later();
  MUST(a.rm("f~"));
  EXPECT_EQ(versions(), Texts{"saved"});
}

TEST_F(KeptOpen, AShortageOfMemoryOverwritesNothing) {
  reads().set_limits({.all = 100});
  MUST(b.write("f", "first"));
  EXPECT_EQ(a.read("f"), "first");
  MUST(b.write("f", "colleague"));
  for (const auto thread : {10, 20, 30}) search(thread, 100);
  EXPECT_LE(reads().bytes(), 100U);
  MUST(a.write("f", "mine"));
  EXPECT_EQ(versions(), (Texts{"colleague", "mine"}));
}

TEST_F(KeptOpen, TheSecondTryOfAnOpenStaysWithTheFileThatItFound) {
  MUST(b.write("f", "one"));
  const auto first = *a.node_of("f");
  replace(b, "two");
  later();
  REFUSED(cluster.wait(a.fs.open(first, {.read = true}, a.caller)), Errc::kNotFound);
  const auto second = *a.node_of("f");
  replace(b, "three");
  later();
  REFUSED(cluster.wait(a.fs.getattr(second, 20)), Errc::kNotFound);
  MUST(cluster.wait(a.fs.getattr(second, a.caller.thread)));
  MUST(cluster.wait(a.fs.getxattr(second, kAccessAcl, a.caller.thread)));
  const auto opened = cluster.wait(a.fs.open(second, {.read = true}, a.caller));
  MUST(opened);
  EXPECT_EQ(a.read_at({second, opened->handle}), "two");
  EXPECT_EQ(a.read("f"), "three");
}

TEST_F(KeptOpen, TheSecondTryOfACreateChecksTheRightsItself) {
  MUST(b.write("f", "of another user"));
  const auto create = [&](bool may) {
    return cluster.wait(a.fs.create(kRootNode, "f", 0644, kAppend, {7, 7, 70}, [may](const Entry&) { return may; }));
  };
  REFUSED(create(true), Errc::kNotFound);
  REFUSED(create(false), Errc::kAccess);
  MUST(create(true));
}

TEST_F(KeptOpen, AReplacedDirectoryHasNoLinksOnAnyHost) {
  for (const auto* name : {"d", "e"}) MUST(a.mkdir(name));
  const auto replaced = *b.node_of("d"), moved = *b.node_of("e");
  MUST(a.mv("e", "d"));
  later();
  for (auto* host : {&a, &b}) {
    EXPECT_EQ(cluster.wait(host->fs.getattr(replaced))->links, 0U);
    EXPECT_EQ(cluster.wait(host->fs.getattr(moved))->links, 2U);
  }
}

}  // namespace
}  // namespace kinfs::fs::test
