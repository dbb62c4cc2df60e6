// Tests what follows from the identity and the version vector of a file, at format level 1.
#include "fs/format/facts.h"

#include "late_fixture.h"

namespace kinfs::fs::test {
namespace {

class LongApart : public LateEdits {
 protected:
  void SetUp() override {
    MUST(a.write("f", "old,"));
    later();
    cut(c);
  }
  void chmod(Mount& host, const std::string& path, std::uint32_t mode) {
    MUST(cluster.wait(host.fs.setattr(host.node_of(path).value(), {.mode = mode}, 0, host.caller)));
  }
  /// Saves `f` in one of the ways of editors.
  static void save(Mount& host, int way, const std::string& text) {
    const bool by_rename = way % 2 == 1;
    const bool with_backup = way % 4 >= 2;
    if (with_backup) MUST(host.mv("f", "f~"));
    MUST(host.write(by_rename ? "new" : "f", text));
    if (by_rename) MUST(host.mv("new", "f"));
    if (with_backup) MUST(host.rm("f~"));
  }
  const Version& stored(std::size_t host, const std::string& name) {
    return cluster.rows(host).at({kVolumeHome, partition_key(root_directory()), sort_key(name)}).versions.back();
  }
  std::multiset<std::string> texts_of_f() {
    mend();
    later();
    std::multiset<std::string> out;
    for (const auto& name : b.ls()) {
      if (name == "f" || name.starts_with("f.+")) out.insert(b.read(name));
    }
    return out;
  }
};

TEST_F(LongApart, ADayOfSavesMergesWithAMoveAndAMode) {
  for (int i = 1; i <= 500; ++i) save(c, i, std::to_string(i));
  EXPECT_EQ(facts_of(stored(2, "f")).seen.size(), 2U);
  EXPECT_LT(stored(2, "f").facts.size(), 500U);
  EXPECT_EQ(cluster.rows(2).at({kVolumeHome, partition_key(root_directory()), sort_key("new")}).versions.size(), 1U);
  chmod(a, "f", 0600);
  MUST(a.mv("f", "g"));
  heal();
  all_have({{"g", "500"}});
  EXPECT_EQ(b.stat("g")->mode, 0600U);
}

TEST_F(LongApart, AFileWithALineageKeepsItsIdentity) {
  for (int i = 0; i < 30; ++i) MUST(a.write("older", std::to_string(i)));
  heal();
  cluster.rewrite([](Version& version) {
    for (const auto& save : facts_of(version).recent) version.lineage.push_back({save.event, save.hlc, Bytes(32, 'r')});
    version.facts.clear();
    version.name_made.reset();
  });
  later();
  cut(c);
  chmod(a, "older", 0600);
  MUST(a.mv("older", "g"));
  for (int i = 1; i <= 100; ++i) MUST(c.write("older", "save " + std::to_string(i)));
  heal();
  all_have({{"f", "old,"}, {"g", "save 100"}});
  EXPECT_EQ(b.stat("g")->mode, 0600U);
}

TEST_F(LongApart, OneMountEditsTwoSiblingsInTurn) {
  MUST(a.write("f", "a"));
  MUST(c.write("f", "c"));
  heal();
  const auto names = a.ls();
  ASSERT_EQ(names.size(), 2U);
  for (int i = 0; i < 100; ++i) MUST(a.write(names[i % 2], std::to_string(i)));
  all_have({{names[0], "98"}, {names[1], "99"}});
}

TEST_F(LongApart, AnEditFollowsALogThroughTwoWeeksOfRotation) {
  append(c, "f", "late,");
  Texts texts{{"f", ""}};
  for (int day = 1; day <= 14; ++day) {
    for (int n = day; n > 1; --n) MUST(a.mv("f." + std::to_string(n - 1), "f." + std::to_string(n)));
    MUST(a.mv("f", "f.1"));
    MUST(a.close(a.create("f").value()));
    texts["f." + std::to_string(day)] = day == 14 ? "old,late," : "";
  }
  heal();
  all_have(texts);
}

TEST_F(LongApart, EditsFollowFilesThatSwapTheirNames) {
  MUST(a.write("g", "other,"));
  heal();
  cut(c);
  append(c, "f", "of f");
  append(c, "g", "of g");
  MUST(a.mv("f", "h"));
  MUST(a.mv("g", "f"));
  MUST(a.mv("h", "g"));
  heal();
  all_have({{"f", "other,of g"}, {"g", "old,of f"}});
}

TEST_F(LongApart, AnEditDoesNotFollowABackup) {
  MUST(c.write("f", "c"));
  MUST(a.mv("f", "f~"));
  MUST(a.write("f", "a"));
  heal();
  EXPECT_EQ(texts_of_f(), (std::multiset<std::string>{"a", "c"}));
  EXPECT_EQ(b.read("f~"), "old,");
}

TEST_F(LongApart, AnEditDoesNotFollowABackupBesideASibling) {
  EXPECT_EQ(b.read("f"), "old,");
  MUST(a.write("f", "sibling"));
  later();
  MUST(b.write("f", "read"));
  heal();
  for (auto* host : {&a, &c}) EXPECT_EQ(host->read("f"), "read");
  cut(c);
  MUST(c.write("f", "c"));
  save(a, 2, "a");
  heal();
  EXPECT_EQ(texts_of_f(), (std::multiset<std::string>{"a", "c", "sibling"}));
}

TEST_F(LongApart, AnEditThatArrivesDuringASaveTakesNothingIntoTheBackup) {
  MUST(c.write("f", "c"));
  EXPECT_EQ(a.read("f"), "old,");
  MUST(a.mv("f", "f~"));
  cluster.heal();
  later();
  MUST(a.write("f", "a"));
  heal();
  MUST(a.rm("f~"));
  heal();
  EXPECT_EQ(texts_of_f(), (std::multiset<std::string>{"a", "c"}));
}

TEST_F(LongApart, AnEditDoesNotFollowABackupWhileItsEditorWaits) {
  MUST(c.write("f", "c"));
  EXPECT_EQ(a.read("f"), "old,");
  MUST(a.mv("f", "f~"));
  heal();
  all_have({{"f", "c"}, {"f~", "old,"}});
}

TEST_F(LongApart, AnEditDoesNotFollowAFileThatWasMovedAsideAndRemoved) {
  MUST(c.write("f", "c"));
  MUST(a.mv("f", "4F2A"));
  MUST(a.write("f", "a"));
  MUST(a.rm("4F2A"));
  heal();
  EXPECT_EQ(texts_of_f(), (std::multiset<std::string>{"a", "c"}));
}

TEST_F(LongApart, ARestoredBackupIsNotReplacedUnseen) {
  MUST(a.mv("f", "f.bak"));
  MUST(a.write("f", "new"));
  heal();
  cut(c);
  MUST(c.write("f", "newer"));
  MUST(a.rm("f"));
  MUST(a.mv("f.bak", "f"));
  heal();
  EXPECT_EQ(texts_of_f(), (std::multiset<std::string>{"old,", "newer"}));
}

TEST_F(LongApart, AnOpenFileGoesOnAsTheBackup) {
  heal();
  const auto file = b.open("f", kAppend).value();
  MUST(a.mv("f", "f.old"));
  MUST(a.write("f", "new"));
  later(2000);
  MUST(b.write_at(file, 0, "more", true));
  MUST(b.close(file));
  all_have({{"f", "new"}, {"f.old", "old,more"}});
}

TEST_F(LongApart, AnEmptyNewFileGivesWayAndLeavesTheModeAlone) {
  MUST(a.write("note", "text"));
  chmod(a, "note", 0600);
  later();
  MUST(c.close(c.create("note").value()));
  chmod(c, "note", 0666);
  heal();
  all_have({{"f", "old,"}, {"note", "text"}});
  EXPECT_EQ(b.stat("note")->mode, 0600U);
}

TEST_F(LongApart, AFileThatWasEmptiedDoesNotGiveWay) {
  MUST(a.write("f", "text"));
  MUST(c.write("f", ""));
  heal();
  EXPECT_EQ(texts_of_f(), (std::multiset<std::string>{"", "text"}));
}

TEST_F(LongApart, AnEmptyFileCanBeMadeBesideASibling) {
  MUST(a.write("f", "a"));
  MUST(c.write("f", "c"));
  heal();
  MUST(b.rm("f"));
  MUST(b.close(b.create("f").value()));
  EXPECT_EQ(texts_of_f().size(), 2U);
  EXPECT_EQ(b.read("f"), "");
}

TEST_F(LongApart, AnEmptyOpenFileAppendsToTheLargeOneThatItMet) {
  const std::string large(100'000, 'x');
  MUST(a.write("log", large));
  MUST(c.close(c.create("log").value()));
  const auto file = c.open("log", {.write = true, .append = true}).value();
  heal();
  MUST(c.write_at(file, 0, "more", true));
  MUST(c.close(file));
  all_have({{"f", "old,"}, {"log", large + "more"}});
}

TEST_F(LongApart, AFileThatComesBackFromItsBackupIsPlacedAnew) {
  MUST(c.mv("f", "f.bak"));
  later();
  MUST(a.mv("f", "f.bak"));
  MUST(a.mv("f.bak", "f"));
  EXPECT_EQ(facts_of(stored(0, "f")).placed, stored(0, "f").hlc);
  heal();
  all_have({{"f", "old,"}});
}

TEST_F(LongApart, ABackupThatBothSidesMadeStays) {
  MUST(a.mv("f", "f.bak"));
  MUST(a.write("f", "new"));
  MUST(c.mv("f", "f.bak"));
  heal();
  all_have({{"f", "new"}, {"f.bak", "old,"}});
}

TEST_F(LongApart, AnOpenFileFollowsItsBackupToAThirdName) {
  heal();
  const auto file = b.open("f", kAppend).value();
  MUST(a.mv("f", "f.tmp"));
  MUST(a.write("f", "new"));
  MUST(a.mv("f.tmp", "f.1"));
  later(2000);
  MUST(b.write_at(file, 0, "more", true));
  MUST(b.close(file));
  all_have({{"f", "new"}, {"f.1", "old,more"}});
}

TEST_F(LongApart, AnEmptyOpenFileThatGaveWayKeepsWhatIsWrittenLater) {
  MUST(c.close(c.create("out").value()));
  const auto file = c.open("out", {.write = true}).value();
  MUST(a.write("out", "text"));
  heal();
  MUST(a.write("out", "saved"));
  later(2000);
  MUST(c.write_at(file, 0, "output"));
  MUST(c.close(file));
  later();
  std::multiset<std::string> texts;
  for (const auto& name : b.ls()) texts.insert(b.read(name));
  EXPECT_EQ(texts, (std::multiset<std::string>{"old,", "output", "saved"}));
}

TEST_F(LongApart, APrivateEmptyFileDoesNotGiveWayToAnOpenOne) {
  MUST(a.write("token", "text"));
  MUST(c.close(c.create("token").value()));
  chmod(c, "token", 0600);
  heal();
  EXPECT_EQ(b.ls().size(), 3U);
}

TEST_F(LongApart, AnOlderModeDoesNotOpenTheFileThatFollowsABackup) {
  chmod(c, "f", 0666);
  later();
  MUST(a.write("secret", "private"));
  chmod(a, "secret", 0600);
  MUST(a.mv("f", "f.old"));
  MUST(a.mv("secret", "f"));
  heal();
  EXPECT_EQ(b.read("f"), "private");
  EXPECT_EQ(b.stat("f")->mode, 0600U);
}

TEST_F(LongApart, ANodeOfThePlainNameDoesNotLeadToTheSiblingOfAnotherHost) {
  const auto node = b.node_of("f").value();
  MUST(c.write("f", "c"));
  later();
  save(a, 1, "a");
  heal();
  const auto opened = cluster.wait(b.fs.open(node, {.write = true, .truncate = true}, b.caller));
  ASSERT_FALSE(opened);
  EXPECT_EQ(opened.error().code, Errc::kNotFound);
  EXPECT_EQ(texts_of_f(), (std::multiset<std::string>{"a", "c"}));
}

TEST_F(LongApart, ASiblingThatTakesTheFreePlainNameIsAnotherFile) {
  MUST(a.write("f", "a"));
  MUST(c.write("f", "c"));
  heal();
  const auto sibling = b.ls().back();
  MUST(b.mv("f", "g"));
  MUST(b.mv(sibling, "f"));
  EXPECT_FALSE(facts_of(stored(0, "f")).is_same_file(facts_of(stored(0, "g"))));
}

TEST_F(LongApart, AnOldFileThatReplacesAnotherDoesNotFollowItsMove) {
  MUST(c.write("other", "other,"));
  later(60'000);
  MUST(a.mv("f", "safe"));
  MUST(c.mv("other", "f"));
  heal();
  all_have({{"safe", "old,"}, {"f", "other,"}});
}

TEST_F(LongApart, TheModeOfARemovedFileDoesNotOpenTheNextOne) {
  MUST(a.rm("f"));
  MUST(a.write("f", "secret"));
  chmod(a, "f", 0600);
  later();
  chmod(c, "f", 0666);
  heal();
  all_have({{"f", "secret"}});
  EXPECT_EQ(b.stat("f")->mode, 0600U);
}

TEST(VersionVector, KeepsTheLatestRunsAndClaimsNoOthers) {
  const auto save = [](std::uint64_t boot) { return Save{{ClientId{1}, boot, 1}, 1, Hlc{boot}}; };
  Facts facts;
  for (std::uint64_t boot = 1; boot <= 1000; ++boot) facts.see({.self = save(boot)});
  for (std::uint64_t boot = 1; boot <= 1000; ++boot) EXPECT_EQ(facts.has_seen(save(boot)), boot > 1000 - 64) << boot;
}

TEST_F(LongApart, DamagedFactsReplaceNothing) {
  MUST(a.write("f", "next"));
  auto version = stored(0, "f");
  ASSERT_EQ(encode(decode_facts(version).value()), version.facts);
  version.facts.pop_back();
  EXPECT_FALSE(decode_facts(version));
  EXPECT_TRUE(facts_of(version).seen.empty());
}

}  // namespace
}  // namespace kinfs::fs::test
