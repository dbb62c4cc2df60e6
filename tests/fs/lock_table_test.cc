// Holds the lock table against a twin that keeps a mode for each byte.
#include "fs/locks/lock_table.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <random>

#include "fs/locks/kept_locks.h"

namespace kinfs::fs {
namespace {

TEST(LockTable, AgreesWithAModeForEachByte) {
  constexpr std::size_t kBytes = 24, kOwners = 3;
  std::array<std::array<int, kOwners>, kBytes> modes{};  // 0: free, 1: shared, 2: exclusive
  LockTable table;
  std::mt19937_64 random(1);
  for (int step = 0; step < 20'000; ++step) {
    const auto owner = random() % kOwners, first = random() % kBytes;
    const int mode = static_cast<int>(random() % 3);
    const Lock lock{{first, std::min(kBytes - 1, first + random() % 8), mode == 2}, owner};
    bool is_blocked = false, is_covered = true;
    int released = 0;
    for (auto byte = first; byte <= lock.range.last; ++byte) {
      for (std::size_t other = 0; other < kOwners; ++other)
        is_blocked |= other != owner && modes[byte][other] + mode > 2;
      is_covered &= std::ranges::max(modes[byte]) >= mode;
      if (modes[byte][owner] > mode) released = std::max(released, modes[byte][owner]);
    }
    if (mode != 0) {
      ASSERT_EQ(table.obstacle(lock) != nullptr, is_blocked) << step;
      ASSERT_EQ(table.covers(lock.range), is_covered) << step;
    }
    if (is_blocked) continue;
    ASSERT_EQ(static_cast<int>(mode == 0 ? table.clear(owner, lock.range) : table.set(lock)), released) << step;
    for (auto byte = first; byte <= lock.range.last; ++byte) modes[byte][owner] = mode;
  }
}

TEST(LockTable, NeighboursMergeButNotWithFlock) {
  LockTable table;
  for (const auto& range : {LockRange{0, 4}, {10, kLastLockByte}, {kFlockByte, kFlockByte}, {5, 9}}) table.set({range});
  EXPECT_EQ(table.ranges(), (std::vector<LockRange>{{0, kLastLockByte}, {kFlockByte, kFlockByte}}));
}

TEST(KeptLocks, ComeBackFromTheirBytes) {
  KeptLocks locks{{1}, {2}, 3, {}};
  locks.table.set({{4, 5, true}, 6, 7, 8});
  const auto bytes = encode_locks(locks);
  const auto back = decode_locks(bytes);
  ASSERT_TRUE(back);
  EXPECT_EQ(back->table.all(), locks.table.all());
  EXPECT_EQ(encode_locks(*back), bytes);
  EXPECT_FALSE(decode_locks(bytes.substr(1)));
}

}  // namespace
}  // namespace kinfs::fs
