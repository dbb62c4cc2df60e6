// Small files go ahead of a large one, the smallest first, and do not starve it.
#include "cluster/core/rows/passing_files.h"

#include <gtest/gtest.h>

namespace kinfs::cluster {
namespace {

std::vector<BlockHint> blocks_from(std::uint64_t first, std::uint64_t count) {
  std::vector<BlockHint> out(count);
  for (auto& hint : out) hint.sequence = first++;
  return out;
}

TEST(PassingFiles, TheSmallestGoesFirstAndTheLargeFileKeepsItsTurns) {
  PassingFiles files;
  files.add({20, 20}, blocks_from(10, 4));
  files.add({40, 40}, blocks_from(30, 2));
  std::vector<std::uint64_t> order(8);
  for (auto& sequence : order) sequence = files.take_block().value_or(BlockHint()).sequence;
  EXPECT_EQ(order, (std::vector<std::uint64_t>{30, 31, 10, 0, 11, 12, 13, 0}));
}

}  // namespace
}  // namespace kinfs::cluster
