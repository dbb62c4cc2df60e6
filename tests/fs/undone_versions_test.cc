// The versions that an undo brings back meet menders, logs and decisions.
#include "contested_fixture.h"
#include "fs/settle/decision.h"
#include "fs/settle/finder.h"

namespace kinfs::fs::test {
namespace {

class UndoneVersions : public ContestedName {
 protected:
  /// Resolves the conflict on host a, in favour of the plain name.
  void keep_plain_name() {
    settle::File file;
    file.set_plain(at.name);
    const auto contested = row();
    for (const auto& shown : contested->view.names) {
      const auto body = shown.entry.body ? *cluster.wait(rows.row(body_of(shown.entry), Freshness::kNow)) : nullptr;
      file.add_siblings()->set_event(event_bytes(body ? *body->view.plain() : shown));
    }
    auto& shared = a.fs.shared();
    Decider decider(a.client, a.env, shared.rows, shared.blocks);
    const auto contest = cluster.wait(decider.look(at.directory, file));
    MUST(contest);
    MUST(cluster.wait(decider.decide(*contest, 0, std::nullopt)));
    later();
  }
};

TEST_F(UndoneVersions, AllTriesOfOneUndoFollowAMove) {
  cut(a);
  MUST(a.mv("f", "g"));
  append(b, "f", "two,");
  // The first try brings the edit back as a new file, and the second as the same file. Each reaches another host.
  const auto before = row();
  const auto& edit = *before->view.plain();
  const auto first = rows.version(nullptr, {}, nullptr, edit.entry);
  auto second = rows.version(nullptr, {}, &edit, edit.entry);
  put_anew(first.event, second.hlc, &second);
  cut(c);
  RowClient through_c(c.client, c.env, kVolumeHome);
  MUST(cluster.wait(through_c.put_row(at.directory, rows.row_put(before, at.name, edit.dots, first))));
  MUST(cluster.wait(rows.put_row(at.directory, rows.row_put(before, at.name, edit.dots, second))));
  heal();
  ASSERT_EQ(row()->view.plain()->dots.size(), 2U);
  mend_to_the_end();
  all_have({{"g", "one,two,"}});
}

TEST_F(UndoneVersions, ADatabaseThatComesBackAsANewFileKeepsItsLog) {
  open_database();
  commit_to_log();
  const auto before = row();
  const auto removal = rows.removal(before, at.name, *before->view.plain(), std::nullopt);
  MUST(cluster.wait(rows.put_row(at.directory, removal)));
  later();
  a.client.skew_ms = kYearAheadMs;  // by the clocks alone, the other file would keep the name
  MUST(a.write("f", "other"));
  later();
  cluster.wait(rows.undoer().take_back_always(at.directory, removal));
  everywhere("f", "one,");
  everywhere(row()->view.names.at(1).name, "other");
}

TEST_F(UndoneVersions, ALinkedSiblingThatADecisionHasDiscardedStaysAway) {
  link_as(a, "g");
  MUST(a.rm("g"));
  later();
  cut(c);
  append(c, "f", "in place");
  save_by_rename(a, "by rename");
  heal();
  mend();
  const auto before = row();
  const auto& sibling = before->view.names.at(1);
  ASSERT_TRUE(sibling.entry.body);
  const auto removal = rows.removal(before, at.name, sibling, std::nullopt);
  keep_plain_name();
  cluster.wait(rows.undoer().take_back_always(at.directory, removal));
  EXPECT_EQ(row()->view.names.size(), 1U);
  all_have({{"f", "by rename"}});
}

}  // namespace
}  // namespace kinfs::fs::test
