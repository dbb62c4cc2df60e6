#include "fs/locks/lock_table.h"

#include <algorithm>

namespace kinfs::fs {
namespace {

Released release_of(const Lock& lock) { return lock.range.is_exclusive ? Released::kExclusive : Released::kShared; }

}  // namespace

const Lock* LockTable::obstacle(const Lock& wish) const {
  for (const auto& lock : locks_) {
    if (lock.owner != wish.owner && lock.range.excludes(wish.range)) return &lock;
  }
  return nullptr;
}

void LockTable::insert(const Lock& lock) {
  const auto is_before = [](const Lock& a, const Lock& b) { return a.range.first < b.range.first; };
  locks_.insert(std::upper_bound(locks_.begin(), locks_.end(), lock, is_before), lock);
}

Released LockTable::set(Lock lock) {
  auto& range = lock.range;
  const bool weakens = clear(lock.owner, range) == Released::kExclusive && !range.is_exclusive;
  std::erase_if(locks_, [&](const Lock& other) {
    const bool touches = other.range.last + 1 == range.first || range.last + 1 == other.range.first;
    if (!touches || other.owner != lock.owner || other.range.is_exclusive != range.is_exclusive) return false;
    range.first = std::min(range.first, other.range.first);
    range.last = std::max(range.last, other.range.last);
    return true;
  });
  insert(lock);
  return weakens ? Released::kExclusive : Released::kNothing;
}

Released LockTable::clear(std::uint64_t owner, const LockRange& range) {
  auto released = Released::kNothing;
  std::vector<Lock> ends;
  std::erase_if(locks_, [&](const Lock& lock) {
    if (lock.owner != owner || !lock.range.overlaps(range)) return false;
    released = std::max(released, release_of(lock));
    if (lock.range.first < range.first) ends.emplace_back(lock).range.last = range.first - 1;
    if (lock.range.last > range.last) ends.emplace_back(lock).range.first = range.last + 1;
    return true;
  });
  for (const auto& end : ends) insert(end);
  return released;
}

Released LockTable::clear_handle(std::uint64_t handle) {
  auto released = Released::kNothing;
  std::erase_if(locks_, [&](const Lock& lock) {
    if (lock.handle == handle) released = std::max(released, release_of(lock));
    return lock.handle == handle;
  });
  return released;
}

bool LockTable::covers(const LockRange& range) const {
  auto next = range.first;
  for (const auto& lock : locks_) {
    if (lock.range.first > next) break;
    if (lock.range.is_exclusive || !range.is_exclusive) next = std::max(next, lock.range.last + 1);
  }
  return next > range.last;
}

std::vector<LockRange> LockTable::ranges() const {
  std::vector<LockRange> out;
  for (const auto& lock : locks_) {
    if (out.empty() || out.back() != lock.range) out.push_back(lock.range);
  }
  return out;
}

}  // namespace kinfs::fs
