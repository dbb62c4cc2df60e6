// Writes on a host whose disk is full.
#include "mount_fixture.h"

namespace kinfs::fs::test {
namespace {

class FullDisk : public Hosts {
 protected:
  void SetUp() override {
    MUST(a.write("note", "old"));
    later();
    note = a.open("note", kAppend).value();
  }
  Mount::Open note;
};

TEST_F(FullDisk, AWriteFailsAndLeavesNothingBehind) {
  cluster.usage.room_for_rows = cluster.usage.room_for_blocks = 0;
  REFUSED(a.write_at(note, 3, " new", true), Errc::kNoSpace);
  EXPECT_EQ(a.read("note"), "old");
  EXPECT_TRUE(a.fs.unpublished().empty());
  cluster.usage = {};
  MUST(a.write_at(note, 3, " new", true));
  MUST(a.close(note));
  everywhere("note", "old new");
}

TEST_F(FullDisk, SmallFilesFitWhenLargeOnesDoNot) {
  cluster.usage.room_for_blocks = 3 * kBlockBytes;
  MUST(a.write_at(note, 3, std::string(2 * kBlockBytes, 'x'), true));
  cluster.usage.room_for_blocks = kBlockBytes;
  REFUSED(a.write_at(note, 0, std::string(2 * kBlockBytes, 'x'), true), Errc::kNoSpace);
  cluster.usage.room_for_blocks = 0;
  MUST(a.write("small", "fits"));
}

TEST_F(FullDisk, OtherHostsTakeTheData) {
  cluster.usage = {.room_for_rows = 0, .room_for_blocks = 0, .others_have_room = true};
  MUST(a.write_at(note, 3, " new", true));
}

TEST_F(FullDisk, AFileCanBeReplacedByASmallerOne) {
  cluster.usage.room_for_rows = cluster.usage.room_for_blocks = 0;
  MUST(a.write("note", "-"));
}

TEST_F(FullDisk, ASaveThatDoesNotFitLeavesTheOldVersion) {
  MUST(a.close(note));
  cluster.usage.room_for_blocks = 3 * kBlockBytes;
  const auto copy = a.open("note", {.write = true, .truncate = true}).value();
  MUST(a.write_at(copy, 0, std::string(2 * kBlockBytes, 'x')));
  cluster.usage.room_for_blocks = kBlockBytes;
  REFUSED(a.write_at(copy, 2 * kBlockBytes, std::string(2 * kBlockBytes, 'x')), Errc::kNoSpace);
  REFUSED(a.close(copy), Errc::kNoSpace);
  everywhere("note", "old");
}

TEST_F(FullDisk, TheDaemonIsAskedOnceASecond) {
  const auto before = cluster.calls.usages;
  for (int line = 0; line < 100; ++line) MUST(a.write_at(note, 0, "x", true));
  later(5000);
  EXPECT_EQ(cluster.calls.usages, before + 1);
}

}  // namespace
}  // namespace kinfs::fs::test
