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

TEST_F(Hosts, ARenameTakesAlongASaveThatWasRefusedWhileItWaited) {
  MUST(a.write("book", "first"));
  later();
  const RowId from{root_directory(), "book"}, to{root_directory(), "album"};
  auto lock = cluster.wait(a.fs.shared().rows.lock(to));
  bool is_renamed = false;
  spawn(a.fs.rename(kRootNode, from.name, kRootNode, to.name, {}, a.caller),
        [&](const Result<Unit>& done) { is_renamed = done.has_value(); });
  cluster.run();
  const auto file = a.open("book", {.write = true}).value();
  MUST(a.write_at(file, 0, "later"));
  cluster.fail_puts(Errc::kNoSpace, 1);
  EXPECT_FALSE(a.flush(file));
  lock = {};
  cluster.run();
  EXPECT_TRUE(is_renamed);
  MUST(a.close(file));
  agree({"album"});
  everywhere("album", "later");
}

}  // namespace
}  // namespace kinfs::fs::test
