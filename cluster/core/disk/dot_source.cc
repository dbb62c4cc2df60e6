#include "cluster/core/disk/dot_source.h"

#include <algorithm>
#include <utility>

#include "cluster/core/planted_bug.h"

namespace kinfs::cluster {

namespace {
// How far the clock is reserved beyond what was used, when it is ahead of the wall clock already: it then counts
// events, and a million of them fit. A start begins at the end of what was reserved, so one that comes soon after the
// other moves the clock by this much, and not by kClockAheadMs.
constexpr std::uint64_t kClockRoom = 16ull << 16;
constexpr std::uint64_t kClockStep = 1000ull << 16;

std::uint64_t saturated(std::uint64_t counter) { return std::min(counter, Dot::kFirstUndated); }
}  // namespace

NodeMeta DotSource::start(const std::optional<NodeMeta>& stored, const NodeConfig& config, Time now, bool has_blocks) {
  const auto wall_ms = now.wall_ms;
  if (stored) meta_ = *stored;
  if (meta_.counter_reserved >= Dot::kFirstUndated) {  // only by mistake: no host gets even half as far
    meta_.counter_reserved = meta_.counter_erased = Dot::kFirstUndated / 2;
    meta_.run.clear();
  }
  age_before_ = meta_.age_ms = std::max<std::uint64_t>(1, meta_.age_ms);
  started_ms_ = now.real_ms();
  meta_.node = config.self;
  meta_.cluster_id = config.cluster_id;
  meta_.boot += 1;
  nothing_lost_ = stored && meta_.run == config.last_run && !config.last_run.empty();
  // The disk may be new, or an older copy. Only a comparison with the other members tells.
  if (!nothing_lost_ && !has_blocks && config.compare_interval_ms != 0 && meta_.incomplete.empty())
    meta_.incomplete = kBlocksAlone;
  // No further where nothing was lost: a later dot vouches for all before it, and what a copy of this disk has made
  // meanwhile, elsewhere and by the clock, must not be among them.
  const bool trusts_disk = nothing_lost_ || config.bug == PlantedBug::kTrustOldDisk;
  next_ = std::max(trusts_disk ? 1 : least_at(wall_ms), saturated(meta_.counter_reserved));
  next_ =
      std::max(next_, meta_.counter_erased);  // which may be on the disk before a reservation that follows observe()
  if (!trusts_disk && config.bug != PlantedBug::kCountByClock) leap();
  skipped_from_ = std::max<std::uint64_t>(1, meta_.counter_reserved);
  started_at_ = next_;
  vouches_for_erased_ = config.bug == PlantedBug::kVouchForErasedDots;
  vouches_for_all_ = config.bug == PlantedBug::kVouchForLostDots;
  // Also where nothing was lost: others may have taken an exclusive put that was not saved here yet.
  meta_.counter_floor = vouches_for_all_ ? 0 : next_;
  meta_.run = config.run;
  meta_.counter_reserved = saturated(next_ + kBlock);
  meta_.hlc_reserved = std::max(Hlc{meta_.hlc_reserved.value + kClockRoom}, Hlc::from_ms(wall_ms + kClockAheadMs));
  durable_ = 0;
  return meta_;
}

void DotSource::leap() { next_ = saturated(next_ + random_() % kLongestLeap); }

void DotSource::runs(Time now) {
  const auto ran_ms = std::max<std::int64_t>(0, now.real_ms() - started_ms_);
  meta_.age_ms = std::max(meta_.age_ms, age_before_ + static_cast<std::uint64_t>(ran_ms));
}

NodeMeta DotSource::erases(Shard shard) {
  erased_[partition_of(shard)] = meta_.counter_erased = next_;
  return meta_;
}

Hlc DotSource::floor(Shard shard) const {
  const auto& floors = meta_.floors;
  if (floors.empty()) return {};
  const auto of_keys = floors[partition_of(shard)], of_files = floors[file_shard(partition_of(shard)) % floors.size()];
  if (shard < kPartitions) return std::min(of_keys, of_files);
  return is_file_shard(shard) ? of_files : of_keys;
}

NodeMeta DotSource::with_floor(Only<Reaper, Surrender>, Shard shard, Hlc floor) {
  auto& floors = meta_.floors;
  if (floors.size() <= kPartitions && floor == this->floor(shard)) return meta_;
  if (floors.empty()) floors.resize(kPartitions);
  if (shard >= kPartitions && floors.size() == kPartitions) {
    floors.resize(2 * floors.size());
    std::copy_n(floors.begin(), kPartitions, floors.begin() + kPartitions);
  }
  if (!is_file_shard(shard)) floors[partition_of(shard)] = floor;
  if (!is_key_shard(shard)) floors[file_shard(partition_of(shard)) % floors.size()] = floor;
  return meta_;
}

void DotSource::lacks_all() {
  if (std::exchange(lacked_all_, true)) return;
  moved_ = true;
  for (std::uint16_t p = 0; p < kPartitions; ++p) name_partition(meta_.incomplete, p);
}

std::uint64_t DotSource::vouches_from(Shard shard, std::uint64_t last) const {
  auto floor = meta_.counter_floor;
  if (!vouches_for_erased_) {
    const auto erased = erased_.find(partition_of(shard));
    if (erased != erased_.end()) floor = std::max(floor, erased->second);
  }
  return floor == 0 ? last : std::max(last, floor - 1);
}

std::optional<Dot> DotSource::next() {
  if (next_ >= durable_ || is_lent_) return std::nullopt;
  return Dot{meta_.node, next_++};
}

std::optional<QueueTerms> DotSource::lend(bool is_undated) {
  if (next_ >= durable_) return std::nullopt;
  is_lent_ = true;
  const auto mark = is_undated ? Dot::kFirstUndated : 0;
  const auto floor = std::max({meta_.counter_floor, meta_.counter_erased, std::uint64_t{1}});
  return QueueTerms{.first = {meta_.node, mark + next_}, .end = mark + durable_, .vouches_from = mark + floor - 1};
}

bool DotSource::use_lent(const Dot& dot) {
  const auto counter = dot.counter % Dot::kFirstUndated;
  if (!is_lent_ || dot.node != meta_.node || counter < meta_.counter_floor || counter >= durable_) return false;
  next_ = std::max(next_, counter + 1);
  return true;
}

/// The range takes in the whole reservation, so that it seldom changes. No later start uses the rest of that.
std::optional<NodeMeta> DotSource::note_undated() {
  const auto first = std::max<std::uint64_t>(1, meta_.counter_floor);
  const DotDates::Range range{{meta_.node, Dot::kFirstUndated + first - 1, Dot::kFirstUndated + durable_ - 1}};
  if (dates().find(range.dots) != nullptr || dates().ranges().size() >= DotDates::kMostRanges) return std::nullopt;
  add_dates(this, {&range, 1});
  return meta_;
}

std::optional<NodeMeta> DotSource::extend(Hlc clock, std::int64_t wall_ms, bool is_saving) {
  const bool counters_low = next_ + kBlock / 2 > meta_.counter_reserved && meta_.counter_reserved < Dot::kFirstUndated;
  const bool clock_low = clock.value + kClockRoom / 2 > meta_.hlc_reserved.value ||
                         Hlc::from_ms(wall_ms + kClockAheadMs / 2) > meta_.hlc_reserved;
  if (!counters_low && !(clock_low && is_saving) && !moved_) return std::nullopt;
  moved_ = false;
  if (counters_low) meta_.counter_reserved = saturated(std::max(meta_.counter_reserved, next_) + kBlock);
  if (clock_low) {
    meta_.hlc_reserved = std::max(Hlc{clock.value + kClockStep}, Hlc::from_ms(wall_ms + kClockAheadMs));
  }
  return meta_;
}

bool DotSource::observe(std::uint64_t counter) {
  if (counter < next_) return false;
  next_ = counter + 1;
  leap();  // other rows may have the counters that follow
  durable_ = 0;
  moved_ = true;
  if (!vouches_for_all_) meta_.counter_floor = next_;
  return true;
}

}  // namespace kinfs::cluster
