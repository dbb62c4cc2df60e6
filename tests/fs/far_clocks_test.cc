// A clock that was a year ahead has left its versions in a row. Hosts with the right time work on.
#include "contested_fixture.h"
#include "fs/merge/on_top.h"

namespace kinfs::fs::test {
namespace {

class AfterAFarClock : public ContestedName {
 protected:
  /// Puts the marker by which an undo or a save lets all siblings keep their names.
  void mark_names() {
    const auto now = row();
    ASSERT_TRUE(now->view.has_siblings());
    const auto marker = rows.version(now, {}, nullptr, encode(marker_of_names(now->view, {})), true);
    MUST(cluster.wait(rows.put_row(at.directory, rows.row_put(now, at.name, {}, marker))));
    later();
  }
  void chmod_folder(Mount& host, std::uint32_t mode) {
    MUST(cluster.wait(host.fs.setattr(*host.node_of("d"), {.mode = mode}, 0, host.caller)));
    later();
  }
};

TEST_F(AfterAFarClock, ACopyOfASiblingGetsThePlainName) {
  for (auto* host : {&a, &b, &c}) cut(*host);
  for (auto* host : {&a, &b, &c}) {
    MUST(host->write("f", host->client.host()));
    later();
  }
  a.client.skew_ms = kYearAheadMs;
  MUST(a.write("f", "ahead"));
  heal();
  mark_names();
  ASSERT_EQ(c.read("f"), "host3");
  MUST(c.write("f", "ahead"));
  everywhere("f", "ahead");
}

TEST_F(AfterAFarClock, AMenderReturnsALinkedDatabaseToItsLogAndEnds) {
  link_as(a, "g");
  const auto body = body_of(row()->view.plain()->entry);
  open_database();
  save_by_rename(b, "other");
  a.client.skew_ms = kYearAheadMs;
  LinkCare ahead(a.fs.shared().rows);
  MUST(cluster.wait(ahead.give_name(body, at)));
  mark_names();
  commit_to_log();
  ASSERT_EQ(b.read("f"), "other");
  mend_to_the_end();
  everywhere("f", "one,");
}

TEST_F(AfterAFarClock, AChmodDoesNotOpenAFolderThatWasClosedWithTheSameClock) {
  MUST(a.mkdir("d"));
  a.client.skew_ms = kYearAheadMs;
  chmod_folder(a, 0775);
  cut(c);
  chmod_folder(b, 0700);  // both hosts count on from the clock of host a
  chmod_folder(c, 0777);
  chmod_folder(c, 0755);
  heal();
  EXPECT_EQ(a.stat("d")->mode, 0700U);
}

}  // namespace
}  // namespace kinfs::fs::test
