// A database with hard links has the plain name beside its log. SQLite would apply the log to any file of that name.
#include "contested_fixture.h"

namespace kinfs::fs::test {
namespace {

class LinkedDatabase : public ContestedName {
 protected:
  void commit_during_a_cut() {
    cut(c);
    open_database();
    commit_to_log();
  }
  /// A program that finds the name free, even for a moment, makes an empty database beside the log.
  void expect_plain_name_at_each_put() {
    const auto& now = cluster.rows(0).at({kVolumeHome, partition_key(at.directory), sort_key(at.name)});
    EXPECT_TRUE(view_of(now, at.name).plain() != nullptr) << "the log has no database";
    cluster.before_any_put = [this] { expect_plain_name_at_each_put(); };
  }
};

TEST_F(LinkedDatabase, ReturnsToItsLogAfterAnotherLinkWasRemoved) {
  link_as(a, "g");
  link_as(a, "h");
  commit_during_a_cut();
  MUST(a.rm("f"));
  heal();
  MUST(a.rm("g"));  // this marker knows of the log, and replaces the one that did not
  all_have({{"f", "one,"}, {"f-wal", "commit"}, {"h", "one,"}});
}

TEST_F(LinkedDatabase, TakesThePlainNameBackFromAnotherFile) {
  link_as(a, "g");
  commit_during_a_cut();
  save_by_rename(a, "other");
  heal();
  mend_to_the_end();
  everywhere("f", "one,");
  everywhere(row()->view.names.at(1).name, "other");
}

TEST_F(LinkedDatabase, StaysBesideItsLogIfItsFirstLinkWasLeftAsASibling) {
  commit_during_a_cut();
  cut(b);
  link_as(a, "g");
  append(a, "g", "a,");  // the removal below does not cover this edit, so the link stays
  append(b, "f", "b,");
  cluster.heal(2);
  later();
  ASSERT_EQ(b.read("f"), "one,b,");
  MUST(b.rm("f"));
  heal();
  expect_plain_name_at_each_put();
  mend_to_the_end();
  everywhere("f", "one,");
}

}  // namespace
}  // namespace kinfs::fs::test
