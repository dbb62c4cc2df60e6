// A version that replaces another one is put only after its blocks are synced.
#include <gtest/gtest.h>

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

}  // namespace
}  // namespace kinfs::fs::test
