#include "cluster/core/rows/laptop_locks.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "cluster/core/locks/lock_voter.h"
#include "cluster/core/rows/replica.h"

namespace kinfs::cluster {
namespace {
constexpr std::int64_t kDeliveryMs = 1000;
constexpr std::int64_t kOtherRowsMs = 500;
constexpr std::int64_t kAvoidRefuserMs = 2000;
constexpr std::int64_t kBusyGateMs = 10'000;
constexpr int kMostLockAttempts = 6;  // a gate needs up to two seconds to give up on an owner
}  // namespace

std::vector<NodeId> LaptopLocks::gates() const {
  const auto& layout = ring_.placement.head();
  std::vector<NodeId> out;
  for (const auto node : layout.preference(0)) {
    const auto avoided = avoided_ms_.find(node);
    const bool is_avoided = avoided != avoided_ms_.end() && ring_.peers.heard_ms(node) <= avoided->second;
    if (node == run_.config.self || layout.roams(node) || !ring_.peers.healthy(node) || is_avoided) continue;
    out.insert(node == gate_ ? out.begin() : out.end(), node);
  }
  return out;
}

void LaptopLocks::ask(const Asker& asker, LockCall call) {
  if (errands_.size() >= run_.config.max_under_way) {
    const Error busy{Errc::kBusy, "this host has too many lock calls under way; try again"};
    return net_.answer(run_.new_id(), asker, busy);
  }
  auto rows = std::exchange(call.rows, {});
  if (run_.bug(PlantedBug::kLockUnread)) rows.clear();
  attempt(errands_.insert(errands_.end(), {asker, std::move(call), std::move(rows)}));
}

/// The first attempt asks one gate, and is short. The others ask all, since a lock call may be repeated.
void LaptopLocks::attempt(Errands::iterator errand) {
  auto near = gates();
  // A node at rest would not ask for a long time whether a silent gate is back.
  if (near.empty() && !ring_.needs_carriers()) run_.rest.watch(run_.now.mono_ms);
  if (near.empty() || errand->attempts == kMostLockAttempts) return finish(errand);
  const bool is_first = errand->attempts++ == 0;
  if (is_first) near.resize(1);
  errand->asked_ms = run_.now.real_ms();
  for (const auto gate : near) {
    const std::int64_t patience_ms = ring_.patience_ms(gate);
    const auto wait_ms = is_first ? patience_ms / 4 + (errand->call.waits() ? kLockAwaitMs : 0) : patience_ms;
    net_.calls.ask(errand->asked, gate, Forward{errand->call},
                   {.wait_ms = wait_ms, .ttl_ms = 3 * patience_ms, .hears_late = true},
                   std::bind_front(&LaptopLocks::answered, this, errand));
  }
}

void LaptopLocks::answered(Errands::iterator errand, const Response<ForwardReply>& got) {
  const auto* result = got ? std::get_if<LockResult>(&got->answer) : nullptr;
  if (result == nullptr) {
    const auto* error = got ? std::get_if<Error>(&got->answer) : nullptr;
    const bool is_busy = error != nullptr && error->code == Errc::kBusy;
    const bool is_new = is_busy && run_.now.mono_ms - std::exchange(last_busy_ms_, run_.now.mono_ms) > kBusyGateMs;
    if (is_new || (is_busy && !busy_since_ms_)) busy_since_ms_ = run_.now.mono_ms;
    const bool may_pass = is_busy && run_.now.mono_ms - busy_since_ms_.value_or(0) < kBusyGateMs;
    if (may_pass) errand->result = {LockResult::Verdict::kUndecided};
    if (!got.is_silent && !may_pass) avoided_ms_[got.from] = run_.now.real_ms() + kAvoidRefuserMs;
    if (got.is_silent && errand->attempts > 1)
      avoided_ms_[got.from] = std::max(avoided_ms_[got.from], errand->asked_ms);
    if (errand->asked.empty()) attempt(errand);
    return;
  }
  gate_ = got.from;
  busy_since_ms_.reset();
  errand->result = *result;
  const bool is_free =
      result->verdict == LockResult::Verdict::kGranted || result->verdict == LockResult::Verdict::kAlone;
  if (!is_free || errand->rows.empty()) return finish(errand);
  errand->asked.cancel();
  for (const auto& key : errand->rows) {
    net_.calls.ask(errand->asked, gate_, Forward{GetRequest{key.volume, key.partition_key, key.sort_key}}, {},
                   std::bind_front(&LaptopLocks::compare_row, this, errand, key));
  }
}

/// This answer lacks the rights of the row's folders (guard_rows.h), so a newer row is read once more. The gate has
/// saved it by then.
void LaptopLocks::compare_row(Errands::iterator errand, const RowKey& key, const Response<ForwardReply>& got) {
  const auto* found = got ? std::get_if<GetResult>(&got->answer) : nullptr;
  // Other errors may last. A gate without a majority cannot tell that a log is absent.
  const auto* error = got ? std::get_if<Error>(&got->answer) : nullptr;
  if (!got || (error != nullptr && error->code == Errc::kBusy)) errand->result = {LockResult::Verdict::kUndecided};
  const auto own = disk_.row(key);
  if (found != nullptr && own && merge(*own, found->row) != *own) {
    net_.calls.ask(errand->asked, got.from, ReadRow{key}, {},
                   std::bind_front(&LaptopLocks::save_row, this, errand, key));
  }
  if (errand->asked.empty()) finish(errand);
}

/// A disk that cannot save the row refuses no lock. The program's changes then become a sibling.
void LaptopLocks::save_row(Errands::iterator errand, const RowKey& key, const Response<ReadRowReply>& got) {
  const auto unguarded = guards_.obstacle();
  if (!got || (unguarded && unguarded->code == Errc::kBusy)) errand->result = {LockResult::Verdict::kUndecided};
  Batch batch;
  if (got && !unguarded &&
      merge_into_store(run_, disk_, key.volume, key.partition_key, {{key.sort_key, got->row}}, batch))
    effects_.save(run_.new_id(), std::move(batch));
  if (errand->asked.empty()) finish(errand);
}

void LaptopLocks::finish(Errands::iterator errand) {
  net_.answer(run_.new_id(), errand->asker, errand->result);
  errands_.erase(errand);
}

void LaptopLocks::deliver(const Asker& asker, LockCall call) {
  if (!ring_.roams() || run_.bug(PlantedBug::kUnlockUnsent))
    return net_.answer(run_.new_id(), asker, LockResult{LockResult::Verdict::kGranted});
  journal_.hurry(call.rows);
  const auto last_entry = call.wish.range.is_exclusive ? backlog_.last_hint_sequence() : 0;
  Delivery delivery{asker, std::move(call.rows), last_entry, run_.now.mono_ms};
  if (settle(delivery)) return;
  deliveries_.push_back(std::move(delivery));
  run_.tick_soon();
}

bool LaptopLocks::settle(const Delivery& delivery) {
  using enum LockResult::Verdict;
  const auto age_ms = run_.now.mono_ms - delivery.began_ms;
  const bool has_own = std::ranges::any_of(delivery.rows, std::bind_front(&Journal::is_hurried, &journal_));
  const auto first = disk_.store.hints(kJournal, 0, 1).value_or(std::vector<Hint>());
  const bool has_others = !first.empty() && first.front().sequence <= delivery.last_entry &&
                          std::max(age_ms, journal_.held_for_ms()) < kOtherRowsMs;
  const bool is_offline = gates().empty();
  if (!is_offline && (has_own ? age_ms < kDeliveryMs : has_others)) return false;
  // A file that was renamed or removed keeps its place in the journal, and the mount keeps its lease meanwhile.
  const bool awaits_turn = !delivery.rows.empty() && disk_.store.has_hint(kJournal, delivery.rows.front()) &&
                           !disk_.row(delivery.rows.front()).value_or(Row()).is_live();
  const auto unsent = is_offline ? kNotShared : awaits_turn || backlog_.journal_waits() ? kRefused : kUndecided;
  net_.answer(run_.new_id(), delivery.asker, LockResult{has_own || awaits_turn ? unsent : kGranted});
  return true;
}

void LaptopLocks::tick() {
  std::erase_if(deliveries_, std::bind_front(&LaptopLocks::settle, this));
  if (!deliveries_.empty()) run_.tick_soon();
}

}  // namespace kinfs::cluster
