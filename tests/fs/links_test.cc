// Tests hard links and exchanges of names, on one host and across cuts.
#include "hard_links_fixture.h"

namespace kinfs::fs::test {
namespace {

TEST_F(HardLinks, AnUndoneRemovalBringsNoNameBackThatAnAbsentHostHasReplaced) {
  link_and_cut();
  RowClient rows{b.client, b.env, kVolumeHome};
  const auto row = *cluster.wait(rows.row({root_directory(), "f"}, Freshness::kNow));
  const auto change = rows.removal(row, "f", row->view.names.front(), std::nullopt);
  MUST(cluster.wait(rows.put_row(root_directory(), change)));
  cluster.wait(rows.undoer().take_back_always(root_directory(), change));
  later();
  EXPECT_EQ(a.read("f"), "one,");
  MUST(c.write("new", "by c"));
  MUST(c.mv("new", "f"));
  heal();
  agree({"f", "to"});
  EXPECT_EQ(a.read("f"), "by c");
}

TEST_F(HardLinks, AYearOfNamesIsOneFileAndLeavesNothing) {
  const auto node = *a.node_of("f");
  const auto time_of_folder = a.stat("")->mtime_ns;
  std::vector<std::string> names{"f"};
  for (int day = 0; day < 365; ++day) {
    names.push_back("to/" + std::to_string(day));
    ASSERT_EQ(ln(a, "f", names.back())->attr.node, node);
  }
  are_one(names);
  EXPECT_EQ(a.stat("")->mtime_ns, time_of_folder);
  for (const auto& name : a.listing("to")) EXPECT_EQ(name.node, node);
  append(b, "to/7", "two,");
  for (const auto& name : names) {
    EXPECT_EQ(c.read(name), "one,two,");
    MUST(c.rm(name));
  }
  EXPECT_EQ(bodies(), 0U);
}

TEST_F(HardLinks, ARenameOverOneNameTakesOnlyThatNameAtOnce) {
  MUST(ln(a, "f", "g"));
  EXPECT_EQ(b.read("g"), "one,");
  MUST(a.write("new", "two,"));
  MUST(a.mv("new", "g"));
  EXPECT_EQ(b.read("g"), "two,");
  all_have({{"f", "one,"}, {"g", "two,"}});
  are_one({"f"});
}

TEST_F(HardLinks, OpenFilesGoOnThroughLinkRenameAndUnlink) {
  const auto here = *a.open("f", kAppend);
  const auto there = *b.open("f", {.write = true, .append = true});
  MUST(a.write_at(here, 0, "a,", true));
  MUST(ln(a, "f", "g"));
  MUST(a.mv("g", "to/h"));
  MUST(a.rm("f"));
  MUST(a.write_at(here, 0, "more,", true));
  MUST(a.flush(here));
  MUST(b.close(there));
  all_have({{"to/h", "one,a,more,"}});
  MUST(a.write_at(here, 0, "last,", true));
  MUST(a.rm("to/h"));
  EXPECT_EQ(cluster.wait(a.fs.getattr(here.node))->links, 0U);
  MUST(a.close(here));
  all_have({});
}

TEST_F(HardLinks, AWriterOnAnotherHostFollowsTheFirstLink) {
  const auto file = *b.open("f", kAppend);
  MUST(ln(a, "f", "to/g"));
  later();
  MUST(b.write_at(file, 0, "two,", true));
  MUST(b.close(file));
  everywhere("to/g", "one,two,");
  are_one({"f", "to/g"});
}

TEST_F(HardLinks, LinkAgainstEdit) {
  cut(c);
  MUST(ln(a, "f", "to/g"));
  for (int save = 1; save <= 500; ++save) MUST(c.write("f", std::to_string(save)));
  heal();
  all_have({{"f", "500"}, {"to/g", "500"}});
  are_one({"f", "to/g"});
}

TEST_F(HardLinks, LinkAgainstSaveByRename) {
  cut(c);
  MUST(ln(a, "f", "to/g"));
  MUST(c.write("new", "two,"));
  MUST(c.mv("new", "f"));
  heal();
  all_have({{"f", "two,"}, {"to/g", "one,"}});
  are_one({"to/g"});
}

TEST_F(HardLinks, LinkAgainstUnlink) {
  cut(c);
  MUST(ln(a, "f", "to/g"));
  MUST(c.rm("f"));
  heal();
  all_have({{"to/g", "one,"}});
  are_one({"to/g"});
}

TEST_F(HardLinks, LinkAgainstRename) {
  cut(c);
  MUST(ln(a, "f", "to/g"));
  MUST(c.mv("f", "h"));
  append(c, "h", "two,");
  heal();
  all_have({{"h", "one,two,"}, {"to/g", "one,two,"}});
  are_one({"h", "to/g"});
}

TEST_F(HardLinks, LinkAgainstLink) {
  cut(c);
  MUST(ln(a, "f", "g"));
  MUST(ln(c, "f", "g"));
  MUST(ln(c, "f", "h"));
  heal();
  all_have({{"f", "one,"}, {"g", "one,"}, {"h", "one,"}});
  are_one({"f", "g", "h"});
  for (const auto* name : {"f", "g", "h"}) MUST(b.rm(name));
  EXPECT_EQ(bodies(), 0U);
}

TEST_F(HardLinks, ARenameSurvivesTheRemovalOfAllNames) {
  link_and_cut();
  MUST(a.rm("f"));
  MUST(a.rm("to/g"));
  MUST(c.mv("f", "h"));
  heal();
  all_have({{"h", "one,"}});
  are_one({"h"});
}

TEST_F(HardLinks, AnEditSurvivesTheRemovalOfAllNames) {
  link_and_cut();
  MUST(a.rm("f"));
  append(c, "f", "two,");
  later();
  MUST(c.rm("to/g"));
  heal();
  all_have({{"f", "one,two,"}});
  are_one({"f"});
}

TEST_F(HardLinks, TwoHostsThatRemoveOneNameEachFreeTheFile) {
  link_and_cut();
  MUST(a.rm("f"));
  MUST(c.rm("to/g"));
  heal();
  all_have({});
  EXPECT_EQ(bodies(), 0U);
}

TEST_F(HardLinks, ASaveOverTheLastNameKeepsAnEditThatItHasNotSeen) {
  MUST(ln(a, "f", "g"));
  MUST(a.rm("g"));
  EXPECT_EQ(a.read("f"), "one,");
  append(b, "f", "b,");
  later();
  MUST(a.write("new", "one,a,"));
  MUST(a.mv("new", "f"));
  has_both("one,b,", "one,a,");
}

TEST_F(HardLinks, SiblingsStandBesideEachNameAndAreResolvedForAll) {
  const auto sibling = conflict();
  all_have({{"f", "one,a,"}, {"to/g", "one,a,"}, {sibling, "one,c,"}, {"f" + sibling.substr(4), "one,c,"}});
  MUST(b.mv(sibling, "to/g"));
  all_have({{"f", "one,c,"}, {"to/g", "one,c,"}});
  are_one({"f", "to/g"});
}

TEST_F(HardLinks, ASiblingOutlastsTheLastName) {
  const auto sibling = conflict();
  MUST(b.rm("f"));
  MUST(b.rm("to/g"));
  all_have({{sibling, "one,c,"}});
  EXPECT_EQ(bodies(), 0U);
}

TEST_F(HardLinks, ASiblingCanBeRemoved) {
  MUST(b.rm(conflict()));
  all_have({{"f", "one,a,"}, {"to/g", "one,a,"}});
}

TEST_F(HardLinks, AnEditorKeepsAnEditThatCameWithTheFirstLink) {
  EXPECT_EQ(b.read("f"), "one,");
  MUST(ln(a, "f", "to/g"));
  append(a, "f", "a,");
  later();
  MUST(b.write("f", "one,b,"));
  has_both("one,a,", "one,b,");
}

TEST_F(HardLinks, AnEditorKeepsAFileThatHasTakenTheName) {
  MUST(ln(a, "f", "to/g"));
  EXPECT_EQ(b.read("f"), "one,");
  MUST(a.write("new", "one,a,"));
  MUST(a.mv("new", "f"));
  later();
  MUST(b.write("f", "one,b,"));
  has_both("one,a,", "one,b,");
}

TEST_F(HardLinks, AnEditorKeepsAnEditWhileSnapshotsRotate) {
  MUST(ln(b, "f", "to/old"));
  EXPECT_EQ(b.read("f"), "one,");
  append(a, "f", "a,");
  later();
  MUST(b.rm("to/old"));
  MUST(ln(b, "f", "to/new"));
  MUST(b.write("f", "one,b,"));
  has_both("one,a,", "one,b,");
}

TEST_F(HardLinks, AnEditDoesNotVanishInABackup) {
  link_and_cut();
  MUST(a.rm("to/g"));
  append(c, "f", "c,");
  MUST(a.mv("f", "f~"));
  MUST(a.write("f", "one,a,"));
  heal();
  has_both("one,c,", "one,a,");
  EXPECT_EQ(b.read("f~"), "one,");
}

TEST_F(HardLinks, AFileKeepsItsNumberWhenAnotherHostLinksIt) {
  const auto file = *b.open("f", {.read = true});
  MUST(ln(a, "f", "to/g"));
  EXPECT_EQ(*b.node_of("to/g"), file.node);
}

TEST_F(HardLinks, AStrangerCannotReplaceASibling) {
  const auto sibling = conflict();
  b.caller = {7, 7, 20};
  MUST(b.write("to/mine", "mine"));
  EXPECT_EQ(b.mv("to/mine", sibling).error().code, Errc::kAccess);
}

TEST_F(HardLinks, ALogGetsItsDatabaseBackAlthoughAMenderHasDiedHalfway) {
  link_and_cut();
  MUST(a.rm("f"));
  const auto database = c.open("f", {.read = true, .write = true}).value();
  const auto log = c.create("f-wal").value();
  MUST(c.write_at(log, 0, "commit"));
  MUST(cluster.wait(c.fs.fsync(log.handle)));
  RowClient rows(c.client, c.env, kVolumeHome);
  const RowId at{root_directory(), "f"};
  auto pointer = (*cluster.wait(rows.row(at, Freshness::kNow)))->view.plain()->entry;
  heal();
  pointer.file_id = file_id(b.client.next_event());
  RowClient dying(b.client, b.env, kVolumeHome);
  MUST(cluster.wait(add_link(dying, pointer, at)));
  LateFiles files(rows);
  cluster.wait(files.mend(at));
  cluster.advance_ms(31'000);
  EXPECT_TRUE(cluster.wait(files.mend(at)));
  later();
  EXPECT_EQ(a.read("f"), "one,");
  MUST(c.close(log));
  MUST(c.close(database));
}

TEST_F(HardLinks, ALogKeepsItsLinkedDatabaseWhoseNameALateEditHasTaken) {
  cut(b);
  MUST(ln(a, "f", "to/g"));
  later();
  const auto database = c.open("f", {.read = true, .write = true}).value();
  append(b, "f", "b,");
  heal();
  ASSERT_EQ(c.read("f"), "one,b,");
  const auto log = c.create("f-wal").value();
  MUST(c.write_at(log, 0, "commit"));
  MUST(cluster.wait(c.fs.fsync(log.handle)));
  mend();
  later();
  EXPECT_EQ(a.read("f"), "one,");
  MUST(c.close(log));
  MUST(c.close(database));
}

TEST_F(HardLinks, ALogKeepsItsDatabaseThatTheLinkingOfARivalHasLeftAsASibling) {
  cut(b);
  append(a, "f", "a,");
  MUST(ln(a, "f", "to/g"));
  later();
  EXPECT_EQ(c.read("f"), "one,a,");
  append(b, "f", "b,");
  cut(c);
  cluster.heal(2);
  later();
  ASSERT_EQ(b.read("f"), "one,b,");
  MUST(ln(b, "f", "to/other"));
  const auto database = c.open("f", {.read = true, .write = true}).value();
  const auto log = c.create("f-wal").value();
  MUST(c.write_at(log, 0, "commit"));
  MUST(cluster.wait(c.fs.fsync(log.handle)));
  heal();
  mend();
  later();
  EXPECT_EQ(a.read("f"), "one,a,");
  EXPECT_EQ(a.read("to/other"), "one,b,");
  MUST(c.close(log));
  MUST(c.close(database));
}

TEST_F(HardLinks, FsyncSyncsTheNewDirectoriesAboveEachName) {
  MUST(a.mkdir("other"));
  MUST(a.write("to/g", "one,"));
  MUST(ln(a, "to/g", "other/h"));
  const auto file = a.open("to/g", kAppend).value();
  for (const auto sync_puts : {5U, 1U}) {  // the file, and at first the own row and the name of each directory
    MUST(a.write_at(file, 0, "more,", true));
    cluster.calls = {};
    MUST(cluster.wait(a.fs.fsync(file.handle)));
    EXPECT_EQ(cluster.calls.sync_puts, sync_puts);
  }
  MUST(a.close(file));
}

TEST_F(HardLinks, GitLeavesNoTrace) {
  link_as_git_does();
  MUST(a.rm("tmp_obj"));
  all_have({{"abcd", "object"}, {"f", "one,"}});
  EXPECT_EQ(bodies(), 0U);
}

TEST_F(HardLinks, ATemporaryNameThatStaysIsALink) {
  link_as_git_does();
  later();
  EXPECT_EQ(b.read("tmp_obj"), "object");
  are_one({"tmp_obj", "abcd"});
}

TEST_F(HardLinks, ATemporaryNameOutlastsTheNewOne) {
  link_as_git_does();
  MUST(a.rm("abcd"));
  all_have({{"tmp_obj", "object"}, {"f", "one,"}});
}

TEST_F(HardLinks, AMenderEndsARemovalThatWasCutInHalf) {
  MUST(ln(a, "f", "g"));
  half_remove("g");
  are_one({"f"});
  MUST(a.rm("f"));
  all_have({});
  EXPECT_EQ(bodies(), 0U);
}

TEST_F(HardLinks, HalfARemovalOfTheLastNameHidesNothing) {
  MUST(ln(a, "f", "g"));
  MUST(a.rm("f"));
  half_remove("g");
  all_have({{"g", "one,"}});
  MUST(a.rm("g"));
  EXPECT_EQ(bodies(), 0U);
}

TEST_F(HardLinks, EditsStayWhenEachSideRemovesTheOtherName) {
  link_and_cut();
  MUST(a.rm("f"));
  append(a, "to/g", "a,");
  MUST(c.rm("to/g"));
  MUST(cluster.wait(c.fs.setattr(*c.node_of("f"), {.mode = 0600}, 0, c.caller)));
  heal();
  all_have({{"to/g", "one,a,"}});
}

TEST_F(HardLinks, AnEditFollowsItsFileThroughExchanges) {
  MUST(a.write("g", "two,"));
  MUST(a.write("to/h", "three,"));
  MUST(ln(a, "to/h", "to/i"));
  later();
  cut(c);
  append(c, "f", "c,");
  const auto node = *a.node_of("f");
  MUST(a.mv("f", "g", {.exchange = true}));
  MUST(a.mv("g", "to/h", {.exchange = true}));
  EXPECT_EQ(*a.node_of("to/h"), node);
  heal();
  all_have({{"f", "two,"}, {"g", "three,"}, {"to/h", "one,c,"}, {"to/i", "three,"}});
  are_one({"g", "to/i"});
}

TEST_F(HardLinks, ExchangesLeaveFewMarkers) {
  MUST(a.write("g", "two,"));
  for (int i = 0; i < 501; ++i) MUST(a.mv("f", "g", {.exchange = true}));
  all_have({{"f", "two,"}, {"g", "one,"}});
  EXPECT_EQ(versions_of("f"), 2U);
}

TEST_F(HardLinks, DirectoriesCountTheirSubdirectories) {
  for (int i = 0; i < 100; ++i) MUST(a.mkdir("to/" + std::to_string(i)));
  EXPECT_EQ(a.stat("to")->links, 102U);
  EXPECT_EQ(b.stat("to")->links, 102U);
  MUST(b.rmdir("to/1"));
  MUST(b.mv("to/2", "f", {.exchange = true}));
  later();
  for (auto* host : {&a, &b, &c})
    EXPECT_EQ(std::pair(host->stat("to")->links, host->stat("")->links), std::pair(100U, 4U));
}

}  // namespace
}  // namespace kinfs::fs::test
