// Menders that work on the same files at the same time.
#include "fs/mend/schedule.h"
#include "late_fixture.h"

namespace kinfs::fs::test {
namespace {

using MenderRaces = LateEdits;

TEST_F(MenderRaces, TwoMendersThatTakeAFileInOppositeDirectionsKeepIt) {
  MUST(a.write("f", "one,"));
  later();
  cut(c);
  MUST(a.mv("f", "g"));
  later();
  MUST(c.mv("f", "h"));
  heal();
  // The mender of host b takes `g` for the last place, has found the file there, and is about to remove `h`.
  RowClient rows(b.client, b.env, kVolumeHome);
  const auto seen = cluster.wait(rows.row({root_directory(), "h"}, Freshness::kNow)).value();
  const auto removal = rows.removal(seen, "h", seen->view.names.at(0), RowId{root_directory(), "g"});
  mend();
  agree({"h"});
  MUST(cluster.wait(rows.put_over_known(root_directory(), {removal})));
  all_have({{"h", "one,"}});
}

// Two files that must swap their names refuse each other's puts whenever they are mended together.
TEST(MenderRetries, TwoTasksThatFailTogetherAreRetriedApart) {
  Schedule<int> schedule;
  for (const int task : {1, 2}) schedule.changed(task, 0, 0);
  int meetings = 0;
  for (std::int64_t now_ms = 0; now_ms < 60'000; now_ms += 100) {
    const auto due = schedule.take_due(now_ms, 2);
    if (due.size() == 2) ++meetings;
    for (const int task : due) schedule.ended(task, /*done=*/due.size() == 1, now_ms);
  }
  EXPECT_EQ(meetings, 1);
  EXPECT_TRUE(schedule.idle());
}

}  // namespace
}  // namespace kinfs::fs::test
