// Tests that a put which breaks an invariant is refused and reported, and changes nothing.
#include "fs/rows/put_checks.h"

#include "mount_fixture.h"

namespace kinfs::fs::test {
namespace {

class BrokenPut : public Hosts {
 protected:
  void SetUp() override {
    cut(c);
    MUST(c.write("f", "sibling"));
    later();
    MUST(a.write("f", std::string(50'000, 'x')));
    heal();
    const auto row = cluster.wait(rows.row({root_directory(), "f"}, Freshness::kNow)).value();
    const auto& file = *row->view.plain();
    change = rows.row_put(row, "f", file.dots, rows.version(row, file.dots, &file, file.entry));
    MUST(check_put(change));
    MUST(check_save(change));
  }
  void is_refused(const std::string& words) { is_refused(rows.put_row(root_directory(), change), words); }
  void is_refused(Task<Result<Unit>> put, const std::string& words) {
    const auto before = cluster.rows(0);
    REFUSED(cluster.wait(std::move(put)), Errc::kInternal);
    EXPECT_EQ(cluster.rows(0), before);
    const auto reports = std::exchange(a.env.reports, {});
    ASSERT_EQ(reports.size(), 1U);
    EXPECT_NE(reports.front().find(words), std::string::npos) << reports.front();
  }

  RowClient rows{a.client, a.env, kVolumeHome};
  RowChange change;
};

TEST_F(BrokenPut, WithoutItsBlocks) {
  change.put.add.front().tree.reset();
  is_refused("would not keep its blocks");
}

TEST_F(BrokenPut, WithoutAContext) {
  change.put.base.context = {};
  is_refused("outside of its row's context");
}

TEST_F(BrokenPut, OfTheOwnRowsOfADirectory) {
  Row broken = change.put.base;
  broken.context = {};
  auto version = rows.version(nullptr, {}, nullptr, encode(DirectoryAttributes{}), false);
  is_refused(rows.put_directory(root_directory(), broken, {}, std::move(version), std::nullopt), "a directory");
}

TEST_F(BrokenPut, ThatIsItsOwnAncestor) {
  auto facts = facts_of(change.put.add.front());
  facts.seen.push_back(facts.self);
  change.put.add.front().facts = encode(facts);
  is_refused("its own ancestor");
}

TEST_F(BrokenPut, FromAViewThatLacksAVersion) {
  auto state = *change.before;
  state.view.names.pop_back();
  change.before = std::make_shared<RowState>(state);
  is_refused("has no name");
}

TEST_F(BrokenPut, ThatSavesOverASibling) {
  change.put.base.versions.clear();
  REFUSED(check_save(change), Errc::kInternal);
}

TEST_F(BrokenPut, OfAnEntryThatNoHostCouldReadFailsTheCall) {
  REFUSED(cluster.wait(a.fs.setattr(a.node_of("f").value(), {.mode = 0100600}, 0, a.caller)), Errc::kInternal);
  EXPECT_EQ(std::exchange(a.env.reports, {}).size(), 1U);
  everywhere("f", std::string(50'000, 'x'));
  MUST(a.write("f", "the next save works"));
}

TEST_F(BrokenPut, WhileAnotherOneIsInDoubt) {
  Draft draft;
  draft.change(0);
  MUST(draft.offer({change, {}, draft.changes()}));
  draft.doubt();
  draft.change(1);
  REFUSED(draft.offer({change, {}, draft.changes()}), Errc::kInternal);
  draft.confirm(2, false);
  EXPECT_EQ(draft.state(), Draft::State::kChanged);
}

TEST_F(BrokenPut, AnOpenFileReportsItsFirstWrongState) {
  const auto& row = change.before;
  const auto& shown = *row->view.plain();
  const auto reports = [&](const std::string& words, const std::function<void(OpenFile&)>& mistake) {
    OpenFile file(a.fs.shared(), 99, {root_directory(), "f"});
    file.adopt(row, shown);
    file.change_attributes({.mode = 0600});
    EXPECT_EQ(file.state(), OpenFile::State::kNamed);
    EXPECT_TRUE(a.env.reports.empty());
    mistake(file);
    file.change_attributes({.mode = 0640});
    const auto said = std::exchange(a.env.reports, {});
    ASSERT_EQ(said.size(), 1U) << words;
    EXPECT_NE(said.front().find(words), std::string::npos) << said.front();
  };
  reports("replaces its changes", [&](OpenFile& file) { file.adopt(row, shown); });
  reports("of another state", [&](OpenFile& file) { file.go_back_to({shown, {Dot{}}}); });
  reports("without the lock", [&](OpenFile& file) { MUST(cluster.wait(file.truncate(0, 0, false))); });
  reports("for another name", [&](OpenFile& file) {
    MUST(file.offer({change, {}, file.draft().changes()}));
    file.move_to({root_directory(), "g"}, "g");
  });
  reports("without a handle", [&](OpenFile& file) {
    file.open(1, {.write = true}, /*is_writer=*/true);
    file.release(2);
  });
}

}  // namespace
}  // namespace kinfs::fs::test
