#include "daemon/host/past/pressure.h"

#include <algorithm>

namespace kinfs::daemon {

void Shortage::measure(const PastRoom& room, std::uint64_t past_bytes, std::uint64_t new_bytes, bool is_full,
                       std::int64_t now_ns) {
  constexpr std::uint64_t kAlwaysKeptBytes = 16 << 20;  // documents would free nothing worth having
  constexpr std::uint64_t kGiveWayBytes = 256 << 20;
  constexpr std::int64_t kGiveWayNs = 30 * fs::kSecondNs;  // the blocks of one step are erased by then
  room_ = {std::max(room.bytes, std::min(kAlwaysKeptBytes, room.full_bytes / 256)), room.full_bytes};
  owed_bytes_ += new_bytes;
  full_since_ns_ = is_full ? std::optional(full_since_ns_.value_or(now_ns)) : std::nullopt;
  if (std::abs(now_ns - full_since_ns_.value_or(now_ns)) >= kGiveWayNs) {
    owed_bytes_ += kGiveWayBytes;
    full_since_ns_ = now_ns;
  }
  // People who have filled the disk remove files to make room, and these must not stay in the history.
  if (is_full) owed_bytes_ += std::exchange(unpaid_bytes_, 0);
  const auto payable = std::min(owed_bytes_, past_bytes - std::min(past_bytes, room_.bytes));
  const bool is_tight = PastRoom{room.bytes, room.full_bytes, past_bytes}.is_tight();
  unpaid_bytes_ = is_tight ? unpaid_bytes_ + owed_bytes_ - payable : 0;
  owed_bytes_ = payable;
}

void PendingRoom::dropped(std::uint64_t record_bytes, std::uint64_t block_bytes, std::int64_t now_ns) {
  records_.add(record_bytes, now_ns);
  blocks_.add(block_bytes, now_ns);
}

void PendingRoom::erased(std::uint64_t bytes, std::int64_t now_ns) {
  bytes = std::min(bytes, blocks_.bytes);
  blocks_.bytes -= bytes;
  erased_.add(bytes, now_ns);
}

std::uint64_t PendingRoom::bytes_at(std::int64_t now_ns) {
  constexpr std::int64_t kCompactedNs = 5 * fs::kSecondNs, kReclaimedNs = 600 * fs::kSecondNs;
  constexpr std::int64_t kSyncedNs = fs::kSecondNs / 2;  // any longer, and a fast writer would outrun the history
  return records_.within(kCompactedNs, now_ns) + blocks_.within(kReclaimedNs, now_ns) +
         erased_.within(kSyncedNs, now_ns);
}

void PendingRoom::Sum::add(std::uint64_t more_bytes, std::int64_t now_ns) {
  if (bytes == 0) since_ns = now_ns;
  bytes += more_bytes;
}

std::uint64_t PendingRoom::Sum::within(std::int64_t time_ns, std::int64_t now_ns) {
  if (std::abs(now_ns - since_ns) > time_ns) bytes = 0;
  return bytes;
}

double Ranking::cost_of(const PastAge& age) const {
  if (of_ == Of::kSteps && !age.may_be_thinned) return 0;
  const auto days = static_cast<double>(began_ns_ - static_cast<std::int64_t>(age.stamp)) / fs::kDayNs;
  // Blocks stay until all hosts have dropped their version, so both rankings must order such versions alike.
  const auto size =
      of_ == Of::kBlocks || (of_ != Of::kRecords && age.block_bytes > 0) ? age.block_bytes : age.record_bytes;
  const auto bytes = static_cast<double>(ignores_sizes_ ? 1 : size);
  const double weight = age.is_protected_at(began_ns_) ? 1e-15 : age.is_gap ? 0.25 : age.may_be_thinned ? 16 : 1;
  return bytes * weight * std::max(days + 1, 0.5);
}

void Ranking::restart(std::int64_t now_ns) {
  first_.clear();
  deferred_.clear();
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

bool Ranking::defer(const PastAge& age) {
  first_.emplace(cost_of(age) * 1e-9, age.stamp);
  return deferred_.insert(age.stamp).second;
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
