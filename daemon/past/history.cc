#include "daemon/past/history.h"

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

bool has_history(const RowKey& key) {
  const auto name = fs::name_of(key.sort_key);
  return name.empty() ? key.sort_key.empty() : name.front() != '/' || name == fs::kBodyName;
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

Result<void> History::apply(Batch& batch, std::int64_t now_ns, const Changes& changes) {
  const auto refs = batch.put_refs.size();
  std::map<RowKey, const Row*> states;  // a batch may have several of one row
  for (const auto& [key, row] : batch.rows) {
    if (key.volume != kVolumeHome) continue;
    if (key.partition_key == fs::kForgottenPartition) learn_order(key.sort_key);
    const auto directory = fs::directory_of(key.partition_key);
    if (!directory || !has_history(key)) continue;
    const auto* earlier = batch.rows.size() > 1 ? std::exchange(states[key], &row) : nullptr;
    const auto stored = earlier != nullptr ? Row{} : store_.get(key).value_or(Row{});
    const auto& before = earlier != nullptr ? *earlier : stored;
    if (changes) changes(key, before, row);
    if (table_.sums().limits.days == 0 || room_ == 0) continue;
    for (auto& one : departures(std::string(fs::name_of(key.sort_key)), before, row, now_ns)) {
      take_in(*directory, std::move(one), now_ns, &batch);
    }
  }
  if (batch.put_past.empty()) return store_.apply(batch);
  auto done = table_.commit(batch);
  batch.put_past.clear();
  batch.put_refs.resize(refs);
  return done || done.error().code != Errc::kNoSpace ? done : store_.apply(batch);
}

History::Pace& History::pace_of(const fs::NamePlace& place) {
  if (paces_.size() >= kMostPaces) paces_.clear();
  return paces_[std::hash<ByteView>()(bytes_view(place.first)) ^ std::hash<std::string>()(place.second)];
}

void History::take_in(const fs::DirectoryId& directory, Departure one, std::int64_t now_ns, Batch* batch) {
  auto& record = one.record;
  if (is_forgotten(directory, record)) return;
  if (one.tree_bytes > block_room()) return;  // once its file is removed, it would push out all others
  PastAge age{.place = {directory, record.name}, .may_be_thinned = one.may_be_thinned};
  const auto& tree = record.version.tree;
  if (one.may_be_thinned) {
    auto& pace = pace_of(age.place);
    const bool is_brief = record.went_ns - fs::came_ns(record.version) < fs::kSecondNs;
    if (is_brief && pace.busy_until_ns > now_ns + kBurstVersions * fs::kSecondNs) {
      if (!pace.skipped) pace.skipped = tree;
      return;
    }
    if (is_brief) pace.busy_until_ns = std::max(pace.busy_until_ns, now_ns) + fs::kSecondNs;
    if (const auto skipped = std::exchange(pace.skipped, std::nullopt))
      age.block_bytes = bytes_only_in(store_, *skipped, tree, one.tree_bytes);
  }
  // The time of the directory is read once for a run of saves, and once for a run of removals.
  auto& run = pace_of({directory, record.fate == fs::Fate::kReplaced ? "" : "/"});
  if (std::exchange(run.busy_until_ns, now_ns + kRunPauseNs) < now_ns) {
    record.stat = store_.stat(kVolumeHome, fs::partition_key(directory)).value_or(PartitionStat{});
  }
  if (tree) age.block_bytes += bytes_only_in(store_, *tree, one.next_tree, one.tree_bytes - age.block_bytes);
  if (one.moved_to) {
    fs::PastVersion trace{
        one.moved_to->second, record.version, fs::Fate::kTrace, record.went_ns, 0, record.uid, {}, age.place};
    trace.version.value.clear();
    trace.version.tree.reset();
    table_.add({*one.moved_to}, std::move(trace), now_ns, batch);
  }
  table_.add(std::move(age), std::move(record), now_ns, batch);
}

void History::learn_order(ByteView key) {
  const auto order = fs::unpack<fs::Forgetting>(key);
  if (order && orders_[order->place].emplace(key, *order).second) to_obey_.insert(order->place.first);
}

bool History::is_forgotten(const fs::DirectoryId& directory, const fs::PastVersion& record) const {
  const auto covers = [&](const std::string& name) {
    const auto found = orders_.find({directory, name});
    return found != orders_.end() &&
           std::ranges::any_of(found->second, [&](const auto& one) { return one.second.covers(record); });
  };
  return !orders_.empty() && (covers(record.name) || covers(""));
}

Result<void> History::obey_orders() {
  for (; !to_obey_.empty(); to_obey_.erase(to_obey_.begin())) {
    for (PastAge next{{*to_obey_.begin(), ""}};; ++next.stamp) {
      auto page = table_.versions(next.place, next.stamp, kOrderPage);
      if (!page) return pass(std::move(page));
      if (page->empty()) break;
      for (const auto& record : *page) {
        next = {{next.place.first, record.name}, record.stamp};
        if (!is_forgotten(next.place.first, record)) continue;
        const auto age = table_.age_from(record.stamp);
        if (auto done = drop(age && age->stamp == record.stamp ? *age : next, record.version.tree, {}); !done)
          return done;
      }
    }
  }
  return {};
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
