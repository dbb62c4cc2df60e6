#include "cluster/core/leases/write_gate.h"

#include <algorithm>
#include <utility>

namespace kinfs::cluster {
namespace {
constexpr std::int64_t kCopyAgainMs = 100;
constexpr std::int64_t kFreeDelayMs = 10;   // of each write
constexpr std::int64_t kMostDelayMs = 500;  // beyond that, of all writes together
constexpr std::int64_t kFirstLeasePauseMs = 2000;
constexpr std::int64_t kLongestLeasePauseMs = 300'000;
}  // namespace

void WriteGate::start() {
  if (run_.config.leases && !run_.bug(PlantedBug::kForgetGrants)) unknown_until_ms_ = now_ms() + kReadGrantMs;
}

bool WriteGate::has_lease(NodeId holder) const {
  const auto it = grants_.find(holder);
  return it != grants_.end() && now_ms() < it->second.until_ms;
}

bool WriteGate::has_holders() const {
  return std::ranges::any_of(grants_, [this](const auto& entry) { return now_ms() < entry.second.until_ms; });
}

bool WriteGate::has_leases() const { return now_ms() < unknown_until_ms_ || feed_.has_leases() || has_holders(); }

std::optional<LeaseGrant> WriteGate::grant(const Message& message, const AskLease& ask) {
  if (!takes_part_in_leases(run_, ring_, disk_) || message.layout != ring_.placement.head().id()) return {};
  const auto holder = message.from;
  if (!ring_.placement.hosts().contains(holder)) return {};
  release();  // a write that has outlasted a lease must not wait for the next one
  const bool is_behind = std::ranges::any_of(held_, [&](const Held& held) {
    return contains(held.holders, holder) && now_ms() - held.since_ms >= kReadRenewalMs;
  });
  auto& grant = grants_[holder];
  const bool is_unfit = is_behind || now_ms() < grant.paused_until_ms || !ring_.peers.healthy(holder);
  if (is_unfit && !run_.bug(PlantedBug::kRenewForEver)) return {};
  if (has_lease(holder) && message.id <= grant.question) return {};  // it may name a circle that the holder has left
  const bool goes_on = has_lease(holder) || run_.bug(PlantedBug::kKeepTerm);
  if (!goes_on || grant.circle != ask.circle) grant.term = run_.new_id();
  grant.question = message.id;
  grant.circle = ask.circle;
  grant.covers_keys = is_leased(run_, ring_, kVolumeKv);
  grant.until_ms = now_ms() + (run_.bug(PlantedBug::kNoLeaseMargin) ? kReadLeaseMs : kReadGrantMs);
  LeaseGrant out{grant.term};
  if (ask.with_sum) out.sum = sum_of_leased_rows(ring_, disk_);
  return out;
}

bool WriteGate::holds(const Write& write, std::function<void()> then) {
  Held held{write.origin, run_.round(), write.asked_as, 0, now_ms()};
  for (const auto& [holder, grant] : grants_) {
    if (!write.rows || !has_lease(holder) || contains(write.have, holder)) continue;
    if (write.from && (*write.from == holder || contains(grant.circle, *write.from))) continue;
    held.holders.push_back(holder);
  }
  if (!held.holders.empty()) held.rows = write.rows();
  if (std::ranges::none_of(held.holders, [this](NodeId holder) { return grants_.at(holder).covers_keys; })) {
    std::erase_if(held.rows, [](const RowsOfKey& rows) { return rows.volume != kVolumeHome; });
    if (held.rows.empty()) held.holders.clear();
  }
  if (!run_.bug(PlantedBug::kConfirmBeforeMounts)) held.mounts = feed_.unconfirmed(write.writer);
  if (held.holders.empty() && held.mounts.empty() && now_ms() >= unknown_until_ms_) return false;
  held.copied_as = run_.new_id();
  held.then = std::move(then);
  for (const auto holder : held.holders) {
    if (!contains(write.asked, holder)) send_copy(held, holder);
  }
  held_.push_back(std::move(held));
  run_.tick_soon();
  return true;
}

/// The reply reaches confirmed(), like that to any other write.
void WriteGate::send_copy(Held& held, NodeId to) {
  const CallTerms terms{.id = held.copied_as,
                        .origin = held.origin,
                        .wait_ms = kReadGrantMs,
                        .outlasts_suspicion = true,
                        .again_ms = kCopyAgainMs,
                        .backoff = 3};
  net_.calls.ask(held.copies, to, HandOver{.writes = held.rows, .is_copy = true}, terms, [](const Outcome&) {});
}

void WriteGate::confirmed(std::uint64_t id, NodeId from) {
  bool is_news = false;
  for (auto& held : held_) {
    if ((held.asked_as != id && held.copied_as != id) || std::erase(held.holders, from) == 0) continue;
    charge(from, held.since_ms);
    is_news = true;
  }
  if (is_news) release();
}

/// A write has waited for `holder` since then. The time in which several have waited counts once.
void WriteGate::charge(NodeId holder, std::int64_t since_ms) {
  auto& grant = grants_.at(holder);
  const auto late_from_ms = since_ms + kFreeDelayMs;
  const auto more_ms = now_ms() - std::max(late_from_ms, std::exchange(grant.charged_ms, now_ms()));
  grant.delay_ms = std::max<std::int64_t>(0, grant.delay_ms + more_ms);
  if (now_ms() < grant.paused_until_ms) grant.delay_ms = 0;
  if (grant.delay_ms < kMostDelayMs) return;
  const bool is_again = grant.pause_ms != 0 && now_ms() - grant.paused_until_ms < kLongestLeasePauseMs;
  grant.pause_ms = is_again ? std::min(2 * grant.pause_ms, kLongestLeasePauseMs) : kFirstLeasePauseMs;
  grant.paused_until_ms = now_ms() + grant.pause_ms;
  grant.delay_ms = 0;
}

void WriteGate::save_failed(std::uint64_t origin) {
  std::erase_if(held_, [&](const Held& held) { return held.origin == origin && held.round == run_.round(); });
}

void WriteGate::release() {
  if (now_ms() < unknown_until_ms_) return;
  for (auto it = held_.begin(); it != held_.end();) {
    for (const auto holder : it->holders) {
      if (!has_lease(holder)) charge(holder, it->since_ms);
    }
    std::erase_if(it->holders, [this](NodeId holder) { return !has_lease(holder); });
    // The save of a write of this round may still fail.
    const bool is_over = it->holders.empty() && !feed_.waits_for(it->mounts) && it->round != run_.round();
    if (is_over) ready_.push_back(std::move(it->then));
    it = is_over ? held_.erase(it) : std::next(it);
  }
}

void WriteGate::tick() {
  release();
  for (auto& held : held_) {
    if (now_ms() - held.since_ms < kCopyAgainMs) continue;
    const auto copied = held.copies.peers();
    for (const auto holder : held.holders) {
      if (!contains(copied, holder)) send_copy(held, holder);
    }
  }
}

std::function<void()> WriteGate::next() {
  if (ready_.empty()) return nullptr;
  auto then = std::move(ready_.front());
  ready_.pop_front();
  return then;
}

}  // namespace kinfs::cluster
