// mkdir(2) takes a removed folder again, although no mender has looked, and its id does not follow from its name.
#include "mount_fixture.h"

namespace kinfs::fs::test {
namespace {

class RemadeFolders : public Hosts {
 protected:
  /// Host b is cut off, and saves a file in a renamed folder that host a removes.
  void SetUp() override {
    MUST(a.mkdir("draft"));
    MUST(a.mkdir("draft/old"));
    MUST(a.mv("draft/old", "draft/app"));
    MUST(a.mv("draft", "project"));
    later();
    cut(b);
    MUST(b.write("project/app/late", "of b"));
    MUST(a.remove_all("project"));
    later();
  }
  void make_again(Mount& host) {
    MUST(host.mkdir("project"));
    MUST(host.mkdir("project/app"));
    heal();
    agree({"project"});
    everywhere("project/app/late", "of b");
  }
};

TEST_F(RemadeFolders, TheRemovingMountFindsThem) { make_again(a); }

TEST_F(RemadeFolders, AnotherMountFindsThem) { make_again(c); }

TEST_F(RemadeFolders, TheyAreFoundEachTime) {
  MUST(a.mkdir("project"));
  MUST(a.rmdir("project"));
  make_again(a);
}

TEST_F(RemadeFolders, AHostThatIsCutOffDuringAnotherMkdirFindsThem) {
  before_put(1, [this] { cut(c); });
  MUST(a.mkdir("project"));
  make_again(c);
}

TEST_F(RemadeFolders, AFolderThatIsBeingRenamedIsAnotherOne) {
  MUST(a.mkdir("out"));
  MUST(a.rmdir("out"));
  MUST(a.mkdir("out"));
  MUST(a.write("out/old", "of a"));
  later();
  before_put(1, [this] { cluster.before_any_put = [this] { cut(c); }; });  // before the move is noted
  MUST(a.mv("out", "archive"));
  MUST(c.mkdir("out"));
  EXPECT_FALSE(c.exists("out/old"));
}

TEST_F(RemadeFolders, APrivateFolderIsAnotherOne) {
  MUST(cluster.wait(a.fs.mkdir(kRootNode, "project", 0700, a.caller)));
  MUST(a.mkdir("project/app"));
  heal();
  EXPECT_FALSE(a.exists("project/app/late"));
}

}  // namespace
}  // namespace kinfs::fs::test
