#include "cluster/core/upkeep/partition_sums.h"

#include <algorithm>

#include "storage/disk/sum_trees.h"

namespace kinfs::cluster {
namespace {

constexpr std::int64_t kPagePauseMs = 100;  // between two pages: one or two percent of a processor
constexpr std::int64_t kFirstLookMs = 60'000;
constexpr std::size_t kPlacesAtOnce = 16;  // where they hold little

}  // namespace

/// Each start begins elsewhere in the interval: hosts that start together must not all read at the same time.
void PartitionSums::start() {
  const std::int64_t interval_ms = run_.config.scrub_interval_ms;
  const bool may_have_lost = run_.config.last_run.empty() && !has_resumed_;
  const auto some_ms = run_.random() % static_cast<std::uint64_t>(interval_ms + 1);
  next_pass_ms_ =
      run_.now.mono_ms + (may_have_lost ? std::min(kFirstLookMs, interval_ms) : static_cast<std::int64_t>(some_ms));
}

void PartitionSums::resume(const UpkeepState& state) {
  has_resumed_ = true;
  for (const auto& [shard, clock] : state.graves) {
    if (shard < kShards) known_[{ItemKind::kRow, shard}].clocks = RowClocks{.oldest = {}, .grave = {clock}};
  }
}

void PartitionSums::add_to(UpkeepState& state) {
  for (auto& [place, known] : known_) {
    const auto [kind, shard] = place;
    if (kind != ItemKind::kRow || !known.clocks || disk_.store.sum(kind, shard).items == 0) continue;
    take_saved(shard, known);
    state.graves.push_back({shard, known.clocks->grave.value});
  }
}

PartitionSum PartitionSums::of(ItemKind kind, std::uint16_t partition) const {
  const auto sum = disk_.store.sum(kind, partition);
  PartitionSum out{kind, partition, sum.items, sum.digest};
  if (run_.bug(PlantedBug::kStaleSums)) return first_.try_emplace({kind, partition}, out).first->second;
  return out;
}

/// Adds the clocks of new rows to the look under way too, which may be past these rows.
void PartitionSums::take_saved(std::uint16_t partition, Known& known) {
  const auto saved = disk_.changes.take_saved_clocks(partition);
  if (known.clocks) known.clocks->add(saved);
  if (known.look) known.look->clocks.add(saved);
}

const RowClocks* PartitionSums::clocks(std::uint16_t partition) {
  auto& known = known_[{ItemKind::kRow, partition}];
  take_saved(partition, known);
  return known.clocks ? &*known.clocks : nullptr;
}

bool PartitionSums::are_exact(std::uint16_t partition) const {
  const auto it = known_.find({ItemKind::kRow, partition});
  return it != known_.end() && it->second.clocks &&
         it->second.changes == disk_.changes.count(ItemKind::kRow, partition);
}

Result<bool> PartitionSums::look(ItemKind kind, std::uint16_t partition) {
  if (!effects_.is_carried_out()) return false;  // the store does not have all yet that ChangeLog::count() counts
  auto& known = known_[{kind, partition}];
  if (kind == ItemKind::kRow) take_saved(partition, known);
  auto& look = known.look;
  if (!look) {
    look.emplace();
    look->changes = disk_.changes.count(kind, partition);
  }
  auto page = disk_.store.items(kind, partition, look->after, kPageItems);
  if (!page) {
    look.reset();
    return pass(std::move(page));
  }
  for (const auto& item : page->items) {
    const auto id = leaf_id(kind, item.key);
    auto& leaf = look->leaves[is_key_shard(id.partition) ? 1 : 0][id.leaf];
    leaf.add(item.digest);
    ++leaf.items;
    look->clocks.add(item.oldest, item.grave);
  }
  if (!page->complete) {
    look->after = std::move(page->last);
    return false;
  }
  const Look done = *std::exchange(look, std::nullopt);
  known.clocks = done.clocks;
  known.changes = done.changes;
  if (done.changes != disk_.changes.count(kind, partition)) return true;
  const auto whole = partition_of(partition);
  if (kind == ItemKind::kBlock) compare({kind, whole}, done.leaves[0]);
  if (kind == ItemKind::kRow && !is_key_shard(partition)) compare({kind, file_shard(whole)}, done.leaves[0]);
  if (kind == ItemKind::kRow && !is_file_shard(partition)) compare({kind, key_shard(whole)}, done.leaves[1]);
  return true;
}

void PartitionSums::compare(const Place& place, const LeafSums& seen) {
  const auto kept = disk_.store.leaf_sums(place.first, place.second);
  if (seen == kept) return;
  Batch batch;
  for (std::size_t i = 0; i < kLeaves; ++i) {
    if (seen[i] == kept[i]) continue;
    batch.sum_corrections.emplace_back(LeafId{place.first, place.second, static_cast<std::uint8_t>(i)},
                                       seen[i] - kept[i]);
  }
  run_.count(&Counters::sums_corrected);
  effects_.save(run_.new_id(), std::move(batch));
}

void PartitionSums::tick() {
  const auto now_ms = run_.now.mono_ms;
  if (!doubted_.empty()) run_.rest.tick_by(next_ms_);
  if (now_ms < next_ms_) return;
  if (!doubted_.empty()) {
    const auto place = *doubted_.begin();
    if (look(place.first, place.second).value_or(true)) doubted_.erase(place);
    next_ms_ = now_ms + kPagePauseMs;
  } else if (run_.config.scrub_interval_ms != 0 && now_ms >= next_pass_ms_) {
    look_at_next();
    next_ms_ = now_ms + kPagePauseMs;
  }
}

/// Ignores errors: scrub deals with places that cannot be read.
void PartitionSums::look_at_next() {
  const Places all(ring_.placement);
  std::uint64_t items = 0;
  for (std::size_t places = 0; places < kPlacesAtOnce && items < kPageItems; ++places, ++next_) {
    if (next_ >= all.size()) {
      const std::int64_t interval_ms = run_.config.scrub_interval_ms;
      next_pass_ms_ = run_.now.mono_ms + interval_ms * 3 / 4 +
                      static_cast<std::int64_t>(run_.random() % static_cast<std::uint64_t>(interval_ms / 2 + 1));
      next_ = 0;
      return;
    }
    const auto [kind, partition] = all[next_];
    items += disk_.store.sum(kind, partition).items;
    if (!look(kind, partition).value_or(true)) return;
  }
}

}  // namespace kinfs::cluster
