// Puts that are undone while others change the same name.
#include "fs/rows/undo.h"

#include <utility>

#include "fs/format/facts.h"
#include "mount_fixture.h"

namespace kinfs::fs::test {
namespace {

class Undone : public Hosts {
 protected:
  void SetUp() override { MUST(a.write("f", "text")); }
  RowPtr row() {
    auto found = cluster.wait(rows.row({root_directory(), "f"}, Freshness::kNow));
    EXPECT_TRUE(found);
    return found ? *found : nullptr;
  }
  void make_sibling() {
    later();
    cut(c);
    MUST(a.write("f", "by a"));
    MUST(c.write("f", "by c"));
    heal();
  }
  /// Removes the file, but does not put that yet.
  RowChange removal() {
    const auto now = row();
    return rows.removal(now, "f", now->view.names.front(), std::nullopt);
  }

  RowClient rows{b.client, b.env, kVolumeHome};
};

TEST_F(Undone, ARemovalOfAFileThatIsMadeAnewStays) {
  const auto change = removal();
  EXPECT_FALSE(is_there(change, row()->row));
  MUST(cluster.wait(rows.put_row(root_directory(), change)));
  EXPECT_TRUE(is_there(change, row()->row));
  EXPECT_FALSE(is_continued(change, row()->row, {}));
  later();
  MUST(a.write("f", "new"));
  EXPECT_FALSE(is_there(change, row()->row));
  EXPECT_TRUE(is_continued(change, row()->row, {}));
}

TEST_F(Undone, AFileThatAnotherHostHasRemovedStaysAway) {
  const auto change = removal();
  MUST(a.rm("f"));
  EXPECT_TRUE(undo_of(change, row()->row, /*was_refused=*/true).again.empty());
}

TEST_F(Undone, TwoPutsThatAreBothTakenBackLeaveTheFile) {
  const auto before = row();
  const auto& file = before->view.names.front();
  const auto edit = [&] {
    return rows.row_put(before, "f", file.dots, rows.version(before, file.dots, &file, file.entry));
  };
  const auto one = edit(), other = edit();
  MUST(cluster.wait(rows.put_row(root_directory(), one)));
  MUST(cluster.wait(rows.put_row(root_directory(), other)));
  for (const auto& change : {one, other}) {
    const auto undo = undo_of(change, row()->row, /*was_refused=*/false);
    ASSERT_EQ(undo.again.size(), 1U);
    EXPECT_FALSE(undo.again.front().is_apart);
  }
}

/// Host c has made the file's last common version, and has saved it after host b. A put on b's save is undone.
class UndoneBesideASave : public Undone {
 protected:
  void expect_same_names(bool was_put, bool saves_again, int lost_answers = 0) {
    later();
    MUST(c.write("f", "base"));
    later();
    cut(c);
    MUST(b.write("f", "earlier"));
    later();
    const auto open = c.open("f", {.write = true}).value();
    MUST(c.write_at(open, 0, "later"));
    MUST(cluster.wait(c.fs.fsync(open.handle)));
    const auto before = row();
    const auto& file = before->view.names.front();
    const auto change = rows.row_put(before, "f", file.dots, rows.version(before, file.dots, &file, file.entry));
    heal();
    const auto names = a.ls();
    ASSERT_EQ(names.size(), 2U);
    if (was_put) MUST(cluster.wait(rows.put_row(root_directory(), change)));
    later();
    RowClient other{a.client, a.env, kVolumeHome};
    cluster.lose_put_answers(lost_answers);
    cluster.wait(other.undoer().take_back_always(root_directory(), change));
    EXPECT_EQ(other.undoer().owed().empty(), lost_answers == 0);
    for (int i = 0; i < lost_answers; ++i) cluster.wait(other.undoer().settle());
    EXPECT_TRUE(other.undoer().owed().empty());
    EXPECT_EQ(row()->row.versions.size(), 2U) << "a marker would count as a mender's choice";
    if (saves_again) MUST(c.write_at(open, 5, "+"));
    MUST(c.close(open));
    agree(names);
    everywhere("f", saves_again ? "later+" : "later");
    everywhere(names.back(), "earlier");
  }
};

TEST_F(UndoneBesideASave, TheLaterSaveKeepsThePlainName) { expect_same_names(true, false); }
TEST_F(UndoneBesideASave, AlsoIfItsProgramWritesOn) { expect_same_names(true, true); }
TEST_F(UndoneBesideASave, AlsoIfThePutHasNotArrived) { expect_same_names(false, false); }
TEST_F(UndoneBesideASave, AlsoIfTheUndoIsRepeated) { expect_same_names(true, false, 5); }

/// Host b closes the file while host c changes it. A put on the closed file is undone.
class UndoneAfterAClosing : public Undone {
 protected:
  void chmod(Mount& host, std::uint32_t mode) {
    MUST(cluster.wait(host.fs.setattr(host.node_of("f").value(), {.mode = mode}, 0, host.caller)));
  }
  void expect_closed(const std::function<void()>& change_on_c, const Bytes& text, bool is_removed = false) {
    later();
    cut(c);
    chmod(b, 0600);
    later();
    change_on_c();
    const auto before = row();
    const auto& file = before->view.names.front();
    const auto put = rows.row_put(before, "f", file.dots, rows.version(before, file.dots, &file, file.entry));
    MUST(cluster.wait(rows.put_row(root_directory(), put)));
    later();
    if (is_removed) MUST(a.rm("f"));
    heal();
    later();
    RowClient other{a.client, a.env, kVolumeHome};
    cluster.wait(other.undoer().take_back_always(root_directory(), put));
    agree({"f"});
    everywhere("f", text);
    EXPECT_EQ(row()->view.names.front().entry.mode, 0600U);
  }
};

TEST_F(UndoneAfterAClosing, ItHoldsAgainstAnotherMode) {
  expect_closed([this] { chmod(c, 0664); }, "text");
}
TEST_F(UndoneAfterAClosing, AlsoIfTheFileComesBackAsANewOne) {
  expect_closed([this] { chmod(c, 0664); }, "text", /*is_removed=*/true);
}
TEST_F(UndoneAfterAClosing, ItHoldsForAnEdit) {
  expect_closed([this] { MUST(c.write("f", "edited")); }, "edited");
}

TEST_F(Undone, PutsBesideSiblingsLeaveNoMarkerEachTime) {
  make_sibling();
  const auto names = a.ls();
  ASSERT_EQ(names.size(), 2u);
  for (int i = 0; i < 10; ++i) {
    const auto before = row();
    const auto change = rows.removal(before, "f", *before->view.find(names.back()), std::nullopt);
    MUST(cluster.wait(rows.put_row(root_directory(), change)));
    cluster.wait(rows.undoer().take_back_always(root_directory(), change));
  }
  agree(names);
  EXPECT_EQ(row()->row.versions.size(), 3u);
}

TEST_F(Undone, NorDoesAnUndoThatIsRepeated) {
  make_sibling();
  const auto names = a.ls();
  const auto before = row();
  const auto change = rows.removal(before, "f", *before->view.find(names.back()), std::nullopt);
  MUST(cluster.wait(rows.put_row(root_directory(), change)));
  cluster.lose_put_answers(5);
  cluster.wait(rows.undoer().take_back_always(root_directory(), change));
  for (int i = 0; i < 5; ++i) cluster.wait(rows.undoer().settle());
  EXPECT_TRUE(rows.undoer().owed().empty());
  agree(names);
  EXPECT_EQ(row()->row.versions.size(), 3u);
}

// The mender takes its copy back when it sees the removal. If it has ended before, the next one must find the file.
TEST_F(Undone, AFileThatAMenderHasTakenAwayComesBack) {
  const auto change = removal();
  const auto now = row();
  const auto& file = now->view.names.front();
  auto trace = rows.version(now, file.dots, &file, encode(Marker()), true,
                            {.went = file.version.hlc, .place = NamePlace{root_directory(), "g"}});
  MUST(cluster.wait(rows.put_row(root_directory(), rows.row_put(now, "f", file.dots, std::move(trace)))));
  const auto undo = undo_of(change, row()->row, /*was_refused=*/true);
  ASSERT_EQ(undo.again.size(), 1u);
  EXPECT_EQ(undo.again.front().version.value, file.version.value);
  EXPECT_FALSE(undo.again.front().is_apart);
}

}  // namespace
}  // namespace kinfs::fs::test
