#include "cluster/core/leases/lease_holder.h"

#include <algorithm>
#include <utility>

namespace kinfs::cluster {
namespace {
constexpr std::int64_t kLeaseWantedMs = 1200;
constexpr std::int64_t kWritesWantedMs = 5000;
constexpr int kQuickSums = 20;  // one in each tick: writes that are under way make the sums differ for a moment
constexpr std::int64_t kLeaseRetryMs = 5000;  // after a failed save, or a pass in vain
}  // namespace

std::int64_t LeaseHolder::now_ms() const {
  return run_.bug(PlantedBug::kLeaseWhileAsleep) ? run_.now.mono_ms : run_.now.real_ms();
}

std::optional<std::vector<NodeId>> LeaseHolder::needed_circle() const {
  if (!takes_part_in_leases(run_, ring_, disk_)) return std::nullopt;
  const auto& placement = ring_.placement;
  const auto& head = placement.head();
  std::vector<NodeId> circle;
  std::size_t away = 0;
  for (const auto node : placement.hosts()) {
    if (node == run_.config.self || !head.owns_files(node)) continue;
    if (!ring_.peers.healthy(node)) {
      ++away;
      continue;
    }
    if (!ring_.peers.grants_leases(node)) return std::nullopt;
    circle.push_back(node);
  }
  // A read that would be degraded must say so.
  const bool is_enough =
      away < placement.write_quorum() && away + placement.read_quorum() <= placement.head().replicas();
  if (!is_enough && !run_.bug(PlantedBug::kSmallCircle)) return std::nullopt;
  return circle;
}

bool LeaseHolder::has_all_leases() const {
  return std::ranges::all_of(leases_, [this](const auto& entry) { return entry.second.until_ms > now_ms(); });
}

bool LeaseHolder::is_compared() const {
  return run_.bug(PlantedBug::kSkipComparison) ||
         std::ranges::all_of(leases_, [](const auto& entry) { return entry.second.is_compared; });
}

std::int64_t LeaseHolder::current_for_ms() const {
  if (layout_ != ring_.placement.head().id() || !has_all_leases() || !is_compared() || needed_circle() != circle_)
    return 0;
  auto left_ms = kReadLeaseMs;
  for (const auto& [node, lease] : leases_) left_ms = std::min(left_ms, lease.until_ms - now_ms());
  return left_ms;
}

void LeaseHolder::want() {
  const bool is_new = now_ms() >= wanted_until_ms_;
  wanted_until_ms_ = now_ms() + kLeaseWantedMs;
  if (is_new) tick();
}

void LeaseHolder::want_writes() {
  const bool is_new = now_ms() >= writes_wanted_until_ms_;
  writes_wanted_until_ms_ = now_ms() + kWritesWantedMs;
  if (!is_new || next_question_ms_ > now_ms() + kReadRenewalMs) return;
  next_question_ms_ = 0;
  tick();
}

bool LeaseHolder::has_writes() const {
  const auto& layout = ring_.placement.head();
  return has_write_leases(layout) && leases_.size() + 1 == layout.near_hosts() &&
         std::ranges::all_of(leases_, [](const auto& entry) { return entry.second.has_writes; }) &&
         current_for_ms() > 0;
}

void LeaseHolder::give_writes_back() {
  recalled_after_ = run_.last_id();
  for (auto& [node, lease] : leases_) lease.has_writes = false;
}

void LeaseHolder::tick() {
  if (now_ms() >= wanted_until_ms_ || !takes_part_in_leases(run_, ring_, disk_)) return;
  run_.rest.attend(run_.now.mono_ms);
  auto circle = needed_circle();
  if (!circle) return;
  if (*circle != circle_ || layout_ != ring_.placement.head().id()) {
    if (now_ms() < relied_on_until_ms_) return;
    layout_ = ring_.placement.head().id();
    circle_ = std::move(*circle);
    questions_.cancel();
    leases_.clear();
    for (const auto node : circle_) leases_.emplace(node, Lease{});
  }
  if (has_all_leases() && !is_compared() && sums_asked_ >= kQuickSums) compare_by_pass();
  if (now_ms() < next_question_ms_) return;
  next_question_ms_ = now_ms() + kReadRenewalMs;
  if (!disk_.store.usage().full) ask();  // each refused write would wait for the end of the lease
}

void LeaseHolder::ask() {
  Question question{run_.new_id(), now_ms(), std::nullopt};
  if (has_all_leases() && !is_compared()) {
    question.sum = sum_of_leased_rows(ring_, disk_);
    sums_asked_ = std::min(sums_asked_ + 1, kQuickSums);
  }
  next_question_ms_ = now_ms() + (question.sum && sums_asked_ < kQuickSums ? 0 : kReadRenewalMs);
  const bool wants_writes = now_ms() < writes_wanted_until_ms_ && has_write_leases(ring_.placement.head());
  for (const auto& [node, lease] : leases_) {
    net_.calls.ask(questions_, node, AskLease{circle_, question.sum && !lease.is_compared, wants_writes},
                   {.id = question.id, .wait_ms = kReadLeaseMs, .outlasts_suspicion = true},
                   std::bind_front(&LeaseHolder::granted, this, question));
  }
}

void LeaseHolder::granted(const Question& question, const Response<LeaseGrant>& got) {
  auto& lease = leases_.at(got.from);
  if (!got || question.id <= lease.question) return;
  lease.question = question.id;
  lease.has_writes = got->has_writes && question.id > recalled_after_;
  lease.until_ms = (run_.bug(PlantedBug::kLeaseFromAnswer) ? now_ms() : question.asked_ms) + kReadLeaseMs;
  if (std::exchange(lease.term, got->term) != got->term) compare_anew();
  if (question.id > compare_after_ && question.sum && got->sum && !lease.is_compared) {
    lease.is_compared = got->sum == question.sum || got->sum == sum_of_leased_rows(ring_, disk_);
  }
  if (!has_all_leases()) return;
  relied_on_until_ms_ = now_ms() + kReadLeaseMs;
  if (sums_asked_ == 0 && !is_compared()) ask();
}

void LeaseHolder::compare_anew() {
  for (auto& [node, lease] : leases_) lease.is_compared = false;
  compare_after_ = run_.last_id();
  compare_from_ms_ = run_.now.mono_ms + 1;
  sums_asked_ = 0;
}

void LeaseHolder::compare_by_pass() {
  for (auto& [node, lease] : leases_) lease.is_compared |= anti_entropy_.has_taken(node, compare_from_ms_);
  if (is_compared() || now_ms() < next_pass_ms_) return;
  next_pass_ms_ = now_ms() + kLeaseRetryMs;
  anti_entropy_.catch_up(compare_from_ms_);
}

void LeaseHolder::save_failed() {
  compare_anew();
  questions_.cancel();
  next_question_ms_ = now_ms() + kLeaseRetryMs;
}

}  // namespace kinfs::cluster
