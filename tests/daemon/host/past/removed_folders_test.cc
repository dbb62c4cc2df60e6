// The versions in a removed folder have a path in .kinfs, whatever the hosts have missed and their clocks say.
#include "past_fixture.h"

namespace kinfs::fs::test {
namespace {

class PastOfRemovedFolders : public HostsWithHistory {
 protected:
  void SetUp() override {
    did(a.mkdir("other"));
    did(a.mkdir("d"));
    did(a.write("d/f", "early"));
    cut(c);
  }
  /// Host c goes on working in the folder that host a has removed, and leaves it empty.
  void write_after_the_removal() {
    did(a.remove_all("d"));
    did(c.write("d/late", "late"));
    did(c.rm("d/late"));
  }
};

TEST_F(PastOfRemovedFolders, ShowsLaterVersionsToTheirOwnerAlone) {
  write_after_the_removal();
  reunite();
  EXPECT_EQ(found_in("versions/d"), (Contents{"early", "late"}));
  EXPECT_EQ(found_in("versions/d", kStrangerUid), Contents{"early"});
}

TEST_F(PastOfRemovedFolders, OutlastsALateChmodAndAClockThatIsSetBack) {
  write_after_the_removal();
  did(chmod(c, "d", 0750));
  reunite();
  set_clock(a, -kOneHourMs);
  EXPECT_EQ(found_in("versions/d"), (Contents{"early", "late"}));
}

TEST_F(PastOfRemovedFolders, HasAFolderOfWhichTheHostsInReachSawOnlyMoves) {
  did(c.mv("d", "moved"));
  reunite();
  cut(c);
  did(c.mv("moved", "d"));
  did(c.remove_all("d"));
  reunite();
  in_reach = {"host2"};
  EXPECT_EQ(found_in("versions/d/f"), Contents{"early"});
  EXPECT_EQ(found_in("versions/moved"), Contents{});
}

// In these tests a host sees only that another folder has the name, and takes the first one for a discarded sibling.

TEST_F(PastOfRemovedFolders, HasARemovalThatAHostWithASlowClockHasMissed) {
  set_clock(c, -kOneHourMs);
  did(a.remove_all("d"));
  did(a.mv("other", "d"));
  reunite();
  EXPECT_EQ(found_in("removed/d/f"), Contents{"early"});
}

TEST_F(PastOfRemovedFolders, HasARemovalThatAllHostsInReachHaveMissed) {
  did(c.remove_all("d"));
  did(c.mv("other", "d"));
  reunite();
  in_reach = {"host2"};
  EXPECT_EQ(found_in("versions/d/f"), Contents{"early"});
}

TEST_F(PastOfRemovedFolders, LacksAFolderWhoseMoveAllHostsInReachHaveMissed) {
  did(c.mv("d", "moved"));
  did(c.mv("other", "d"));
  reunite();
  in_reach = {"host2"};
  EXPECT_EQ(found_in("versions/moved"), Contents{"early"});
  EXPECT_EQ(found_in("versions/d"), Contents{});
}

}  // namespace
}  // namespace kinfs::fs::test
