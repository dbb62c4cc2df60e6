// The names and the versions of a linked file lie in different rows, whose times need not fit together.
#include "past_fixture.h"

namespace kinfs::fs::test {
namespace {

class PastOfLinkedFiles : public HostsWithHistory {
 protected:
  void SetUp() override { did(a.write("f", "one")); }
};

TEST_F(PastOfLinkedFiles, ALinkFromAFastClockKeepsTheFileAfterAnotherNameIsRemoved) {
  set_clock(c, kOneHourMs);
  did(ln(c, "f", "g"));
  did(a.rm("f"));
  EXPECT_EQ(found_in(moment() + "/g"), Contents{"one"});
}

TEST_F(PastOfLinkedFiles, ARemovalByASlowClockHidesNoVersion) {
  set_clock(c, -4000);
  did(ln(a, "f", "g"));
  did(c.rm("f"));
  did(c.rm("g"));
  EXPECT_EQ(found_in("versions/g"), Contents{"one"});
}

TEST_F(PastOfLinkedFiles, TheLastNameShowsLaterVersionsToTheirOwnerAlone) {
  did(ln(a, "f", "g"));
  did(a.rm("f"));
  cut(c);
  did(a.rm("g"));
  did(c.write("g", "two"));
  did(c.rm("g"));
  reunite();
  EXPECT_EQ(found_in("versions/g"), (Contents{"one", "two"}));
  EXPECT_EQ(found_in("versions/g", kStrangerUid), Contents{"one"});
  EXPECT_EQ(found_in("versions/f"), Contents{"one"});
}

TEST_F(PastOfLinkedFiles, AnEarlierNameShowsAllVersionsIfTheLastNameIsUnknown) {
  did(ln(a, "f", "g"));
  did(a.rm("f"));
  did(a.write("g", "two"));
  did(a.write("g", "three"));
  has_room = false;
  did(a.rm("g"));
  ASSERT_EQ(found_in("versions/g"), Contents{});
  EXPECT_EQ(found_in("versions/f"), (Contents{"one", "two"}));
}

}  // namespace
}  // namespace kinfs::fs::test
