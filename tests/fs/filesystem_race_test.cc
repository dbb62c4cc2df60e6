// Calls that change a name while another host, or a mender, changes it too.
#include <gtest/gtest.h>

#include <functional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "fs/format/place.h"
#include "fs/merge/siblings.h"
#include "mount_fixture.h"

namespace kinfs::fs::test {
namespace {

using LostAnswers = Hosts;

class Races : public Hosts {
 protected:
  DirectoryId directory_named(const std::string& name) {
    DirectoryId id{};
    for (const auto& [key, row] : cluster.rows(0)) {
      if (name_of(key.sort_key) != name) continue;
      for (const auto& shown : view_of(row, name).names) id = shown.entry.directory_id;
    }
    EXPECT_NE(id, DirectoryId{}) << name;
    return id;
  }
  bool is_removed(const DirectoryId& id) {
    const auto place = cluster.rows(0).find({kVolumeHome, partition_key(id), place_key()});
    return place != cluster.rows(0).end() && merge_places(place->second).life.removed;
  }
  /// Removes the name of a directory that was removed, or moved to `to`.
  void mend(const std::string& name, RowId to) {
    RowClient rows(b.client, b.env, kVolumeHome);
    const auto row = cluster.wait(rows.row({root_directory(), name}, Freshness::kNow));
    MUST(row);
    const auto* shown = (*row)->view.plain();
    ASSERT_NE(shown, nullptr);
    MUST(cluster.wait(rows.put_row(root_directory(), rows.removal(*row, name, *shown, std::move(to)))));
  }
};

TEST_F(Races, AMenderRemovesADirectorysNameBeforeRmdirDoes) {
  MUST(a.mkdir("d"));
  before_put(2, [&] { mend("d", {root_directory(), "d"}); });
  MUST(a.rmdir("d"));
  agree({});
}

TEST_F(Races, AMenderRemovesADirectorysOldNameBeforeRenameDoes) {
  MUST(a.mkdir("d"));
  MUST(a.mkdir("to"));
  MUST(a.write("d/file", "text"));
  before_put(2, [&] { mend("d", {directory_named("to"), "d"}); });
  MUST(a.mv("d", "to/d"));
  agree({"to"});
  everywhere("to/d/file", "text");
}

TEST_F(Races, AMoveTakesAlongWhatOthersAppendMeanwhile) {
  MUST(a.mkdir("to"));
  MUST(a.write("log", "one,"));
  later();
  before_put(2, [&] {
    const auto log = b.open("log", kAppend);
    MUST(log);
    MUST(b.write_at(*log, 0, "two,", true));
    MUST(b.close(*log));
  });
  MUST(a.mv("log", "to/log"));
  everywhere("to/log", "one,two,");
  agree({"to"});
}

// The program has heard that its save failed, so the repeat must not replace what others have saved since.
TEST_F(Races, ASaveThatIsRepeatedStaysBesideWhatOthersHaveSaved) {
  MUST(a.write("f", "before"));
  later();
  b.caller.thread = 20;  // a program that has not read the file
  const auto file = b.open("f", {false, true, true, false});
  MUST(file);
  MUST(b.write_at(*file, 0, "of b"));
  cluster.fail_puts(Errc::kNoSpace, 2);  // at close(2), and right after it
  EXPECT_FALSE(b.close(*file));
  MUST(a.write("f", "of a"));
  MUST(cluster.wait(b.fs.publish_all()));
  later();
  const auto names = c.ls();
  ASSERT_EQ(names.size(), 2u);
  EXPECT_EQ((std::set<std::string>{c.read(names[0]), c.read(names[1])}), (std::set<std::string>{"of a", "of b"}));
}

TEST_F(Races, AMoveThatIsTakenBackLater) {
  MUST(a.mkdir("to"));
  MUST(a.write("job", "new"));
  MUST(a.write("to/job", "old"));
  later();
  before_put(2, [&] {
    MUST(b.rm("job"));
    before_put(1, [&] { cluster.fail_puts(Errc::kUnavailable, 2); });
  });
  REFUSED(a.mv("job", "to/job"), Errc::kNotFound);
  EXPECT_EQ(b.read("to/job"), "new");
  // A mount does not end before this, or says what is lost.
  EXPECT_EQ(a.fs.unpublished(), std::vector<std::string>{"job"});
  MUST(cluster.wait(a.fs.publish_all()));
  EXPECT_EQ(a.fs.unpublished(), std::vector<std::string>{"job"});
  everywhere("to/job", "old");
  EXPECT_TRUE(a.fs.unpublished().empty());
  agree({"job"}, "to");
}

TEST_F(Races, TwoHostsMoveOneSibling) {
  MUST(a.mkdir("to"));
  cut(c);
  MUST(a.write("f", "of a"));
  MUST(c.write("f", "of c"));
  heal();
  const auto names = b.ls();
  ASSERT_EQ(names.size(), 3u);
  const auto sibling = names[0] == "f" ? names[1] : names[0];
  const auto text = b.read(sibling);
  before_put(2, [&] { MUST(c.mv(sibling, "to/g")); });
  REFUSED(b.mv(sibling, "to/h"), Errc::kNotFound);
  agree({"f", "to"});
  agree({"g"}, "to");
  everywhere("to/g", text);
}

// The mount stops following at some time. A mender brings the last line to the new name.
TEST_F(Races, AMoveOfAFileThatOthersWriteToAllTheTime) {
  MUST(a.mkdir("to"));
  MUST(a.write("log", "0,"));
  later();
  int lines = 0;
  const std::function<void()> append = [&] {
    const auto log = b.open("log", kAppend);
    MUST(log);
    MUST(b.write_at(*log, 0, std::to_string(++lines) + ",", true));
    MUST(b.close(*log));
    before_put(3, append);  // a new name is taken back, put again, and then the old name is removed
  };
  before_put(2, append);
  MUST(a.mv("log", "to/log"));
  cluster.before_name = nullptr;
  EXPECT_EQ(lines, 5);
  everywhere("to/log", "0,1,2,3,4,");
  everywhere("log", "0,1,2,3,4,5,");
}

TEST_F(Races, ADirectoryThatCameAndWentMeanwhileIsMadeAnew) {
  cluster.before_name = [this] {
    MUST(b.mkdir("lock"));
    MUST(b.rmdir("lock"));
  };
  MUST(a.mkdir("lock"));
  EXPECT_FALSE(is_removed(directory_named("lock")));
}

// A mender brings it back if another host has seen the name, and has put something there.
TEST_F(Races, ADirectoryWhoseNameIsRefusedIsRemoved) {
  before_put(1, [&] { MUST(b.write("d", "a file")); });
  REFUSED(a.mkdir("d"), Errc::kExists);
  NewDirectory made{root_directory(), 0, "d", {}};
  made.attributes.uid = a.caller.uid;
  EXPECT_TRUE(is_removed(id_of_new(made, 1)));
}

TEST_F(LostAnswers, AnAppendThatOthersHaveContinued) {
  MUST(a.write("log", "one,"));
  later();
  const auto log = a.open("log", kAppend);
  MUST(log);
  MUST(a.write_at(*log, 0, "two,", true));
  cluster.lose_put_answers(1);
  EXPECT_FALSE(a.flush(*log));
  const auto other = b.open("log", kAppend);
  MUST(other);
  MUST(b.write_at(*other, 0, "three,", true));
  MUST(b.close(*other));
  MUST(a.close(*log));
  agree({"log"});
  everywhere("log", "one,two,three,");
}

// The first attempt reaches host a alone. The second one meets what host c has saved, so the first is taken back.
TEST_F(LostAnswers, AnAppendThatIsTakenBackLeavesWhatItHadReplaced) {
  MUST(a.write("log", "before"));
  later();
  cut(c);
  MUST(a.write("log", "one,"));
  later();
  const auto log = a.open("log", kAppend);
  MUST(log);
  MUST(a.write_at(*log, 0, "two,", true));
  cut(a);
  cluster.lose_put_answers(1);
  EXPECT_FALSE(a.flush(*log));
  later();
  MUST(c.write("log", "other,"));
  heal();
  MUST(a.close(*log));
  later();
  const auto names = a.ls();
  agree(names);
  std::multiset<std::string> texts;
  for (const auto& name : names) texts.insert(b.read(name));
  EXPECT_EQ(texts, (std::multiset<std::string>{"one,two,", "other,"}));
}

}  // namespace
}  // namespace kinfs::fs::test
