// The part of History that offers its records to other hosts, and adopts theirs; see handover.h.
#include <algorithm>

#include "daemon/host/past/history.h"

namespace kinfs::daemon {
namespace {

constexpr std::size_t kOfferedRecords = 256, kOfferedBytes = 256 << 10;
constexpr std::size_t kTwinPage = 8;  // most names have fewer records, and a page does not end with the name

/// Two records of one version may tell of different ends. Readers need both then.
bool tells_as_much(fs::PastVersion own, fs::PastVersion other) {
  const auto story = [](const fs::PastVersion& one) {
    return std::tie(one.version.time_ns, one.fate, one.went_ns, one.from, one.has_unknown_end);
  };
  if (story(own) != story(other)) return false;
  if (other.is_gap()) return true;
  own.abridge();
  if (!other.is_abridged) other.abridge();
  return own.version.value == other.version.value;
}

}  // namespace

Result<std::vector<OfferedRecord>> History::offer(NodeId self, std::uint64_t* next, std::int64_t wall_ns) {
  auto ages = index().and_then([&] { return table_.ages_from(*next); });
  if (!ages) return pass(std::move(ages));
  ages->resize(std::min(ages->size(), kOfferedRecords));
  const auto now_ns = static_cast<std::uint64_t>(time_at(wall_ns));
  std::vector<OfferedRecord> out;
  std::size_t bytes = 0;
  *next = 0;
  for (auto& age : *ages) {
    if (bytes >= kOfferedBytes) break;
    bytes += age.record_bytes;
    *next = age.stamp + 1;
    auto found = versions(age.place, age.stamp, 1);
    if (!found) return pass(std::move(found));
    if (found->empty() || found->front().stamp != age.stamp) continue;
    auto& record = found->front();
    const bool is_adopted = record.adopted_at != 0;
    record.former_stamps.push_back({self, is_adopted ? record.adopted_at : record.stamp, is_adopted});
    age.stamp = now_ns - std::min(now_ns, age.stamp);
    out.push_back({std::move(age), std::move(record)});
  }
  if (*next > table_.sums().last_stamp) *next = 0;  // while others write, no page may ever be empty
  return out;
}

Result<std::uint64_t> History::twin_of(const fs::NamePlace& place, const fs::PastVersion& record) {
  auto& twins = twins_[place];
  for (bool has_more = true; has_more;) {
    auto page = table_.versions(place, twins.next, kTwinPage);
    if (!page) return pass(std::move(page));
    has_more = !page->empty() && page->back().name == place.second;
    for (const auto& one : *page) {
      if (one.name != place.second) break;
      twins.stamps.emplace(one.version.event, one.stamp);
      twins.next = one.stamp + 1;
    }
  }
  for (auto [it, last] = twins.stamps.equal_range(record.version.event); it != last; ++it) {
    if (const auto own = table_.version(place, it->second); own && tells_as_much(*own, record)) return it->second;
  }
  return std::uint64_t{0};
}

Result<Adoption> History::adopt_one(OfferedRecord offered, std::int64_t now_ns, bool is_full) {
  auto [age, record] = std::move(offered);
  age.place.second = record.name;
  if (is_forgotten(age.place.first, record) && !record.drop_content()) return Adoption::kKept;
  if (record.is_gap()) {
    record.is_abridged = false;
    age = {.place = age.place, .stamp = age.stamp, .record_bytes = fs::pack(record).size()};
  }
  auto twin = twin_of(age.place, record);
  if (!twin) return pass(std::move(twin));
  // The giver may be the host on which this one relies for the blocks.
  if (*twin != 0 && age.block_bytes != 0) {
    const auto lacked_bytes = lacks_root(age.place, *twin) ? age.block_bytes : 0;
    if (*twin < table_.lent().until || (lacked_bytes != 0 && awaited_bytes_ + lacked_bytes > spare_bytes_))
      return Adoption::kBeyondLimits;
    awaited_bytes_ += lacked_bytes;
  }
  if (*twin != 0 && is_full) return Adoption::kKept;
  if (*twin != 0)
    return table_.add_former_stamps(age.place, *twin, record.former_stamps).map([] { return Adoption::kKept; });
  const auto& sums = table_.sums();
  // A record may have expired on its way.
  const auto most_age_ns = static_cast<std::uint64_t>(sums.limits.days * fs::kDayNs + fs::kHourNs);
  const bool fits = sums.bytes() + age.bytes() <= room_ &&
                    (age.block_bytes == 0 || sums.block_bytes + age.block_bytes <= block_room());
  if (is_full || age.stamp > most_age_ns || !fits) return Adoption::kBeyondLimits;
  if (record.is_abridged) return Adoption::kWanted;
  age.stamp = std::max<std::int64_t>(1, now_ns - static_cast<std::int64_t>(age.stamp));
  Batch batch;
  const auto stamp = table_.insert(age, record, &batch);
  if (auto done = table_.commit(batch); !done) return pass(std::move(done));
  if (auto& twins = twins_[age.place]; stamp < twins.next) twins.stamps.emplace(record.version.event, stamp);
  if (record.version.tree && stamp < lending_.offered.next) lending_.refused.insert(stamp);  // no heir has heard of it
  oldest_ = std::min(oldest_, stamp);
  if (const auto added = table_.age_of(stamp)) rank_anew(*added);
  return Adoption::kKept;
}

Result<std::vector<Adoption>> History::adopt(const std::vector<OfferedRecord>& offers, std::int64_t wall_ns) {
  const auto now_ns = time_at(wall_ns);
  measure_room(now_ns);
  std::vector out(offers.size(), Adoption::kBeyondLimits);
  if (is_off()) return out;
  if (auto done = index(); !done) return pass(std::move(done));
  const bool is_full = store_.usage().full;
  for (std::size_t i = 0; i < offers.size(); ++i) {
    auto answer = adopt_one(offers[i], now_ns, is_full);
    if (!answer) return pass(std::move(answer));
    out[i] = *answer;
    if (*answer != Adoption::kBeyondLimits) continue;
    // A restore names what is missing by the gaps, and the rights of other versions follow the moves among them.
    if (auto gap = offers[i]; gap.record.drop_content()) answer = adopt_one(std::move(gap), now_ns, is_full);
    if (!answer) return pass(std::move(answer));
  }
  std::erase_if(twins_, [](const auto& one) { return one.second.stamps.size() < kTwinPage; });
  return out;
}

Result<void> History::adopt_bound(std::int64_t since_ns) {
  auto& known_ns = table_.sums().known_since_ns;
  since_ns = std::max(since_ns, table_.dropped_until_ns());
  if (since_ns <= 0 || since_ns >= known_ns) return {};
  known_ns = since_ns;
  Batch batch;
  return table_.commit(batch);
}

}  // namespace kinfs::daemon
