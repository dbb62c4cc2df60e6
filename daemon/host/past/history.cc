#include "daemon/host/past/history.h"

#include <spdlog/spdlog.h>

#include <algorithm>

#include "cluster/core/backlog/withholding.h"
#include "fs/format/keys.h"
#include "fs/format/links.h"
#include "fs/merge/forks.h"
#include "fs/past/snapshots.h"

namespace kinfs::daemon {
namespace {

constexpr std::int64_t kBurstVersions = 100;  // of one row; after these, one version a second is kept
constexpr std::uint64_t kKeptRewrites = 2;    // of a whole file in one run of saves; only later versions are steps
constexpr std::uint64_t kLeastRewrittenPart = 16;  // a save of less is a step at once, as in a disk image
constexpr std::size_t kMostPaces = 20'000;
constexpr std::int64_t kRunPauseNs = 100 * fs::kMillisecondNs;
constexpr std::size_t kOrderPage = 256;
constexpr int kOrderPagesAtOnce = 16;

bool has_history(const RowKey& key) {
  const auto name = fs::name_of(key.sort_key);
  return name.empty() ? key.sort_key.empty() : name.front() != '/' || name == fs::kBodyName;
}

PastArrival arrival_of(const fs::DirectoryId& directory, Departure one, std::uint64_t block_bytes) {
  return {directory,
          std::move(one.record),
          block_bytes,
          one.may_be_thinned && !one.is_last_state,
          one.moved_to.value_or(fs::NamePlace{}),
          {},
          one.is_protected,
          std::move(one.changed_by),
          one.mtime_ns};
}

/// Completes an entry that has markers. Returns whether the history keeps it.
bool read_fate(PastArrival& arrival) {
  if (arrival.markers.empty()) return true;
  auto& record = arrival.record;
  Row before;
  before.versions.push_back(std::move(record.version));
  auto all =
      departures({arrival.directory, record.name}, before, {.versions = std::move(arrival.markers)}, record.went_ns);
  if (all.empty()) return false;
  auto& one = all.front();
  one.record.stamp = record.stamp;
  one.record.stat = record.stat;
  one.record.received_ns = record.received_ns;
  if (record.witness != fs::kWitnessNotNoted) one.record.witness = record.witness;
  arrival = arrival_of(arrival.directory, std::move(one), 0);
  return true;
}

}  // namespace

History::History(Store& store) : store_(store), table_(store) {
  if (const auto done = table_.record_loss(read_fate); !done)
    spdlog::warn("the history is not mended until the next start: {}", done.error().text);
  measure_room(0);
  for (Bytes from;;) {
    const auto page = store.scan(kVolumeHome, fs::kForgottenPartition, from, {}).value_or(RowPage{});
    for (const auto& [key, row] : page.rows) learn_order(key);
    if (page.complete) break;
    from = page.rows.back().first + '\0';
  }
  has_forgotten_ = false;  // PastSums::owes_purge tells of these orders
  // In old data they were obeyed without a purge of the blocks.
  if (!orders_.empty() && block_purges_.last_ns == 0) block_purges_.pause_ns = fs::kDayNs;
  if (!table_.sums().owes_purge) to_sweep_.clear();
}

void History::note_snapshot_row(const RowKey& key, const Row& row) {
  const auto found = fs::record_in_snapshot(key.sort_key, row);
  if (!found) return;
  const auto& [directory, record] = *found;
  const bool is_due = !record.is_gap() && is_forgotten(directory, record, key.partition_key);
  has_forgotten_ |= is_due || record.is_gap();
  if (!is_due) return;
  ++to_sweep_[directory].turn;
  to_sweep_[directory].pools.insert(key.partition_key);
}

Result<void> History::apply(Batch& batch, const std::vector<Row>& replaced, std::int64_t wall_ns,
                            const std::vector<NodeId>& witnesses) {
  const auto entries = batch.put_past.size(), refs = batch.put_refs.size(), orphans = new_orphans_.size();
  for (std::size_t i = 0; i < batch.rows.size(); ++i) {
    const auto& [key, row] = batch.rows[i];
    if (key.volume != kVolumeHome) continue;
    if (key.partition_key == fs::kForgottenPartition) learn_order(key.sort_key);
    if (key.partition_key.starts_with(fs::kSnapshotPrefix)) note_snapshot_row(key, row);
    const auto directory = fs::directory_of(key.partition_key);
    const auto lost_name = fs::orphaned_name(key);
    if (!lost_name && (!directory || !has_history(key))) continue;
    const auto& before = replaced[i];
    if (lost_name) {
      take_orphans(*lost_name, before, row, wall_ns, &batch);
      continue;
    }
    const fs::NamePlace place{*directory, fs::name_of(key.sort_key)};
    if (is_off()) {
      has_forgotten_ |=
          has_orders(place) && std::ranges::any_of(departures(place, before, row, wall_ns), [&](const Departure& one) {
            return is_forgotten(place.first, one.record);
          });
      continue;
    }
    if (before.is_live()) take_row(place, before, row, witnesses.empty() ? NodeId{} : witnesses[i], wall_ns, &batch);
    note_arrivals(place, before, row, wall_ns, &batch);
  }
  has_erased_blocks_ |= !batch.erase_blocks.empty();
  const auto erased_bytes = batch.erase_blocks.size() * BlockTree::kLeafBytes;
  pending_.erased(erased_bytes, trimmed_ns_);
  lone_.erased(erased_bytes);
  auto done = store_.apply(batch);
  if (batch.put_past.size() == entries) return done;
  batch.put_past.resize(entries);
  batch.put_refs.resize(refs);
  if (new_orphans_.size() != orphans) return done;  // the row has the only copy, and the mender tries again
  if (done || done.error().code != Errc::kNoSpace) return done;
  return store_.apply(batch).map([&] { table_.sums().known_since_ns = table_.sums().lost_until_ns = wall_ns; });
}

void History::note_arrivals(const fs::NamePlace& place, const Row& before, const Row& after, std::int64_t wall_ns,
                            Batch* batch) {
  for (const auto& version : after.versions) {
    if (version.tree && !before.has_event(version.event)) {
      if (const auto stamp = std::exchange(pace_of(place).unshared, 0)) succeeded_.emplace_back(stamp, *version.tree);
    }
    const bool is_early = fs::came_ns(version) > wall_ns + fs::kSecondNs;
    const bool is_restored = fs::is_restored(version);
    if ((!is_early && !is_restored) || before.has_event(version.event)) continue;
    if (is_restored) restored_.push_back(place), overwrites_.restored(place, batch);
    if (is_restored && version.tree) revived_.push_back(*version.tree);
    if (!is_early) continue;
    fs::PastVersion record{
        place.second, {version.dot, version.event, version.hlc, version.time_ns}, fs::Fate::kEarly, wall_ns};
    record.received_ns = wall_ns;
    table_.append({place.first, std::move(record)}, time_at(wall_ns), batch);
  }
}

std::int64_t History::time_at(std::int64_t wall_ns) {
  if (is_empty()) calendar_.reset(wall_ns);
  return calendar_.advance(wall_ns, std::min(fs::kDayNs, table_.sums().limits.days * fs::kDayNs / 4));
}

void History::take_row(const fs::NamePlace& place, const Row& before, const Row& after, NodeId witness,
                       std::int64_t wall_ns, Batch* batch) {
  const auto& [directory, name] = place;
  const auto now_ns = time_at(wall_ns);
  // The rights of other users rest on each version of a directory's attributes.
  if (!name.empty() && is_quick_save(before, after) && pace_of(place).is_spent(now_ns) &&
      fs::proof_of_fork(before, after) == nullptr)
    return;
  if (is_plain_removal(name, before, after) && !has_orders(place)) {
    PastArrival arrival{directory, {name, before.versions.front(), fs::Fate::kRemoved, wall_ns}};
    arrival.markers = after.versions;
    arrival.record.received_ns = wall_ns;
    if (witness != NodeId{}) arrival.record.witness = witness;
    append(std::move(arrival), now_ns, batch);
    return;
  }
  for (auto& one : departures(place, before, after, wall_ns)) {
    one.record.received_ns = wall_ns;
    if (witness != NodeId{}) one.record.witness = witness;
    take_in(directory, std::move(one), now_ns, batch);
  }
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
  if (is_forgotten(directory, record)) {
    has_forgotten_ |= record.drop_content();
  } else if (one.tree_bytes > block_room() && record.drop_content()) {  // it could not stay once its file is removed
    table_.sums().lost_until_ns = record.received_ns;
  }
  std::uint64_t block_bytes = 0;
  const auto& tree = record.version.tree;
  // A comparison with another file reads too much for the path of a write, and that file may come later.
  const auto is_of_file = [&](const auto& other) { return tree && other && other->file_id == tree->file_id; };
  if (one.may_be_thinned) {
    auto& pace = pace_of({directory, record.name});
    const bool is_brief = std::abs(record.went_ns - fs::came_ns(record.version)) < fs::kSecondNs;
    if (is_brief && pace.is_spent(now_ns)) {
      if (!pace.skipped) pace.skipped = tree;
      return;
    }
    if (is_brief) pace.busy_until_ns = std::max(pace.busy_until_ns, now_ns) + fs::kSecondNs;
    if (const auto skipped = std::exchange(pace.skipped, std::nullopt); skipped && tree)
      block_bytes = is_of_file(skipped) ? bytes_only_in(store_, *skipped, tree, one.tree_bytes) : one.tree_bytes;
  }
  const bool goes_on = is_of_file(one.next_tree);
  const bool may_shrink = tree && !goes_on && block_bytes == 0;
  const auto left = one.tree_bytes - block_bytes;
  if (tree) block_bytes += goes_on ? bytes_only_in(store_, *tree, one.next_tree, left) : left;
  const bool begins_run = !one.may_be_thinned || one.is_last_state;
  if (one.may_be_thinned) {
    // A program that overwrites each file once or twice makes no steps, however new the files are.
    auto& run_bytes = pace_of({directory, record.name}).run_bytes;
    if (one.is_last_state) run_bytes = 0;
    const auto bytes = tree ? block_bytes : record.size;
    one.is_last_state |= run_bytes < kKeptRewrites * record.size && bytes >= record.size / kLeastRewrittenPart;
    run_bytes += bytes;
  }
  const auto waits_in = [&](NodeId list) {
    return store_.has_hint(list, RowKey{kVolumeHome, fs::partition_key(directory), fs::sort_key(record.name)});
  };
  const bool is_sent = tree && owners_.roams() && !waits_in(kJournal) && !waits_in(cluster::kWithheld);
  // A file that is renamed over this one counts as its removal, unless it was made just now.
  const bool is_overwritten =
      tree && !one.changed_by.empty() &&
      (record.fate == fs::Fate::kReplaced || (record.fate == fs::Fate::kRemoved && one.next_tree));
  const bool is_state = begins_run || one.is_last_state;
  const fs::NamePlace place{directory, record.name};
  const auto tree_bytes = one.tree_bytes;
  auto arrival = arrival_of(directory, std::move(one), block_bytes);
  arrival.may_be_thinned |= takes_all_for_steps_;
  arrival.is_sent = is_sent;
  const auto stamp = append(std::move(arrival), now_ns, batch);
  if (may_shrink) pace_of(place).unshared = stamp;
  if (tree_bytes == 0) return;
  auto& original = pace_of(place).original;
  if (begins_run) original = {};
  if (!is_overwritten) return;
  if (is_state && original.stamp == 0) original = {stamp, tree_bytes};
  original.rewritten_bytes += block_bytes;
  if (original.stamp != 0 && original.rewritten_bytes >= original.bytes / kLeastRewrittenPart)
    overwrites_.add(place, std::exchange(original.stamp, 0), original.bytes, now_ns, batch);
}

std::uint64_t History::append(PastArrival arrival, std::int64_t now_ns, Batch* batch) {
  // The time of the directory is read once for a run of saves, and once for a run of removals.
  auto& run = pace_of({arrival.directory, arrival.record.fate == fs::Fate::kReplaced ? "" : "/"});
  if (std::exchange(run.busy_until_ns, now_ns + kRunPauseNs) < now_ns) {
    arrival.record.stat = store_.stat(kVolumeHome, fs::partition_key(arrival.directory)).value_or(PartitionStat{});
  }
  appended_ns_ = now_ns;
  return table_.append(std::move(arrival), now_ns, batch);
}

Result<void> History::index_some() {
  const auto before = table_.sums().record_bytes;
  auto done = table_.index_some([this](PastArrival& arrival) {
    if (!read_fate(arrival)) return false;
    mass_changes_.add(arrival);
    return true;
  });
  indexed_bytes_ += table_.sums().record_bytes - before;
  return done;
}

void History::update_mass_changes(const MassChanges::WayTo& way_to, std::int64_t wall_ns,
                                  std::optional<std::uint32_t> dismissed_by) {
  if (!restored_.empty()) (void)index();  // the change itself may still be in the backlog
  const bool has_grown = mass_changes_.update(way_to, wall_ns);
  for (const auto& place : std::exchange(restored_, {})) mass_changes_.restored(place);
  if (dismissed_by) mass_changes_.dismiss(*dismissed_by);
  if (mass_changes_.update(way_to, wall_ns) || has_grown)
    (void)table_.save(mass_changes_.all());  // they stay in memory
}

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
    if (!page || page->empty()) return page;
    place.second = page->back().name;
    stamp = page->back().stamp + 1;
    const auto is_hidden = [&](const auto& record) {
      return to_obey_.contains(place.first) && is_forgotten(place.first, record);
    };
    for (auto& record : *page) {
      if (is_hidden(record)) record.drop_content();
    }
    std::erase_if(*page, is_hidden);
    if (!page->empty()) return page;
  }
}

void History::learn_order(ByteView key) {
  const auto order = fs::unpack<fs::Forgetting>(key);
  if (!order || !orders_[order->place].emplace(key, *order).second) return;
  to_obey_[order->place.first] = {{order->place.first, ""}};
  ++to_sweep_[order->place.first].turn;
  has_forgotten_ = true;
}

/// A purge rewrites all rows, so it takes at most a tenth of the time.
void History::purge() {
  constexpr std::int64_t kLeastRestNs = 20 * fs::kSecondNs, kRetryNs = 600 * fs::kSecondNs;
  constexpr std::int64_t kLongestPauseNs = 365 * fs::kDayNs;
  const auto since_ns = std::abs(trimmed_ns_ - purged_ns_);
  const bool follows_up = has_erased_blocks_ && block_purges_.pause_ns != 0 &&
                          std::abs(trimmed_ns_ - block_purges_.last_ns) >= block_purges_.pause_ns;
  bool owes = table_.sums().owes_purge || has_forgotten_;
  if (const auto outcome = purge_ ? purge_() : std::nullopt) {
    if (!*outcome) spdlog::warn("forgotten versions stay in the database's files for now: {}", outcome->error().text);
    owes = has_forgotten_ || (owes && !*outcome);
    has_erased_blocks_ |= !*outcome;
    if (*outcome) (void)table_.save(block_purges_);  // else the next start repeats it
    purge_ = nullptr;
    purged_ns_ = trimmed_ns_;
    if (*outcome) obstacles_.clear();
    purge_rest_ns_ = *outcome || !obstacles_.empty() ? std::clamp(9 * since_ns, kLeastRestNs, fs::kDayNs) : kRetryNs;
  } else if ((owes || follows_up) && !purge_ && to_obey_.empty() && to_sweep_.empty() && since_ns >= purge_rest_ns_) {
    purged_ns_ = trimmed_ns_;
    const auto before = std::exchange(obstacles_, store_.purge_obstacles());
    if (!has_forgotten_ && !before.empty() && before == obstacles_) return;  // it would clear no more than the last one
    has_forgotten_ = has_erased_blocks_ = false;
    block_purges_ = {trimmed_ns_, owes ? kLeastRestNs : 2 * block_purges_.pause_ns};
    if (block_purges_.pause_ns > kLongestPauseNs) block_purges_.pause_ns = 0;
    purge_ = store_.purge(owes ? Store::PurgeOf::kAll : Store::PurgeOf::kBlocks);
  }
  if (Batch batch; std::exchange(table_.sums().owes_purge, owes) != owes) (void)table_.commit(batch);
}

bool History::is_forgotten(const fs::DirectoryId& directory, const fs::PastVersion& record, ByteView pool) const {
  if (orders_.empty() || !has_orders({directory, record.name})) return false;
  // Records without content stay, so that a restore knows what is missing.
  const auto& value = record.version.value;
  if (value.empty() || fs::is_pointer(record.version) || (record.size == 0 && fs::may_be_directory(value)))
    return false;
  const auto own = fs::RunPart::of(record.name, fs::facts_of(record.version).self);
  const auto covers = [&](const std::string& name) {
    const auto found = orders_.find({directory, name});
    return found != orders_.end() && std::ranges::any_of(found->second, [&](const auto& one) {
             return one.second.covers(record, own) && (pool.empty() || one.second.has_missed(pool, record.stamp));
           });
  };
  return covers(record.name) || covers("");
}

bool History::has_missed(const fs::DirectoryId& directory, ByteView pool, std::uint64_t serial) const {
  const auto found = orders_.find({directory, ""});
  return found != orders_.end() &&
         std::ranges::any_of(found->second, [&](const auto& one) { return one.second.has_missed(pool, serial); });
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
  std::vector<PastAge> damaged;
  auto page = table_.versions(next->place, next->stamp, kOrderPage, &damaged);
  if (!page) return pass(std::move(page));
  for (const auto& one : damaged) {
    if (auto done = drop(table_.age_of(one.stamp).value_or(one), std::nullopt, {}); !done) return pass(std::move(done));
  }
  for (const auto& record : *page) {
    *next = {{next->place.first, record.name}, record.stamp};
    if (!is_forgotten(next->place.first, record)) continue;
    has_forgotten_ = has_obeyed_ = true;
    if (auto done = drop_content(table_.age_of(next->stamp).value_or(*next), record); !done)
      return pass(std::move(done));
  }
  ++next->stamp;
  return page->empty();
}

Result<void> History::set_limits(fs::HistoryLimits limits) {
  auto& now = table_.sums().limits;
  if (limits.days == fs::HistoryLimits::kUnchanged) limits.days = now.days;
  if (limits.room_mib == fs::HistoryLimits::kUnchanged) limits.room_mib = now.room_mib;
  if (limits.days < 0 || limits.days > fs::kMostHistoryDays || limits.room_mib < fs::HistoryLimits::kNoLimit ||
      limits.room_mib > fs::kMostHistoryMib) {
    return fail(Errc::kInvalid, "the limits of the history are out of range; see kinfs history --help");
  }
  now = limits;
  ++limit_changes_;
  Batch batch;
  return table_.commit(batch);
}

fs::HistoryState History::state() const {
  const auto& sums = table_.sums();
  const auto sure = sure_room();
  return {.limits = sums.limits,
          .room_bytes = full_room_,
          .limit_bytes = std::min(room_, full_room_),
          .block_limit_bytes = sure.bytes,
          .bytes = sums.bytes(),
          .versions = sums.versions,
          .oldest_ns = table_.age_from(oldest_).value_or(PastAge{}).went_ns,
          .complete_ns = is_off() ? 0 : std::max(sums.known_since_ns, sums.lost_until_ns),
          .is_shortened = !is_off() && sums.lost_until_ns != 0 &&
                          sums.lost_until_ns > trimmed_ns_ + calendar_.lag_ns() - sums.limits.days * fs::kDayNs,
          .undoable_bytes = std::max(full_room_, sure.full_bytes) / 8 * 7,
          .undoable_block_bytes = sure.full_bytes / 8 * 7};
}

/// A history that is nearly empty has room for all in the eighth that state() leaves over, so it is not read.
std::uint64_t History::recent_bytes() const {
  if (table_.sums().bytes() < sure_room().full_bytes / 8) return 0;
  std::uint64_t out = 0;
  for (auto from = static_cast<std::uint64_t>(std::max<std::int64_t>(trimmed_ns_ - fs::kDayNs, 0));;) {
    const auto page = table_.ages_from(from);
    if (!page || page->empty()) return page ? out : table_.sums().bytes();
    for (const auto& age : *page) out += age.is_protected ? age.bytes() : 0;
    from = page->back().stamp + 1;
  }
}

}  // namespace kinfs::daemon
