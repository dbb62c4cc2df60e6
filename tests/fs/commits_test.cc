// The blocks of a small change go with the row. If that put fails, no later version is put without them.
#include "mount_fixture.h"

namespace kinfs::fs::test {
namespace {

class Commits : public Hosts {
 protected:
  void SetUp() override {
    cluster.hold_for_ms = 600'000;
    file = a.create("f").value();
    MUST(a.write_at(file, 0, text));
    MUST(fsync());
    later();
    change(300'000, "first");
  }
  void change(std::size_t at, const std::string& bytes) {
    text.replace(at, bytes.size(), bytes);
    MUST(a.write_at(file, at, bytes));
  }
  Result<Unit> fsync() { return cluster.wait(a.fs.fsync(file.handle)); }
  void expect_text(const std::string& name = "f") {
    MUST(a.close(file));
    later();
    EXPECT_TRUE(b.read(name) == text);
    agree({name});
  }

  std::string text = std::string(600'000, 'x');
  Mount::Open file;
};

TEST_F(Commits, ACloseSendsTheBlocksThatAFullDiskHasRefused) {
  cluster.fail_block_puts(Errc::kNoSpace, 2);
  REFUSED(fsync(), Errc::kNoSpace);
  expect_text();
}

TEST_F(Commits, ARenameSendsThemToo) {
  cluster.fail_block_puts(Errc::kNoSpace, 2);
  REFUSED(fsync(), Errc::kNoSpace);
  MUST(a.mv("f", "g"));
  EXPECT_TRUE(b.read("g") == text);
  expect_text("g");
}

TEST_F(Commits, TheFileCanBeEmptiedWhileNoBlockFits) {
  cluster.fail_block_puts(Errc::kNoSpace, 1000);
  REFUSED(fsync(), Errc::kNoSpace);
  MUST(cluster.wait(a.fs.setattr(file.node, {.size = 0}, file.handle, a.caller)));
  text.clear();
  expect_text();
}

TEST_F(Commits, APutInDoubtIsRepeatedWithItsBlocksEvenHoursLater) {
  cluster.fail_block_puts(Errc::kTimeout, 2);
  REFUSED(fsync(), Errc::kTimeout);
  change(0, "second");
  cluster.advance_ms(36'000'000);
  MUST(fsync());
  expect_text();
}

TEST_F(Commits, APutInDoubtDoesNotKeepTheFileOnAFullDisk) {
  cluster.fail_block_puts(Errc::kTimeout, 2);
  REFUSED(fsync(), Errc::kTimeout);
  cluster.fail_block_puts(Errc::kNoSpace, 1000);
  REFUSED(a.close(file), Errc::kNoSpace);
  MUST(a.rm("f"));
  later();
  agree({});
}

TEST_F(Commits, APutInDoubtDoesNotKeepTheFileHoursLater) {
  cluster.fail_block_puts(Errc::kTimeout, 2);
  REFUSED(fsync(), Errc::kTimeout);
  cluster.advance_ms(36'000'000);
  cluster.fail_block_puts(Errc::kNoSpace, 1000);
  REFUSED(a.close(file), Errc::kNoSpace);
  MUST(a.rm("f"));
}

TEST_F(Commits, OnlyStoredTreesAreHeld) {
  for (const auto code : {Errc::kTimeout, Errc::kNoSpace}) {
    cluster.fail_block_puts(code, 1000);
    REFUSED(fsync(), code);
    cluster.held.clear();
    later(61'000);
    ASSERT_FALSE(cluster.held.empty());
    for (const auto& trees : cluster.held) {
      ASSERT_EQ(trees.size(), 1U);
      EXPECT_TRUE(cluster.blocks.contains({kVolumeHome, trees[0].file_id, 0, trees[0].root}));
    }
  }
}

TEST_F(Commits, ConfirmedBlocksAreNotSentAgain) {
  cluster.calls = {};
  for (std::size_t i = 1; i <= 64; ++i) {
    change(kBlockBytes + i * 4096 - 4, "last");
    MUST(fsync());
  }
  EXPECT_EQ(cluster.calls.blocks_put, 2 * 64U);  // a leaf and the root
  EXPECT_EQ(cluster.calls.sets_synced, 0U);
  expect_text();
}

}  // namespace
}  // namespace kinfs::fs::test
