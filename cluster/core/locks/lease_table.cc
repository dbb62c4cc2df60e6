#include "cluster/core/locks/lease_table.h"

namespace kinfs::cluster {
namespace {

constexpr std::int64_t kPlaceInQueueMs = 1500;  // a mount that waits calls twice a second

bool exclude_each_other(const LockRange& one, const LockRange& other, bool has_laptop) {
  const auto is_for_writes = [](const LockRange& range) { return range.is_exclusive && range.first != kFlockByte; };
  return one.excludes(other) || (has_laptop && is_for_writes(one) && is_for_writes(other));
}

}  // namespace

std::optional<LockRange> LeaseTable::enter(const LockCall& call, std::int64_t now_ms, NodeId via) {
  auto& lease = files_[{call.volume, call.file_id}][call.holder];
  if (call.sequence > lease.sequence) lease = {call.sequence, now_ms, call.held, call.awaited, via, call.laptop};
  if (call.verb != LockCall::Verb::kTake) return obstacle(call, now_ms);
  if (call.sequence < lease.sequence) return call.wish.range;
  if (lease.has_wish) return std::nullopt;
  if (const auto found = obstacle(call, now_ms)) return found;
  lease.held.push_back(call.wish.range);
  lease.has_wish = true;
  return std::nullopt;
}

std::optional<LockRange> LeaseTable::Lease::against(const LockRange& range, NodeId other_laptop,
                                                    std::int64_t now_ms) const {
  if (now_ms - renewed_ms >= kLockLeaseMs) return std::nullopt;
  // The other ranges may be out of date beside a reservation.
  if (!held.empty() && held.back() == kReservation) return kReservation;
  for (const auto& own : held) {
    if (exclude_each_other(own, range, laptop != NodeId{} || other_laptop != NodeId{})) return own;
  }
  return std::nullopt;
}

std::optional<LockRange> LeaseTable::held_against(const Leases& leases, std::uint64_t holder, NodeId laptop,
                                                  const LockRange& range, std::int64_t now_ms) {
  for (const auto& [other, lease] : leases) {
    if (const auto held = lease.against(range, laptop, now_ms); held && other != holder) return held;
  }
  return std::nullopt;
}

std::vector<std::pair<NodeId, LockRecall>> LeaseTable::recalls(const LockCall& call, std::int64_t now_ms) const {
  std::vector<std::pair<NodeId, LockRecall>> out;
  const auto file = files_.find({call.volume, call.file_id});
  if (call.verb == LockCall::Verb::kHold || call.wish.range == kReservation || file == files_.end()) return out;
  for (const auto& [other, lease] : file->second) {
    const auto held = lease.against(call.wish.range, call.laptop, now_ms);
    if (other != call.holder && held && (held == kReservation || call.verb == LockCall::Verb::kAsk))
      out.emplace_back(lease.via, LockRecall{other, lease.laptop});
  }
  return out;
}

std::optional<LockRange> LeaseTable::obstacle(const LockCall& call, std::int64_t now_ms) const {
  const auto file = files_.find({call.volume, call.file_id});
  if (call.verb == LockCall::Verb::kHold || file == files_.end()) return std::nullopt;
  const auto held = held_against(file->second, call.holder, call.laptop, call.wish.range, now_ms);
  if (held || call.verb == LockCall::Verb::kTest) return held;
  for (const auto& [other, lease] : file->second) {
    if (other == call.holder || now_ms - lease.renewed_ms >= kPlaceInQueueMs) continue;
    if (call.wish.range == kReservation) return kReservation;
    for (const auto& wish : lease.awaited) {
      const bool is_earlier = std::pair(wish.ticket, other) < std::pair(call.wish.ticket, call.holder);
      // A waiter that is still blocked keeps nobody out: it may be waiting for this caller.
      const bool has_laptop = lease.laptop != NodeId{} || call.laptop != NodeId{};
      if (is_earlier && exclude_each_other(wish.range, call.wish.range, has_laptop) &&
          !held_against(file->second, other, lease.laptop, wish.range, now_ms)) {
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
