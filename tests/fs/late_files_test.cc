// Edits under a file's old name: menders and programs bring them to where the file is, at the same time.
#include "fs/mend/late_files.h"

#include <algorithm>
#include <map>
#include <set>
#include <string>

#include "fs/merge/on_top.h"
#include "late_fixture.h"

namespace kinfs::fs::test {
namespace {

TEST_F(LateEdits, GoWhereTheFileIs) {
  move_and_edit();
  all_have({{"to/f", "one,two,"}});
}

TEST_F(LateEdits, TakeTheFileAlongWhenAProgramMovesThem) {
  move_and_edit();
  MUST(b.mv("f", "g"));
  all_have({{"g", "one,two,"}});
}

TEST_F(LateEdits, AFileHasOneNameHoweverOftenItWasMoved) {
  MUST(a.write("step0", "text"));
  later();
  cut(c);
  MUST(a.mv("step0", "archive"));
  later();
  for (int i = 1; i <= 40; ++i) MUST(c.mv("step" + std::to_string(i - 1), "step" + std::to_string(i)));
  heal();
  all_have({{"step40", "text"}});
}

TEST_F(LateEdits, AreMendedWhileAProgramMovesThem) {
  move_and_edit();
  before_put(2, [this] { mend(); });
  REFUSED(b.mv("f", "to/g"), Errc::kNotFound);
  all_have({{"to/f", "one,two,"}});
}

TEST_F(LateEdits, AreMovedWhileAMenderCopiesThem) {
  move_and_edit();
  before_put(1, [this] { MUST(b.mv("f", "g")); });
  all_have({{"g", "one,two,"}});
}

TEST_F(LateEdits, GiveNoRightsBackWhenAMenderCopiesThemTwice) {
  MUST(a.mkdir("to"));
  MUST(a.write("f", "one,"));
  later();
  cut(c);
  const auto chmod = [this](Mount& host, const std::string& path, std::uint32_t mode) {
    return cluster.wait(host.fs.setattr(host.stat(path).value().node, Change{.mode = mode}, 0, host.caller));
  };
  MUST(chmod(c, "f", 0660));
  later();
  MUST(a.mv("f", "to/f"));
  MUST(chmod(a, "to/f", 0645));
  heal();
  before_put(1, [this] { append(b, "f", "two,"); });
  all_have({{"to/f", "one,two,"}});
  EXPECT_EQ(b.stat("to/f")->mode, 0640U);
}

TEST_F(LateEdits, AreRemovedWhileAMenderCopiesThem) {
  move_and_edit();
  before_put(1, [this] { MUST(b.rm("f")); });
  all_have({{"to/f", "one,"}});
}

TEST_F(LateEdits, FollowAFileThatIsMovedOnDuringAMove) {
  MUST(a.mkdir("to"));
  MUST(a.write("f", "one,"));
  later();
  before_put(2, [this] {
    append(b, "f", "two,");
    MUST(b.mv("to/f", "to/g"));
  });
  MUST(a.mv("f", "to/f"));
  all_have({{"to/g", "one,two,"}});
}

TEST_F(LateEdits, OfAMovedFileWhoseOldNameOthersHaveRemoved) {
  MUST(a.mkdir("to"));
  MUST(a.write("f", "text"));
  later();
  before_put(2, [this] {
    MUST(b.mv("to/f", "to/g"));
    MUST(b.rm("f"));
  });
  MUST(a.mv("f", "to/f"));
  all_have({{"to/g", "text"}});
}

TEST_F(LateEdits, DoNotGoToAnOlderPlace) {
  move_twice_and_remove();
  all_have({{"f", "one,two,"}});
}

TEST_F(LateEdits, StayThereAtTheNextChange) {
  move_twice_and_remove();
  mend();
  later();
  append(b, "f", "three,");
  all_have({{"f", "one,two,three,"}});
}

TEST_F(LateEdits, FindTheirFileAfterAnotherOneWasUnderItsName) {
  bring_another_file();
  MUST(a.rm("f"));
  heal();
  all_have({{"g", "one,two,"}});
}

TEST_F(LateEdits, AlsoIfThatOneWasEditedAndMoved) {
  bring_another_file();
  append(a, "f", "more,");
  MUST(a.mv("f", "i"));
  heal();
  all_have({{"g", "one,two,"}, {"i", "other,more,"}});
}

TEST_F(LateEdits, KeepNoMarkerOfAFileThatComesBack) {
  bring_another_file();
  MUST(a.mv("g", "f"));
  EXPECT_EQ(versions_of("f"), 1u);
}

TEST_F(LateEdits, FindTheirFileAfterADirectoryWasUnderItsName) {
  cut(c);
  MUST(c.mkdir("f"));
  MUST(a.write("f", "one,"));
  later();
  cut(b);
  append(b, "f", "two,");
  MUST(a.mv("f", "g"));
  cluster.heal(1);
  later();
  MUST(a.rmdir("f"));
  heal();
  all_have({{"g", "one,two,"}});
}

TEST_F(LateEdits, KeepNoMarkerThatListsSiblings) {
  cut(c);
  MUST(a.write("f", "by a"));
  MUST(c.write("f", "by c"));
  heal();
  const auto names = a.ls();
  ASSERT_EQ(names.size(), 2u);
  ASSERT_EQ(a.read("f"), "by c");  // a move takes the file that the kernel has looked up last
  MUST(a.mv("f", "g"));
  MUST(a.write("f", "new"));
  MUST(a.rm(names.front() == "f" ? names.back() : names.front()));
  ASSERT_GT(versions_of("f"), 1u);
  append(a, "f", "er");
  EXPECT_EQ(versions_of("f"), 1u);
}

TEST_F(LateEdits, KeepFewMarkersForOtherFiles) {
  bring_another_file();
  RowClient rows(b.client, b.env, kVolumeHome);
  for (int number = 0; number < 50; ++number) {
    const auto name = std::to_string(number);
    MUST(b.write(name, name));
    const auto file = cluster.wait(rows.row({root_directory(), name}, Freshness::kNow)).value();
    auto went = rows.removal(file, name, file->view.names.front(), RowId{root_directory(), name});
    MUST(cluster.wait(rows.put_row(root_directory(), rows.row_put(nullptr, "f", {}, went.put.add.front()))));
  }
  later();
  append(a, "f", "more,");
  EXPECT_EQ(versions_of("f"), 1 + kMostTrails);
}

// The new name has an old tombstone, and the moved file has not arrived there.
TEST_F(LateEdits, StillLeadToAMoveThatIsOnItsWay) {
  MUST(a.write("late", "old"));
  MUST(a.rm("late"));
  later();
  move_twice_and_edit();
  RowClient rows(a.client, a.env, kVolumeHome);
  const auto row = [&] { return cluster.wait(rows.row({root_directory(), "f"}, Freshness::kNow)).value(); };
  const auto before = row();
  const RowId to{root_directory(), "late"};
  MUST(cluster.wait(rows.put_row(root_directory(), rows.removal(before, "f", before->view.names.front(), to))));
  heal();
  all_have({{"f", "one,two,"}});
  const auto after = row();
  EXPECT_TRUE(std::any_of(after->row.versions.begin(), after->row.versions.end(), [&](const Version& version) {
    return moved_to(version) == NamePlace{to.directory, to.name};
  }));
}

// A program goes on writing to an open file that another host has moved, so the file comes back under its old name.
TEST_F(LateEdits, LeaveNoMarkerEachTime) {
  constexpr int kLines = 20;
  constexpr std::size_t kMostVersions = 3;
  MUST(a.mkdir("to"));
  MUST(a.write("f", "0,"));
  later();
  const auto file = b.open("f", kAppend);
  MUST(file);
  MUST(a.mv("f", "to/f"));
  std::string text = "0,";
  for (int line = 1; line <= kLines; ++line) {
    const auto added = std::to_string(line) + ",";
    MUST(b.write_at(*file, 0, added, true));
    MUST(b.flush(*file));
    text += added;
    all_have({{"to/f", text}});
  }
  for (const auto& [key, row] : cluster.rows(0)) EXPECT_LE(row.versions.size(), kMostVersions);
  MUST(b.close(*file));
}

// The marker under the old name is taken back, which brings the moved version back there. But the move stands.
TEST_F(LateEdits, BesideAMoveThatIsRepeated) {
  MUST(a.mkdir("to"));
  MUST(a.write("f", "one,"));
  later();
  cut(c);
  append(c, "f", "late,");
  append(a, "f", "moved,");
  before_put(2, [this] {
    cluster.before_repeat = [this] {
      MUST(b.rm("to/f"));
      heal();
    };
  });
  MUST(a.mv("f", "to/f"));
  all_have({{"to/f", "one,late,"}});
}

// Host c overwrites a file whose move has failed, and that is to be taken back. What had been there comes back.
TEST_F(LateEdits, OfAFileWhoseMoveIsTakenBack) {
  MUST(a.mkdir("to"));
  MUST(a.write("f", "moved"));
  MUST(a.write("to/f", "old"));
  later();
  before_put(2, [this] {
    MUST(b.rm("f"));
    before_put(1, [this] { cluster.fail_puts(Errc::kUnavailable, 2); });
  });
  REFUSED(a.mv("f", "to/f"), Errc::kNotFound);
  EXPECT_EQ(c.read("to/f"), "moved");
  cut(c);
  cluster.fail_puts(Errc::kUnavailable, 0);
  MUST(c.write("to/f", "new"));
  later();
  EXPECT_EQ(a.read("to/f"), "old");
  heal();
  const auto names = a.ls("to");
  ASSERT_EQ(names.size(), 2u);
  const std::set<std::string> texts{a.read("to/" + names[0]), a.read("to/" + names[1])};
  EXPECT_EQ(texts, (std::set<std::string>{"new", "old"}));
}

TEST_F(LateEdits, AFileThatComesBackBesideASiblingStaysDespiteAWrongClock) {
  MUST(a.write("f", "one,"));
  later();
  cut(c);
  append(a, "f", "a,");
  append(c, "f", "c,");
  heal();
  b.client.skew_ms = b.env.skew_ms = 3 * 86'400'000LL;
  MUST(b.rm("f"));
  later();
  MUST(a.write("f", "new"));
  MUST(a.mv("f", "away"));
  MUST(a.mv("away", "f"));
  const auto view = view_of(cluster.rows(0).at({kVolumeHome, partition_key(root_directory()), sort_key("f")}), "f");
  ASSERT_TRUE(view.has_siblings());
  EXPECT_TRUE(leading_away(view, view.plain()->facts).empty());
  mend();
  everywhere("f", "new");
}

TEST_F(LateEdits, ASiblingThatWasLeftIsNotTakenForTheFileThatHasPassedItsName) {
  for (const auto* name : {"f", "g"}) MUST(a.write(name, "one,"));
  later();
  cut(c);
  for (const auto* name : {"f", "g"}) {
    append(a, name, "a,");
    append(c, name, "c,");
  }
  heal();
  const auto text = a.read("f");
  (void)a.read("g");
  MUST(a.rm("g"));  // its sibling keeps the markers of that name
  for (const auto& [from, to] : {std::pair("f", "g"), {"g", "f"}, {"f", "h"}}) MUST(a.mv(from, to));
  MUST(a.write("f", "another file"));
  MUST(a.rm("f"));
  MUST(a.mv("h", "g"));
  const auto names = a.ls();
  mend();
  later();
  EXPECT_EQ(b.ls(), names);
  everywhere("g", text);
}

}  // namespace
}  // namespace kinfs::fs::test
