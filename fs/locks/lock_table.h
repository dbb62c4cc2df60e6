// The locks that the programs of one mount hold on one file, by the rules of fcntl(2).
//
// Invariant: the locks are sorted by their first byte. Those of one owner neither overlap nor, with one mode, touch.
//
// Threading: none.
#pragma once

#include <cstdint>
#include <vector>

#include "client/locks.h"

namespace kinfs::fs {

struct Lock {
  LockRange range;
  std::uint64_t owner = 0;   // the kernel's name for a process, or for an open file (flock and OFD locks)
  std::uint64_t handle = 0;  // through which the lock was taken
  std::uint32_t pid = 0;     // 0: a program of another mount
  bool operator==(const Lock&) const = default;
};

/// The strongest mode that a change has given up.
enum class Released : std::uint8_t { kNothing, kShared, kExclusive };

class LockTable {
 public:
  /// Returns the first lock of another owner that excludes `wish`; null if there is none.
  const Lock* obstacle(const Lock& wish) const;
  /// Enters `lock` in the place of what its owner has in that range. It must have no obstacle.
  Released set(Lock lock);
  Released clear(std::uint64_t owner, const LockRange& range);
  Released clear_handle(std::uint64_t handle);
  /// Whether all bytes of `range` are locked, by any owners, in its mode at least.
  bool covers(const LockRange& range) const;
  std::vector<LockRange> ranges() const;
  const std::vector<Lock>& all() const { return locks_; }

 private:
  void insert(const Lock& lock);

  std::vector<Lock> locks_;
};

}  // namespace kinfs::fs
