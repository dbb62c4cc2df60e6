#include "storage/base/heap.h"

#include <gtest/gtest.h>

#include <string>

namespace kinfs {
namespace {

TEST(MemoryAtRest, DropsTheCachesAgainIfWorkCameRightAfterADrop) {
  MemoryAtRest memory;
  std::string cache;
  for (const int rest_ms : {17'000, 60'000}) {
    cache.assign(8 << 20, 'x');
    for (int rested_ms = 0; rested_ms <= rest_ms; rested_ms += 1000) {
      memory.tick(rested_ms, [&] { std::string().swap(cache); });
    }
    EXPECT_TRUE(cache.empty()) << rest_ms;
  }
}

}  // namespace
}  // namespace kinfs
