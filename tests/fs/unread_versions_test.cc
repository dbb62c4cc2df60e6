// Saves by another process, by a removal and by two renames leave a version that their user has not read.
#include <set>

#include "late_fixture.h"

namespace kinfs::fs::test {
namespace {

class Unread : public LateEdits {
 protected:
  using Texts = std::multiset<std::string>;
  void SetUp() override {
    MUST(a.write("f", "base"));
    later();
  }
  /// The next calls of `a` come from a new process.
  void run(const std::string& executable) {
    a.caller.thread += 10;
    a.env.executables[a.caller.thread / 10] = executable;
  }
  void read_and_miss_an_edit(const std::string& path = "f", const std::string& edit = "unread") {
    run("server");
    ASSERT_EQ(a.read(path), "base");
    MUST(b.write(path, edit));
    later();
  }
  void save_as_word_does(const std::string& text) {
    MUST(a.write("~new.tmp", text));
    MUST(a.mv("f", "~old.tmp"));
    MUST(a.mv("~new.tmp", "f"));
    MUST(a.rm("~old.tmp"));
  }
  Texts texts(const std::string& folder = "") {
    later();
    Texts out;
    const auto prefix = folder.empty() ? "" : folder + "/";
    for (const auto& name : c.ls(folder)) out.insert(c.read(prefix + name));
    return out;
  }
};

TEST_F(Unread, ANewProcessOfTheProgramOverwrites) {
  read_and_miss_an_edit();
  a.env.first_ended = 0;
  later(5000);
  a.env.first_ended = UINT32_MAX;
  run("server");
  MUST(a.write("f", "mine"));
  EXPECT_EQ(texts(), (Texts{"mine", "unread"}));
  run("server");
  MUST(a.write("f", "mine again"));
  EXPECT_EQ(texts(), (Texts{"mine again", "unread"}));
}

TEST_F(Unread, ANewProcessOfTheProgramRenamesOver) {
  read_and_miss_an_edit();
  run("server");
  MUST(a.write("new", "mine"));
  MUST(a.mv("new", "f"));
  EXPECT_EQ(texts(), (Texts{"mine", "unread"}));
}

TEST_F(Unread, TheLastReadOfTheProgramCounts) {
  read_and_miss_an_edit();
  run("server");
  EXPECT_EQ(a.read("f"), "unread");
  run("server");
  MUST(a.write("f", "mine"));
  EXPECT_EQ(texts(), Texts{"mine"});
}

TEST_F(Unread, TheReadOfAnotherProcessDoesNotSpeakForAnEditor) {
  read_and_miss_an_edit();
  const auto editor = a.caller;
  run("server");
  EXPECT_EQ(a.read("f"), "unread");
  a.caller = editor;
  MUST(a.write("f", "mine"));
  EXPECT_EQ(texts(), (Texts{"mine", "unread"}));
}

TEST_F(Unread, AnotherProgramOrUserOverwritesBlindly) {
  read_and_miss_an_edit();
  run("compiler");
  MUST(a.write("f", "built"));
  EXPECT_EQ(texts(), Texts{"built"});
  run("server");
  a.caller.uid = 0;
  MUST(a.write("f", "of root"));
  EXPECT_EQ(texts(), Texts{"of root"});
}

TEST_F(Unread, InARepositoryOnlyTheProcessCounts) {
  MUST(a.mkdir(".git"));
  MUST(a.mkdir(".git/logs"));
  MUST(a.write(".git/logs/HEAD", "base"));
  later();
  read_and_miss_an_edit(".git/logs/HEAD");
  run("server");
  MUST(a.write(".git/logs/HEAD", "mine"));
  EXPECT_EQ(texts(".git/logs"), Texts{"mine"});
}

TEST_F(Unread, ASaveByTwoRenames) {
  read_and_miss_an_edit();
  save_as_word_does("mine");
  EXPECT_EQ(texts(), (Texts{"mine", "unread"}));
  EXPECT_EQ(c.read("f"), "mine");
  EXPECT_TRUE(c.ls().back().starts_with("f.+host2-"));
  save_as_word_does("mine again");
  EXPECT_EQ(texts(), (Texts{"mine again", "unread"}));
  EXPECT_EQ(c.read("f"), "mine again");
}

TEST_F(Unread, ASaveByARemoval) {
  const std::string large(3 * kBlockBytes, 'u');
  read_and_miss_an_edit("f", large);
  MUST(a.rm("f"));
  const auto file = a.create("f", /*exclusive=*/true).value();
  MUST(a.write_at(file, 0, "mine"));
  MUST(a.close(file));
  EXPECT_TRUE(texts() == (Texts{"mine", large}));
}

TEST_F(Unread, AVersionThatComesBackHidesNoLaterEditOfIt) {
  read_and_miss_an_edit();
  ASSERT_EQ(c.read("f"), "unread");
  cut(c);
  MUST(c.write("f", "late"));
  MUST(cluster.wait(c.fs.setattr(c.stat("f").value().node, Change{.mode = 0664}, 0, c.caller)));
  MUST(a.rm("f"));
  heal();
  MUST(a.write("~new.tmp", "mine"));
  MUST(a.mv("~new.tmp", "f"));
  EXPECT_EQ(texts(), (Texts{"late", "mine"}));
}

TEST_F(Unread, ASaveByARemovalBesideAnOlderSibling) {
  EXPECT_EQ(c.read("f"), "base");
  MUST(b.write("f", "other"));
  later();
  MUST(c.write("f", "read"));
  later();
  EXPECT_EQ(a.read("f"), "read");
  MUST(c.write("f", "unread"));
  later();
  MUST(a.rm("f"));
  MUST(a.write("f", "mine"));
  EXPECT_EQ(texts(), (Texts{"mine", "other", "unread"}));
}

TEST_F(Unread, TwoHostsSaveOverItApartBesideAnOlderSibling) {
  EXPECT_EQ(c.read("f"), "base");
  MUST(b.write("f", "other"));
  later();
  MUST(c.write("f", "read"));
  later();
  for (auto* host : {&a, &b}) EXPECT_EQ(host->read("f"), "read");
  MUST(c.write("f", "unread"));
  later();
  cut(b);
  save_as_word_does("by renames");
  MUST(b.rm("f"));
  MUST(b.write("f", "by a removal"));
  heal();
  EXPECT_EQ(texts(), (Texts{"by renames", "by a removal", "other", "unread"}));
}

TEST_F(Unread, ItsRemovalLaterTakesNoOtherSiblingAlong) {
  for (auto* host : {&a, &c}) EXPECT_EQ(host->read("f"), "base");
  MUST(b.write("f", "other"));
  later();
  MUST(c.write("f", "unread"));
  later();
  ASSERT_TRUE(a.stat("f"));
  MUST(a.rm("f"));
  MUST(a.write("f", "mine"));
  ASSERT_EQ(texts(), (Texts{"mine", "other", "unread"}));
  const auto names = c.ls();
  MUST(c.rm(*std::ranges::find(names, "unread", [this](const std::string& name) { return c.read(name); })));
  EXPECT_EQ(texts(), (Texts{"mine", "other"}));
}

TEST_F(Unread, TheNameThatTheKernelKnowsHasBecomeASibling) {
  for (auto* host : {&a, &c}) EXPECT_EQ(host->read("f"), "base");
  MUST(b.write("f", "sibling"));
  later();
  MUST(c.write("new", "plain"));
  MUST(c.mv("new", "f"));
  later();
  save_as_word_does("mine");
  EXPECT_EQ(texts(), (Texts{"mine", "plain", "sibling"}));
}

TEST_F(Unread, AFileServerSettlesAConflictByRmAndMv) {
  EXPECT_EQ(a.read("f"), "base");
  cut(b);
  MUST(a.write("f", "mine"));
  later();
  MUST(b.write("f", "unread"));
  heal();
  const auto sibling = a.ls().back();
  ASSERT_EQ(a.read(sibling), "mine");
  ASSERT_TRUE(a.stat("f"));
  MUST(a.rm("f"));
  MUST(a.mv(sibling, "f"));
  EXPECT_EQ(texts(), Texts{"mine"});
}

TEST_F(Unread, ASaveBesideABackup) {
  read_and_miss_an_edit();
  MUST(a.mv("f", "f~"));
  MUST(a.write("f", "mine"));
  MUST(a.rm("f~"));
  EXPECT_EQ(texts(), (Texts{"mine", "unread"}));
}

TEST_F(Unread, AThirdHostMakesTheNameBesideTheBackup) {
  read_and_miss_an_edit();
  MUST(a.mv("f", "f~"));
  MUST(c.write("f", "third"));
  later();
  MUST(a.write("f", "mine"));
  MUST(a.rm("f~"));
  EXPECT_EQ(texts(), (Texts{"mine", "third", "unread"}));
}

TEST_F(Unread, AnotherHostMovesItBackDuringTheSave) {
  read_and_miss_an_edit();
  MUST(a.mv("f", "aside"));
  later();
  MUST(c.mv("aside", "f"));
  later();
  MUST(a.write("f", "mine"));
  mend();
  EXPECT_EQ(texts(), (Texts{"mine", "unread"}));
  EXPECT_EQ(c.read("f"), "mine");
}

TEST_F(Unread, AnotherHostWritesItsBytesAgainDuringTheSave) {
  read_and_miss_an_edit();
  MUST(a.rm("f"));
  MUST(b.write("f", "unread"));
  later();
  MUST(a.write("f", "mine"));
  EXPECT_EQ(texts(), (Texts{"mine", "unread"}));
  EXPECT_EQ(c.read("f"), "mine");
}

TEST_F(Unread, AnEarlierSaveOfThisHostHasTakenTheNameOfTheFileThatWasRead) {
  EXPECT_EQ(c.read("f"), "base");
  cut(a);
  MUST(a.write("f", "earlier"));
  later();
  MUST(b.write("f", "read"));
  later();
  ASSERT_TRUE(c.stat("f"));
  cut(c);
  cluster.heal(/*but=*/2);
  later();
  run("editor");
  ASSERT_EQ(a.read("f"), "read");
  MUST(c.rm("f"));
  MUST(c.write("f", "makes it a sibling"));
  MUST(c.rm("f"));
  heal();
  ASSERT_EQ(b.read("f"), "earlier");
  save_as_word_does("mine");
  EXPECT_EQ(texts(), (Texts{"earlier", "mine"}));
}

/// Host a has read `f` and sets it aside. Then an edit arrives that host b has made meanwhile.
class UnreadAside : public Unread {
 protected:
  void set_aside(bool misses_another = false) {
    ASSERT_EQ(a.read("f"), "base");
    if (misses_another) MUST(b.write("f", "unread"));
    later();
    MUST(a.write("~new.tmp", "mine"));
    ASSERT_TRUE(a.stat("f"));
    cut(b);
    MUST(b.write("f", "late"));
    MUST(a.mv("f", "~old.tmp"));
    heal();
  }
  void let_it_follow() {
    mend();
    later();
    ASSERT_EQ(c.read("~old.tmp"), "late");
  }
  void both_stay() {
    mend();
    EXPECT_EQ(texts(), (Texts{"late", "mine"}));
    EXPECT_EQ(c.read("f"), "mine");
    EXPECT_TRUE(c.ls().back().starts_with("f.+host2-"));
  }
};

TEST_F(UnreadAside, TheEditHasFollowed) {
  set_aside();
  let_it_follow();
  MUST(a.mv("~new.tmp", "f"));
  MUST(a.rm("~old.tmp"));
  both_stay();
}

TEST_F(UnreadAside, TheEditOfAnUnreadVersionHasFollowed) {
  set_aside(/*misses_another=*/true);
  let_it_follow();
  MUST(a.mv("~new.tmp", "f"));
  MUST(a.rm("~old.tmp"));
  both_stay();
}

TEST_F(UnreadAside, TheNewFileIsStillOpen) {
  set_aside();
  let_it_follow();
  MUST(a.rm("~new.tmp"));
  const auto file = a.create("f").value();
  MUST(a.write_at(file, 0, "mine"));
  MUST(a.rm("~old.tmp"));
  MUST(a.close(file));
  both_stay();
}

TEST_F(UnreadAside, TheSaveEndsBeforeTheEditFollows) {
  set_aside();
  MUST(a.mv("~new.tmp", "f"));
  MUST(a.rm("~old.tmp"));
  both_stay();
}

TEST_F(UnreadAside, TheEditFollowsAfterTheSecondRename) {
  set_aside();
  MUST(a.mv("~new.tmp", "f"));
  let_it_follow();
  MUST(a.rm("~old.tmp"));
  both_stay();
}

TEST_F(UnreadAside, TheEditFollowsAfterAWriteToTheName) {
  set_aside();
  MUST(a.rm("~new.tmp"));
  MUST(a.write("f", "mine"));
  let_it_follow();
  MUST(a.rm("~old.tmp"));
  both_stay();
}

TEST_F(UnreadAside, TheSaveEndsWhileTheMenderHasTheEditInBothPlaces) {
  set_aside();
  MUST(a.mv("~new.tmp", "f"));
  before_put(1, [&] {
    later();
    EXPECT_EQ(c.read("~old.tmp"), "late");
    MUST(a.rm("~old.tmp"));
  });
  mend();
  both_stay();
}

TEST_F(UnreadAside, WithoutANewFileItWasAMoveAndARemoval) {
  set_aside();
  let_it_follow();
  MUST(a.rm("~old.tmp"));
  mend();
  agree({"~new.tmp"});
}

TEST_F(UnreadAside, APersonRemovesTheOldFile) {
  set_aside();
  let_it_follow();
  MUST(a.mv("~new.tmp", "f"));
  run("rm");
  MUST(a.rm("~old.tmp"));
  mend();
  agree({"f"});
}

TEST_F(UnreadAside, AProgramThatHasReadTheEditRemovesIt) {
  set_aside();
  let_it_follow();
  MUST(a.mv("~new.tmp", "f"));
  EXPECT_EQ(a.read("~old.tmp"), "late");
  MUST(a.rm("~old.tmp"));
  mend();
  agree({"f"});
}

/// Host a has removed a version that it has not read, and host c has made the name anew.
class UnreadRemade : public Unread {
 protected:
  void SetUp() override {
    Unread::SetUp();
    read_and_miss_an_edit();
    MUST(a.rm("f"));
    MUST(c.write("f", "third"));
    later();
  }
};

TEST_F(UnreadRemade, TheSaveGoesOnInPlace) {
  MUST(a.write("f", "mine"));
  EXPECT_EQ(texts(), (Texts{"mine", "third", "unread"}));
}

TEST_F(UnreadRemade, TheSaveGoesOnByARename) {
  MUST(a.write("new", "mine"));
  MUST(a.mv("new", "f"));
  EXPECT_EQ(texts(), (Texts{"mine", "third", "unread"}));
}

TEST_F(UnreadRemade, AnIndexerReadsFirst) {
  const auto editor = a.caller;
  run("indexer");
  EXPECT_EQ(a.read("f"), "third");
  a.caller = editor;
  MUST(a.write("f", "mine"));
  EXPECT_EQ(texts(), (Texts{"mine", "third", "unread"}));
}

TEST_F(UnreadRemade, AnEditOfTheNewFileBringsNothingBack) {
  EXPECT_EQ(a.read("f"), "third");
  run("server");
  MUST(a.write("f", "mine"));
  EXPECT_EQ(texts(), Texts{"mine"});
}

TEST_F(UnreadRemade, NeitherDoesAnOpenForAnUpdate) {
  MUST(a.close(a.open("f", {.read = true, .write = true}).value()));
  append(a, "f", " and more");
  EXPECT_EQ(texts(), Texts{"third and more"});
}

TEST_F(Unread, AUserWhoMayNotWriteTheFolderBringsNothingBack) {
  read_and_miss_an_edit();
  const auto user = a.caller;
  run("rm");
  a.caller.uid = 0;
  MUST(a.rm("f"));
  MUST(c.write("f", "third"));
  later();
  a.caller = user;
  MUST(a.write("f", "mine"));
  EXPECT_EQ(texts(), (Texts{"mine", "third"}));
}

TEST_F(Unread, AnEditUnderTheNewNameDoesNotGoToTheOldOne) {
  MUST(a.mv("f", "g"));
  MUST(a.write("f", "next"));
  later();
  MUST(b.write("g", "edited"));
  later();
  MUST(a.rm("g"));
  EXPECT_EQ(texts(), Texts{"next"});
}

TEST_F(Unread, ASaveByAnExchange) {
  read_and_miss_an_edit();
  MUST(a.write("new", "mine"));
  MUST(a.mv("new", "f", {.exchange = true}));
  MUST(a.rm("new"));
  EXPECT_EQ(texts(), (Texts{"mine", "unread"}));
}

class UnreadOnceLinked : public Unread {
 protected:
  void SetUp() override {
    Unread::SetUp();
    read_and_miss_an_edit();
    MUST(cluster.wait(b.fs.link(b.node_of("f").value(), kRootNode, "g", b.caller)));
    MUST(b.rm("g"));
    later();
    ASSERT_TRUE(a.stat("f"));
  }
};

TEST_F(UnreadOnceLinked, ASaveByARemoval) {
  MUST(a.rm("f"));
  MUST(a.write("f", "mine"));
  EXPECT_EQ(texts(), (Texts{"mine", "unread"}));
}

TEST_F(UnreadOnceLinked, ASaveByTwoRenames) {
  save_as_word_does("mine");
  EXPECT_EQ(texts(), (Texts{"mine", "unread"}));
}

class UnreadLinked : public Unread {
 protected:
  void SetUp() override {
    Unread::SetUp();
    link();
    read_and_miss_an_edit();
  }
  void link() { MUST(cluster.wait(a.fs.link(a.node_of("f").value(), kRootNode, "g", a.caller))); }
  void save_by_removal() {
    for (const auto* name : {"f", "g"}) ASSERT_TRUE(a.stat(name));
    MUST(a.rm("f"));
    MUST(a.write("f", "mine"));
  }
  void replace_the_other_name() {
    MUST(a.rm("g"));
    link();
  }
};

TEST_F(UnreadLinked, TheOtherNameKeepsIt) {
  save_by_removal();
  agree({"f", "g"});
  everywhere("g", "unread");
}

TEST_F(UnreadLinked, ASaveThatReplacesAllNames) {
  save_by_removal();
  replace_the_other_name();
  EXPECT_EQ(texts(), (Texts{"mine", "mine", "unread"}));
}

TEST_F(UnreadLinked, ASaveOfWhatWasReadLeavesNoSibling) {
  EXPECT_EQ(a.read("f"), "unread");
  save_by_removal();
  replace_the_other_name();
  EXPECT_EQ(texts(), (Texts{"mine", "mine"}));
}

TEST_F(Unread, RmAndThenCpFromACopy) {
  read_and_miss_an_edit();
  run("rm");
  MUST(a.rm("f"));
  EXPECT_EQ(texts(), Texts{});
  run("server");
  MUST(a.write("f", "mine"));
  EXPECT_EQ(texts(), (Texts{"mine", "unread"}));
}

TEST_F(Unread, ALaterEditReplacesTheVersionThatCameBack) {
  read_and_miss_an_edit();
  cut(b);
  MUST(b.write("f", "unread, and more"));
  save_as_word_does("mine");
  heal();
  EXPECT_EQ(texts(), (Texts{"mine", "unread, and more"}));
}

TEST_F(Unread, SavesOfWhatWasReadLeaveNoSibling) {
  for (const std::string round : {"1", "2"}) {
    MUST(b.write("f", "of b " + round));
    later();
    EXPECT_EQ(a.read("f"), "of b " + round);
    save_as_word_does("first " + round);
    save_as_word_does("second " + round);
    MUST(a.rm("f"));
    MUST(a.write("f", "third " + round));
    EXPECT_EQ(texts(), Texts{"third " + round});
  }
}

TEST_F(Unread, APersonMovesItAwayAndAProgramSaves) {
  read_and_miss_an_edit();
  const auto editor = a.caller;
  run("mv");
  MUST(a.mv("f", "kept"));
  a.caller = editor;
  MUST(a.write("f", "mine"));
  agree({"f", "kept"});
}

TEST_F(Unread, AFileThatComesBackIsNotDoubled) {
  read_and_miss_an_edit();
  MUST(a.mv("f", "g"));
  MUST(a.mv("g", "f"));
  EXPECT_EQ(texts(), Texts{"unread"});
}

TEST_F(Unread, ADatabaseProgramRemovesOnlyALogThatItKnows) {
  const OpenFlags both{.read = true, .write = true};
  const auto database = a.open("f", both).value();
  MUST(a.write("f-wal", "first commit"));
  later();
  EXPECT_EQ(b.read("f-wal"), "first commit");
  MUST(b.write("f-wal", "first commit, second commit"));
  later();
  REFUSED(a.rm("f-wal"), Errc::kBusy);
  everywhere("f-wal", "first commit, second commit");
  MUST(a.rm("f-wal"));
  MUST(a.close(database));
  agree({"f"});
}

TEST_F(Unread, LinkersOnTwoHostsReplaceALibraryInTurn) {
  run("linker");
  EXPECT_EQ(a.read("f"), "base");
  MUST(b.rm("f"));
  MUST(b.write("f", "linked by b"));
  later();
  run("linker");
  MUST(a.rm("f"));
  MUST(a.write("f", "linked by a"));
  EXPECT_EQ(texts(), Texts{"linked by a"});
}

TEST_F(Unread, ASaveBesideABackupAndASiblingIsNoRebuild) {
  read_and_miss_an_edit("f", "sibling");
  MUST(a.write("f", "read"));
  later();
  run("server");
  ASSERT_EQ(a.read("f"), "read");
  ASSERT_EQ(c.read("f"), "read");
  MUST(c.mv("f", "f~"));
  MUST(c.write("f", "unread"));
  MUST(c.rm("f~"));
  later();
  run("server");
  MUST(a.rm("f"));
  MUST(a.write("f", "mine"));
  EXPECT_EQ(texts(), (Texts{"mine", "sibling", "unread"}));
}

TEST_F(Unread, ACheckoutReplacesAFileThatAnEarlierRunHasRead) {
  MUST(a.mkdir(".git"));
  MUST(a.write(".git/index", "index"));
  read_and_miss_an_edit();
  run("server");
  EXPECT_EQ(a.read(".git/index"), "index");
  MUST(a.rm("f"));
  MUST(a.write("f", "checked out"));
  later();
  agree({".git", "f"});
}

TEST_F(Unread, ANewConnectionReadsAnotherFileAndSavesByARemoval) {
  MUST(a.write("icon", "icon"));
  read_and_miss_an_edit();
  run("server");
  EXPECT_EQ(a.read("icon"), "icon");
  MUST(a.rm("f"));
  MUST(a.write("f", "mine"));
  EXPECT_EQ(texts(), (Texts{"icon", "mine", "unread"}));
}

TEST_F(Unread, AProgramThatHasReadTooMuchMakesNoNeedlessSibling) {
  a.fs.shared().rows.history().set_limits({.older = 1});
  MUST(b.write("f", "of b"));
  later();
  run("cp");
  EXPECT_EQ(a.read("f"), "of b");
  run("cp");
  MUST(a.write("f", "mine"));
  EXPECT_EQ(texts(), Texts{"mine"});
}

}  // namespace
}  // namespace kinfs::fs::test
