#include "daemon/host/past/pressure.h"

#include <algorithm>

namespace kinfs::daemon {

void Shortage::measure(const PastRoom& room, std::uint64_t past_bytes, std::uint64_t stored_bytes, bool is_full,
                       std::int64_t now_ns) {
  constexpr std::uint64_t kAlwaysKeptBytes = 16 << 20;  // documents would free nothing worth having
  constexpr std::uint64_t kGiveWayBytes = 256 << 20;
  constexpr std::int64_t kGiveWayNs = 30 * fs::kSecondNs;  // the blocks of one step are erased by then
  room_ = {std::max(room.bytes, std::min(kAlwaysKeptBytes, room.full_bytes / 32)), room.full_bytes};
  owed_bytes_ += stored_bytes - std::min(stored_bytes, std::exchange(stored_bytes_, stored_bytes));
  full_since_ns_ = is_full ? std::optional(full_since_ns_.value_or(now_ns)) : std::nullopt;
  if (std::abs(now_ns - full_since_ns_.value_or(now_ns)) >= kGiveWayNs) {
    owed_bytes_ += kGiveWayBytes;
    full_since_ns_ = now_ns;
  }
  // People who have filled the disk remove files to make room, and these must not stay in the history.
  if (is_full) owed_bytes_ += std::exchange(unpaid_bytes_, 0);
  const auto payable = std::min(owed_bytes_, past_bytes - std::min(past_bytes, room_.bytes));
  unpaid_bytes_ = room.bytes < room.full_bytes ? unpaid_bytes_ + owed_bytes_ - payable : 0;
  owed_bytes_ = payable;
}

double Ranking::cost_of(const PastAge& age) const {
  const auto days = static_cast<double>(began_ns_ - static_cast<std::int64_t>(age.stamp)) / fs::kDayNs;
  // Blocks stay until all hosts have dropped their version, so both rankings must order such versions alike.
  const auto size = of_ == Of::kBlocks || (of_ == Of::kAll && age.block_bytes > 0) ? age.block_bytes : age.record_bytes;
  const auto bytes = static_cast<double>(ignores_sizes_ ? 1 : size);
  const double weight = age.is_protected_at(began_ns_) ? 1e-15 : age.is_gap ? 0.25 : age.may_be_thinned ? 16 : 1;
  return bytes * weight * std::max(days + 1, 0.5);
}

void Ranking::restart(std::int64_t now_ns) {
  first_.clear();
  left_out_ = 0;
  next_stamp_ = 0;
  began_ns_ = now_ns;
}

std::uint64_t Ranking::wanted_from(std::int64_t now_ns) {
  if (std::abs(now_ns - began_ns_) > 6 * fs::kHourNs || (first_.empty() && left_out_ > 0)) restart(now_ns);
  return next_stamp_;
}

void Ranking::add(const PastAge& age) {
  constexpr std::size_t kMostRanked = 65'536;
  next_stamp_ = std::max(next_stamp_, age.stamp + 1);
  if (const auto cost = cost_of(age); cost > left_out_) first_.emplace(cost, age.stamp);
  if (first_.size() > kMostRanked) left_out_ = first_.extract(first_.begin()).value().first;
}

std::optional<PastAge> Ranking::take(const PastTable& table) {
  if (first_.empty()) return std::nullopt;
  const auto [cost, stamp] = first_.extract(std::prev(first_.end())).value();
  auto age = table.age_of(stamp);
  if (!age || cost_of(*age) >= cost) return age;
  add(*age);
  return std::nullopt;
}

}  // namespace kinfs::daemon
