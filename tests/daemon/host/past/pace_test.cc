// The history skips brief versions of a row that is saved without pause. A clock that is set back must not cause that.
#include "past_fixture.h"

namespace kinfs::fs::test {
namespace {

class PastAfterAClockIsSetBack : public HostsWithHistory {
 protected:
  static constexpr std::int64_t kBriefMs = 200;
  void SetUp() override { in_reach.clear(); }
};

TEST_F(PastAfterAClockIsSetBack, HasTheBriefVersionsOfAFile) {
  for (const auto* text : {"1", "2"}) did(a.write("f", text), kBriefMs);
  set_clock(a, -kOneHourMs);
  for (const auto* text : {"3", "4", "5"}) did(a.write("f", text), kBriefMs);
  EXPECT_EQ(found_in("versions/f"), (Contents{"1", "2", "3", "4", "5"}));
}

TEST_F(PastAfterAClockIsSetBack, KnowsThatAFolderWasClosedBriefly) {
  did(chmod(a, "", 0775));
  did(chmod(a, "", 0700), kBriefMs);
  set_clock(a, -100'500);  // this step looks just like a burst of 100 saves, each of which counts as a second
  did(chmod(a, "", 0755));
  const auto folder = cluster.wait(past.reader().folder(root_directory(), 0)).value();
  std::vector<std::uint32_t> modes;
  for (const auto& [event, one] : folder->versions("")) modes.push_back(decode_attributes(one.version.value)->mode);
  EXPECT_EQ(modes, (std::vector<std::uint32_t>{0775, 0700, 0755}));
}

}  // namespace
}  // namespace kinfs::fs::test
