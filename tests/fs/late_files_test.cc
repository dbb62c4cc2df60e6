// Edits under a file's old name: menders and programs bring them to where the file is, at the same time.
#include "fs/mend/late_files.h"

#include <algorithm>
#include <map>
#include <set>
#include <string>

#include "mount_fixture.h"

namespace kinfs::fs::test {
namespace {

using Texts = std::map<std::string, std::string>;

class LateEdits : public Hosts {
 protected:
  /// Makes a file that hosts a and b have in `to/f`, and host c, which has edited it, in `f`.
  void move_and_edit() {
    MUST(a.mkdir("to"));
    MUST(a.write("f", "one,"));
    later();
    cut(c);
    MUST(a.mv("f", "to/f"));
    append(c, "f", "two,");
    heal();
    ASSERT_EQ(b.read("f"), "one,two,");
  }
  /// Host c moves `f`. Later host a moves it away and back, and host b edits it there. No host hears of the others.
  void move_twice_and_edit() {
    MUST(a.write("f", "one,"));
    later();
    cut(c);
    MUST(c.mv("f", "older"));
    later();
    MUST(a.mv("f", "away"));
    MUST(a.mv("away", "f"));
    later();
    cut(b);
    append(b, "f", "two,");
  }
  /// The latest move ends in a removal. The edit is then at a later place than the other move leads to.
  void move_twice_and_remove() {
    move_twice_and_edit();
    MUST(a.mv("f", "removed"));
    MUST(a.rm("removed"));
    heal();
  }
  /// Host a moves `f` to `g`, and host c, which is cut off, edits it. Another file arrives as `f`, as from a mender
  /// that knows nothing of the move.
  void bring_another_file() {
    MUST(a.write("f", "one,"));
    later();
    cut(c);
    append(c, "f", "two,");
    MUST(a.mv("f", "g"));
    Entry entry;
    entry.file_id = file_id(b.client.next_event());
    entry.content = "other,";
    entry.size = entry.content.size();
    RowClient rows(b.client, b.env, kVolumeHome);
    const auto other = rows.version(nullptr, {}, nullptr, entry);
    MUST(cluster.wait(rows.put_row(root_directory(), rows.row_put(nullptr, "f", {}, other))));
    later();
    ASSERT_EQ(a.read("f"), "other,");
  }
  /// Counts the versions and markers that host a has under a name at the top.
  std::size_t versions_of(const std::string& name) {
    return cluster.rows(0).at({kVolumeHome, partition_key(root_directory()), sort_key(name)}).versions.size();
  }
  void append(Mount& host, const std::string& path, const std::string& text) {
    const auto file = host.open(path, kAppend);
    MUST(file);
    MUST(host.write_at(*file, 0, text, true));
    MUST(host.close(*file));
  }
  /// Does what the daemons do a little later.
  void mend() {
    constexpr int kPasses = 4;
    RowClient rows(c.client, c.env, kVolumeHome);
    LateFiles files(rows);
    for (int pass = 0; pass < kPasses; ++pass) {
      const auto all = cluster.rows(2);
      for (const auto& [key, row] : all) {
        const auto id = directory_of(key.partition_key);
        const std::string name(name_of(key.sort_key));
        if (id && !name.empty() && LateFiles::may_concern(row)) cluster.wait(files.mend({*id, name}));
      }
    }
  }
  /// All hosts have these files, after menders have done their work.
  void all_have(const Texts& texts) {
    mend();
    later();
    for (auto* host : {&a, &b, &c}) {
      Texts found;
      for (const auto& name : host->ls()) {
        if (name != "to") found[name] = host->read(name);
      }
      for (const auto& name : host->ls("to")) found["to/" + name] = host->read("to/" + name);
      EXPECT_EQ(found, texts) << "on " << host->client.host();
    }
  }
};

TEST_F(LateEdits, GoWhereTheFileIs) {
  move_and_edit();
  all_have({{"to/f", "one,two,"}});
}

TEST_F(LateEdits, TakeTheFileAlongWhenAProgramMovesThem) {
  move_and_edit();
  MUST(b.mv("f", "g"));
  all_have({{"g", "one,two,"}});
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

TEST_F(LateEdits, KeepNoMarkerBesideADirectory) {
  cut(c);
  MUST(c.mkdir("f"));
  MUST(a.write("f", "text"));
  MUST(a.mv("f", "g"));
  heal();
  ASSERT_EQ(versions_of("f"), 2u);
  MUST(a.rmdir("f"));
  EXPECT_EQ(versions_of("f"), 1u);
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

TEST_F(LateEdits, KeepOneMarkerForOtherFiles) {
  bring_another_file();
  RowClient rows(b.client, b.env, kVolumeHome);
  for (const std::string name : {"one", "two", "three"}) {
    MUST(b.write(name, name));
    const auto file = cluster.wait(rows.row({root_directory(), name}, Freshness::kNow)).value();
    auto went = rows.removal(file, name, file->view.names.front(), RowId{root_directory(), name});
    MUST(cluster.wait(rows.put_row(root_directory(), rows.row_put(nullptr, "f", {}, went.put.add.front()))));
  }
  later();
  append(a, "f", "more,");
  EXPECT_EQ(versions_of("f"), 2u);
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

}  // namespace
}  // namespace kinfs::fs::test
