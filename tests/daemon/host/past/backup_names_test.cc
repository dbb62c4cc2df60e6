// Editors set a file aside under a backup name while they save it, and remove that name at once.
#include "past_fixture.h"

namespace kinfs::fs::test {
namespace {

class PastOfBackupNames : public HostsWithHistory {
 protected:
  void SetUp() override {
    did(a.write("f", "one"));
    did(a.mv("f", "f~"));
  }
};

TEST_F(PastOfBackupNames, AnUnchangedBackupIsKeptUnderTheNameOfItsFileAlone) {
  did(a.write("f", "two"));
  did(a.rm("f~"));
  EXPECT_EQ(found_in("versions/f~"), Contents{});
  EXPECT_TRUE(found_in("versions/f").contains("one"));
}

// A program that has opened the file under its old name writes there.
TEST_F(PastOfBackupNames, ALaterWriteIsKept) {
  did(a.write("f~", "two"));
  did(a.rm("f~"));
  EXPECT_TRUE(found_in("versions/f~").contains("two"));
}

}  // namespace
}  // namespace kinfs::fs::test
