#include "cluster/core/locks/lease_table.h"

namespace kinfs::cluster {
namespace {

constexpr std::int64_t kPlaceInQueueMs = 1500;  // a mount that waits calls twice a second

}  // namespace

std::optional<LockRange> LeaseTable::enter(const LockCall& call, std::int64_t now_ms) {
  auto& lease = files_[{call.volume, call.file_id}][call.holder];
  if (call.sequence > lease.sequence) lease = {call.sequence, now_ms, call.held, call.awaited};
  if (call.verb != LockCall::Verb::kTake) return obstacle(call, now_ms);
  if (call.sequence < lease.sequence) return call.wish.range;
  if (lease.has_wish) return std::nullopt;
  if (const auto found = obstacle(call, now_ms)) return found;
  lease.held.push_back(call.wish.range);
  lease.has_wish = true;
  return std::nullopt;
}

std::optional<LockRange> LeaseTable::held_against(const Leases& leases, std::uint64_t holder, const LockRange& range,
                                                  std::int64_t now_ms) {
  for (const auto& [other, lease] : leases) {
    if (other == holder || now_ms - lease.renewed_ms >= kLockLeaseMs) continue;
    // The other ranges may be out of date beside a reservation.
    if (!lease.held.empty() && lease.held.back() == kReservation) return kReservation;
    for (const auto& held : lease.held) {
      if (held.excludes(range)) return held;
    }
  }
  return std::nullopt;
}

std::optional<LockRange> LeaseTable::obstacle(const LockCall& call, std::int64_t now_ms) const {
  const auto file = files_.find({call.volume, call.file_id});
  if (call.verb == LockCall::Verb::kHold || file == files_.end()) return std::nullopt;
  const auto held = held_against(file->second, call.holder, call.wish.range, now_ms);
  if (held || call.verb == LockCall::Verb::kTest) return held;
  for (const auto& [other, lease] : file->second) {
    if (other == call.holder || now_ms - lease.renewed_ms >= kPlaceInQueueMs) continue;
    if (call.wish.range == kReservation) return kReservation;
    for (const auto& wish : lease.awaited) {
      const bool is_earlier = std::pair(wish.ticket, other) < std::pair(call.wish.ticket, call.holder);
      // A waiter that is still blocked keeps nobody out: it may be waiting for this caller.
      if (is_earlier && wish.range.excludes(call.wish.range) &&
          !held_against(file->second, other, wish.range, now_ms)) {
        return wish.range;
      }
    }
  }
  return std::nullopt;
}

void LeaseTable::sweep(std::int64_t now_ms) {
  for (auto& [file, leases] : files_) {
    std::erase_if(leases, [now_ms](const auto& one) { return now_ms - one.second.renewed_ms >= kLockLeaseMs; });
  }
  std::erase_if(files_, [](const auto& one) { return one.second.empty(); });
}

}  // namespace kinfs::cluster
