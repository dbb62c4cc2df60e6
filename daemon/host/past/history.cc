#include "daemon/host/past/history.h"

#include <algorithm>

#include "fs/format/keys.h"
#include "fs/format/links.h"
#include "fs/past/fields.h"

namespace kinfs::daemon {
namespace {

constexpr std::int64_t kBurstVersions = 100;  // of one row; after these, one version a second is kept
constexpr std::size_t kMostPaces = 20'000;
constexpr std::int64_t kRunPauseNs = 100 * fs::kMillisecondNs;
constexpr std::size_t kOrderPage = 256;
constexpr int kOrderPagesAtOnce = 16;

bool has_history(const RowKey& key) {
  const auto name = fs::name_of(key.sort_key);
  return name.empty() ? key.sort_key.empty() : name.front() != '/' || name == fs::kBodyName;
}

/// Completes an entry that has markers. Returns whether the history keeps it.
bool read_fate(PastArrival& arrival) {
  if (arrival.markers.empty()) return true;
  auto& record = arrival.record;
  Row before;
  before.versions.push_back(std::move(record.version));
  auto all = departures(record.name, before, {.versions = std::move(arrival.markers)}, record.went_ns);
  if (all.empty()) return false;
  auto& one = all.front();
  one.record.stamp = record.stamp;
  one.record.stat = record.stat;
  record = std::move(one.record);
  arrival.may_be_thinned = one.may_be_thinned;
  arrival.moved_to = one.moved_to.value_or(fs::NamePlace{});
  return true;
}

}  // namespace

History::History(Store& store) : store_(store), table_(store) {
  measure_room(0);
  for (Bytes from;;) {
    const auto page = store.scan(kVolumeHome, fs::kForgottenPartition, from, {}).value_or(RowPage{});
    for (const auto& [key, row] : page.rows) learn_order(key);
    if (page.complete) break;
    from = page.rows.back().first + '\0';
  }
}

Result<void> History::apply(Batch& batch, std::int64_t wall_ns, const Changes& changes) {
  const auto refs = batch.put_refs.size(), orphans = new_orphans_.size();
  std::map<RowKey, const Row*> states;  // a batch may have several of one row
  for (const auto& [key, row] : batch.rows) {
    if (key.volume != kVolumeHome) continue;
    if (key.partition_key == fs::kForgottenPartition) learn_order(key.sort_key);
    const auto directory = fs::directory_of(key.partition_key);
    const auto lost_name = fs::orphaned_name(key);
    if (!lost_name && (!directory || !has_history(key))) continue;
    const auto* earlier = batch.rows.size() > 1 ? std::exchange(states[key], &row) : nullptr;
    const auto stored = earlier != nullptr ? Row{} : store_.get(key).value_or(Row{});
    const auto& before = earlier != nullptr ? *earlier : stored;
    if (lost_name) {
      take_orphans(*lost_name, before, row, wall_ns, &batch);
      continue;
    }
    if (changes) changes(key, before, row);
    if (table_.sums().limits.days == 0 || room_ == 0) continue;
    if (before.is_live()) take_row({*directory, std::string(fs::name_of(key.sort_key))}, before, row, wall_ns, &batch);
  }
  auto done = store_.apply(batch);
  if (batch.put_past.empty()) return done;
  batch.put_past.clear();
  batch.put_refs.resize(refs);
  if (new_orphans_.size() != orphans) return done;  // the row has the only copy, and the mender tries again
  return done || done.error().code != Errc::kNoSpace ? done : store_.apply(batch);
}

std::int64_t History::time_at(std::int64_t wall_ns) {
  if (is_empty()) calendar_.reset(wall_ns);
  return calendar_.advance(wall_ns, std::min(fs::kDayNs, table_.sums().limits.days * fs::kDayNs / 4));
}

void History::take_row(const fs::NamePlace& place, const Row& before, const Row& after, std::int64_t wall_ns,
                       Batch* batch) {
  const auto& [directory, name] = place;
  const auto now_ns = time_at(wall_ns);
  // The rights of other users rest on each version of a directory's attributes.
  if (!name.empty() && is_quick_save(before, after) && pace_of(place).is_spent(now_ns)) return;
  if (is_plain_removal(name, before, after) && !has_orders(place)) {
    PastArrival arrival{directory, {name, before.versions.front(), fs::Fate::kRemoved, wall_ns}};
    arrival.markers = after.versions;
    return append(std::move(arrival), now_ns, batch);
  }
  for (auto& one : departures(name, before, after, wall_ns)) take_in(directory, std::move(one), now_ns, batch);
}

/// Saves put busy_until_ns at most a second beyond the burst. If it lies further ahead, the clock was set back.
bool History::Pace::is_spent(std::int64_t now_ns) const {
  const auto beyond_ns = busy_until_ns - now_ns - kBurstVersions * fs::kSecondNs;
  return beyond_ns > 0 && beyond_ns <= fs::kSecondNs;
}

History::Pace& History::pace_of(const fs::NamePlace& place) {
  if (paces_.size() >= kMostPaces) paces_.clear();
  return paces_[std::hash<ByteView>()(bytes_view(place.first)) ^ std::hash<std::string>()(place.second)];
}

void History::take_in(const fs::DirectoryId& directory, Departure one, std::int64_t now_ns, Batch* batch) {
  auto& record = one.record;
  if (is_forgotten(directory, record)) return;
  if (one.tree_bytes > block_room()) return;  // once its file is removed, it would push out all others
  std::uint64_t block_bytes = 0;
  const auto& tree = record.version.tree;
  if (one.may_be_thinned) {
    auto& pace = pace_of({directory, record.name});
    const bool is_brief = record.went_ns - fs::came_ns(record.version) < fs::kSecondNs;
    if (is_brief && pace.is_spent(now_ns)) {
      if (!pace.skipped) pace.skipped = tree;
      return;
    }
    if (is_brief) pace.busy_until_ns = std::max(pace.busy_until_ns, now_ns) + fs::kSecondNs;
    if (const auto skipped = std::exchange(pace.skipped, std::nullopt))
      block_bytes = bytes_only_in(store_, *skipped, tree, one.tree_bytes);
  }
  if (tree) block_bytes += bytes_only_in(store_, *tree, one.next_tree, one.tree_bytes - block_bytes);
  append({directory, std::move(record), block_bytes, one.may_be_thinned, one.moved_to.value_or(fs::NamePlace{})},
         now_ns, batch);
}

void History::append(PastArrival arrival, std::int64_t now_ns, Batch* batch) {
  // The time of the directory is read once for a run of saves, and once for a run of removals.
  auto& run = pace_of({arrival.directory, arrival.record.fate == fs::Fate::kReplaced ? "" : "/"});
  if (std::exchange(run.busy_until_ns, now_ns + kRunPauseNs) < now_ns) {
    arrival.record.stat = store_.stat(kVolumeHome, fs::partition_key(arrival.directory)).value_or(PartitionStat{});
  }
  appended_ns_ = now_ns;
  table_.append(std::move(arrival), now_ns, batch);
}

Result<void> History::index_some() { return table_.index_some(read_fate); }

Result<void> History::index() {
  while (table_.backlog().entries != 0) {
    if (auto done = index_some(); !done) return done;
  }
  return {};
}

Result<std::vector<fs::PastVersion>> History::versions(fs::NamePlace place, std::uint64_t stamp, std::size_t most) {
  if (auto done = index(); !done) return pass(std::move(done));
  for (;;) {
    auto page = table_.versions(place, stamp, most);
    if (!page || page->empty() || !to_obey_.contains(place.first)) return page;
    place.second = page->back().name;
    stamp = page->back().stamp + 1;
    std::erase_if(*page, [&](const fs::PastVersion& record) { return is_forgotten(place.first, record); });
    if (!page->empty()) return page;
  }
}

void History::learn_order(ByteView key) {
  const auto order = fs::unpack<fs::Forgetting>(key);
  if (order && orders_[order->place].emplace(key, *order).second)
    to_obey_[order->place.first] = {{order->place.first, ""}};
}

bool History::is_forgotten(const fs::DirectoryId& directory, const fs::PastVersion& record) const {
  if (orders_.empty() || !has_orders({directory, record.name})) return false;
  const auto own = fs::RunPart::of(record.name, fs::facts_of(record.version).self);
  const auto covers = [&](const std::string& name) {
    const auto found = orders_.find({directory, name});
    return found != orders_.end() &&
           std::ranges::any_of(found->second, [&](const auto& one) { return one.second.covers(record, own); });
  };
  return covers(record.name) || covers("");
}

Result<void> History::obey_orders() {
  auto out = to_obey_.empty() ? Result<void>() : index();
  if (!out) return out;
  int pages = 0;
  for (auto it = to_obey_.begin(); it != to_obey_.end() && pages < kOrderPagesAtOnce;) {
    auto is_done = obey_page(&it->second);
    if (is_done) {
      ++pages;
      if (*is_done) it = to_obey_.erase(it);
    } else {
      out = pass(std::move(is_done));
      ++it;
    }
  }
  return out;
}

/// Also drops the damaged records, which are of no use and may hold the secret.
Result<bool> History::obey_page(PastAge* next) {
  const auto forget = [this](const PastAge& one, const std::optional<BlockTree>& tree) {
    const auto age = table_.age_from(one.stamp);
    return drop(age && age->stamp == one.stamp ? *age : one, tree, {});
  };
  std::vector<PastAge> damaged;
  auto page = table_.versions(next->place, next->stamp, kOrderPage, &damaged);
  if (!page) return pass(std::move(page));
  for (const auto& one : damaged) {
    if (auto done = forget(one, std::nullopt); !done) return pass(std::move(done));
  }
  for (const auto& record : *page) {
    *next = {{next->place.first, record.name}, record.stamp};
    if (!is_forgotten(next->place.first, record)) continue;
    if (auto done = forget(*next, record.version.tree); !done) return pass(std::move(done));
  }
  ++next->stamp;
  return page->empty();
}

Result<void> History::set_limits(fs::HistoryLimits limits) {
  auto& now = table_.sums().limits;
  if (limits.days == fs::HistoryLimits::kUnchanged) limits.days = now.days;
  if (limits.room_mib == fs::HistoryLimits::kUnchanged) limits.room_mib = now.room_mib;
  if (limits.days < 0 || limits.days > fs::kMostHistoryDays || limits.room_mib < fs::HistoryLimits::kTenthOfDisk ||
      limits.room_mib > fs::kMostHistoryMib) {
    return fail(Errc::kInvalid, "the limits of the history are out of range; see kinfs history --help");
  }
  now = limits;
  Batch batch;
  return table_.commit(batch);
}

fs::HistoryState History::state(std::uint64_t since) const {
  const auto& sums = table_.sums();
  since -= std::min(since, static_cast<std::uint64_t>(calendar_.lag_ns()));
  return {
      sums.limits,
      full_room_,
      room_,
      block_room(),
      sums.bytes(),
      sums.versions,
      table_.age_from(oldest_).value_or(PastAge{}).went_ns,
      since == 0 || sums.bytes() < block_room() / 8 ? sums.bytes() : table_.bytes_from(since).value_or(sums.bytes())};
}

}  // namespace kinfs::daemon
