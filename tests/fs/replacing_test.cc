// A version that replaces another one is put only after its blocks are synced. After a new connection, any is.
#include <gtest/gtest.h>

#include "fs/settle/decision.h"
#include "mount_fixture.h"

namespace kinfs::fs::test {
namespace {

class Replacing : public Hosts {
 protected:
  /// Whether any block was synced since the last call.
  bool has_synced() {
    const auto calls = std::exchange(cluster.calls, {});
    return calls.blocks_synced + calls.sets_synced > 0;
  }
  const std::string large = std::string(300'000, 'x'), other = std::string(300'000, 'y');
};

TEST_F(Replacing, ANewNameCostsNoSync) {
  MUST(a.write("new", large));
  MUST(a.mv("new", "newer"));
  EXPECT_FALSE(has_synced());
}

TEST_F(Replacing, ASaveInPlaceSyncsItsBlocks) {
  MUST(a.write("f", "small"));
  MUST(a.write("f", large));
  EXPECT_TRUE(has_synced());
  MUST(a.rm("f"));
  MUST(a.write("f", other));
  EXPECT_TRUE(has_synced());
}

TEST_F(Replacing, AMoveOverAFileSyncsTheBlocksThatMove) {
  MUST(a.write("f", large));
  MUST(a.write("aside", other));
  EXPECT_FALSE(has_synced());
  MUST(a.mv("aside", "f"));
  EXPECT_TRUE(has_synced());
  everywhere("f", other);
}

class OnANewDisk : public Replacing {
 protected:
  void replace_disk() {
    cluster.blocks.clear();
    ++a.client.connection;
  }
  Mount::Open written(const std::string& data) {
    const auto file = a.create("f").value();
    EXPECT_TRUE(a.write_at(file, 0, data));
    cluster.run();
    return file;
  }
};

TEST_F(OnANewDisk, ACloseSendsTheLostBlocksAgainAndOnlyOnce) {
  const auto file = written(large);
  replace_disk();
  MUST(a.flush(file));
  everywhere("f", large);
  MUST(cluster.wait(a.fs.fsync(file.handle)));
  cluster.calls = {};
  MUST(a.write_at(file, 0, "y"));
  MUST(a.close(file));
  EXPECT_EQ(cluster.calls.blocks_synced, 2U);  // a leaf and the root
}

TEST_F(OnANewDisk, APutThatWasUnderWayGetsItsBlocks) {
  const auto file = written(large);
  cluster.before_any_put = [this] { replace_disk(); };
  MUST(cluster.wait(a.fs.fsync(file.handle)));
  everywhere("f", large);
  MUST(a.close(file));
}

TEST_F(OnANewDisk, ACloseFailsIfABlockIsNowhereAndTheFileCanBeSavedAgain) {
  MUST(a.write("f", "small"));
  cluster.before_any_put = [this] {
    replace_disk();
    a.fs.shrink_caches();
  };
  REFUSED(a.write("f", large), Errc::kCorrupt);
  MUST(a.write("f", other));
  everywhere("f", other);
  MUST(a.rm("f"));
}

class ResolvingOnANewDisk : public Replacing {
 protected:
  /// The next put finds only the blocks that versions have named.
  void SetUp() override {
    Replacing::SetUp();
    cut(c);
    MUST(a.write("f", large));
    cluster.advance_ms(10);
    MUST(c.write("f", other));
    heal();
    sibling =
        cluster.wait(a.fs.shared().rows.row({root_directory(), "f"}, Freshness::kNow)).value()->view.names.at(1).name;
    cluster.before_any_put = [this, named = cluster.blocks] {
      cluster.blocks = named;
      ++a.client.connection;
      a.fs.shrink_caches();
    };
  }
  std::string sibling;
};

TEST_F(ResolvingOnANewDisk, ASiblingThatMovesIsCopiedAgain) {
  MUST(a.mv(sibling, "kept"));
  everywhere("kept", large);
}

TEST_F(ResolvingOnANewDisk, AMergedTextIsSentAgain) {
  auto& shared = a.fs.shared();
  const RowId at{root_directory(), "f"};
  const Contest contest{.at = at, .row = cluster.wait(shared.rows.row(at, Freshness::kNow)).value()};
  Decider decider(a.client, a.env, shared.rows, shared.blocks);
  MUST(cluster.wait(decider.decide(contest, 0, large + other)));
  everywhere("f", large + other);
}

}  // namespace
}  // namespace kinfs::fs::test
