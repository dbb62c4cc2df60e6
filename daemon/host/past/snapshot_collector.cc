#include "daemon/host/past/snapshot_collector.h"

#include <spdlog/spdlog.h>

#include <algorithm>

#include "fs/format/keys.h"
#include "fs/format/links.h"
#include "fs/format/tops.h"

namespace kinfs::daemon {
namespace {

constexpr ByteView kCollectNote = "!pool";  // followed by its partition key
constexpr std::size_t kCollectWeightPerTick = 2 << 20;
constexpr std::int64_t kCollectLookMs = 1000, kCollectRetryMs = 60'000;

bool is_removed_head(const RowKey& key, const Row& row) {
  return key.volume == kVolumeHome && key.partition_key == fs::kSnapshotsPartition &&
         std::ranges::any_of(row.versions, &Version::tombstone);
}

/// Returns all that may connect a record with other records of its file.
std::vector<Digest128> traits_of_record(const fs::PastVersion& record) {
  const auto entry = fs::decode_entry(record.is_gap() ? record.stub : record.version.value).value_or(fs::Entry{});
  std::vector<Digest128> out;
  for (const auto& event : fs::facts_of(record.version).identity) out.push_back(fs::file_id(event));
  if (entry.file_id != fs::FileId{}) out.push_back(entry.file_id);
  if (entry.body) out.push_back(*entry.body);
  return out;
}

}  // namespace

struct SnapshotCollector::Marks {
  std::set<Bytes> nodes;
  std::unordered_set<std::size_t> records;  // hashes of their keys
  /// Those of their files, and the ids of their directories; each with the clock of its oldest record.
  std::map<Digest128, Hlc> traits;
  bool has_snapshots = false;

  void add(const Digest128& trait, Hlc clock) {
    auto& oldest = traits.try_emplace(trait, clock).first->second;
    oldest = std::min(oldest, clock);
  }
};

SnapshotCollector::Hooks SnapshotCollector::hooks_for(cluster::Node& node) {
  const auto collects = [&node](const Bytes& pool) {
    if (pool == fs::pool_of_host(node.self())) return true;
    const auto is_its_host = [&pool](const Member& one) { return fs::pool_of_host(one.node) == pool; };
    return node.knows_members() && !node.roams(node.self()) && std::ranges::none_of(node.members(), is_its_host);
  };
  const auto has_caught_up = [&node](std::int64_t since_ms) {
    return node.knows_members() && node.has_all_names() && node.incomplete() == 0 && node.not_compared_with().empty() &&
           node.catch_up(since_ms).left.empty();
  };
  return {collects, has_caught_up};
}

SnapshotCollector::SnapshotCollector(Store& store, Instants& instants, Client& client, fs::Env& env, Hooks hooks)
    : store_(store), instants_(instants), env_(env), hooks_(std::move(hooks)), snapshots_(client, env) {
  for (const auto& [key, value] : store.past(kCollectNote, kCollectNote, {}).value_or(PastEntries()))
    note_due(key.substr(kCollectNote.size()));
}

void SnapshotCollector::note_due(const Bytes& pool) { due_[pool] = {.since_ms = env_.mono_ms()}; }

void SnapshotCollector::add_to(Batch& batch) {
  for (const auto& [key, row] : batch.rows) {
    if (is_removed_head(key, row)) batch.put_past.emplace_back(Bytes(kCollectNote) + fs::pool_of(key.sort_key), "");
  }
}

void SnapshotCollector::saved(const Batch& batch) {
  std::set<ByteView> grown;
  for (const auto& [key, row] : batch.rows) {
    if (is_removed_head(key, row)) note_due(fs::pool_of(key.sort_key));
    ByteView pool = key.partition_key;
    if (pool.starts_with(fs::kEndsPrefix)) pool.remove_prefix(fs::kEndsPrefix.size());
    if (key.volume == kVolumeHome && pool.starts_with(fs::kSnapshotPrefix) && row.is_live()) grown.insert(pool);
  }
  // Rows may arrive after the removal of their snapshot.
  for (const auto pool : grown) {
    const auto first = store_.scan(kVolumeHome, fs::kSnapshotsPartition, pool, {.rows = 1}).value_or(RowPage{}).rows;
    if (first.empty() || fs::pool_of(first.front().first) != pool || fs::snapshot_in(first.front().second)) continue;
    if (const auto left = fs::snapshots_in(store_, Bytes(pool)); left && left->empty()) note_due(Bytes(pool));
  }
}

void SnapshotCollector::go_on(bool may) {
  weight_ = 0;
  if (const auto pause = std::exchange(pause_, std::nullopt)) pause->set(may);
}

/// Lets the daemon's loop go on now and then.
Task<Result<RowPage>> SnapshotCollector::scan(Bytes partition, Bytes from, ScanLimit limit) {
  if (weight_ >= kCollectWeightPerTick) {
    const auto pause = pause_.emplace();
    if (const bool may = co_await pause; !may) co_return fail(Errc::kCancelled, "the daemon is stopping");
  }
  auto page = store_.scan(kVolumeHome, partition, from, limit);
  if (!page) co_return page;
  for (const auto& [key, row] : page->rows) weight_ += scan_weight(key, row);
  co_return page;
}

Task<Result<Unit>> SnapshotCollector::remove_rows(Bytes partition, Choice is_garbage) {
  const ScanLimit limit;
  for (Bytes from;;) {
    auto page = co_await scan(partition, from, limit);
    if (!page) co_return pass(std::move(page));
    if (instants_.quiet_spell() != quiet_spell_) co_return fail(Errc::kBusy, "an instant has begun");
    std::vector<fs::RowChange> changes;
    for (const auto& [key, row] : page->rows) {
      if (row.is_live() && is_garbage(key, row)) changes.push_back(snapshots_.change_of(key, row, Bytes()));
    }
    auto removing = instants_.before_next(snapshots_.put(partition, std::move(changes)));
    auto done = co_await removing;
    if (!done || page->complete || page->rows.empty()) co_return done;
    from = page->rows.back().first + '\0';
  }
}

/// A file that is moved over another one takes that one's identity, so one end may make further ones necessary.
Task<Result<Unit>> SnapshotCollector::collect_ends(Bytes pool, Marks* marks) {
  const Choice is_needed = [marks](const Bytes& key, const Row& row) {
    const auto found = fs::record_in_snapshot(key, row);
    if (!found || !marks->has_snapshots) return false;
    const auto& record = found->second;
    if (record.name.empty() && !marks->traits.contains(found->first)) return fs::is_top(found->first);
    // A name of a linked file may be older than all of its records.
    const auto follows = [&](const Digest128& trait) {
      const auto known = marks->traits.find(trait);
      return known != marks->traits.end() && (known->second <= record.version.hlc || fs::is_pointer(record.version));
    };
    const auto traits = record.name.empty() ? std::vector(1, found->first) : traits_of_record(record);
    if (std::ranges::none_of(traits, follows)) return false;
    for (const auto& trait : traits) marks->add(trait, record.version.hlc);
    return true;
  };
  const Choice only_marks = [&](const Bytes& key, const Row& row) { return is_needed(key, row), false; };
  for (std::size_t before = 0; std::exchange(before, marks->traits.size()) != marks->traits.size();) {
    auto done = co_await remove_rows(fs::ends_of(pool), only_marks);
    if (!done) co_return done;
  }
  const Choice is_garbage = std::not_fn(is_needed);
  co_return co_await remove_rows(fs::ends_of(pool), is_garbage);
}

Task<Result<Unit>> SnapshotCollector::collect(Bytes pool) {
  auto left = fs::snapshots_in(store_, pool);
  if (!left) co_return pass(std::move(left));
  Marks marks{.has_snapshots = !left->empty()};
  fs::SnapshotIndex index(std::bind_front(&SnapshotCollector::scan, this));
  for (const auto& one : *left) {
    if (one.key == pool) co_return Unit{};  // in old data, it has all rows
    if (!one.is_whole) continue;            // no instant is left, so it will never be finished
    auto members = co_await index.members(one.key, one.root, Bytes(), &marks.nodes);
    if (!members) co_return pass(std::move(members));
    for (const auto& member : *members) marks.records.insert(std::hash<Bytes>()(member.key));
  }
  const Choice is_garbage = [&marks](const Bytes& key, const Row& row) {
    if (!marks.records.contains(std::hash<Bytes>()(key))) return !marks.nodes.contains(key);
    const auto found = fs::record_in_snapshot(key, row);
    if (!found) return false;
    const auto& [directory, record] = *found;
    for (const auto& trait : record.name.empty() ? std::vector(1, directory) : traits_of_record(record))
      marks.add(trait, record.version.hlc);
    return false;
  };
  auto done = co_await remove_rows(pool, is_garbage);
  if (!done) co_return done;
  co_return co_await collect_ends(pool, &marks);
}

void SnapshotCollector::tick() {
  go_on(/*may=*/true);
  const auto quiet_spell = instants_.quiet_spell();
  if (is_working_ || !quiet_spell) return;
  const auto now_ms = env_.mono_ms();
  // The last instant may have led to a head that is only on other hosts so far.
  if (std::exchange(quiet_spell_, *quiet_spell) != *quiet_spell) {
    for (auto& [pool, due] : due_) due = {.since_ms = now_ms};
  }
  const auto next = std::ranges::find_if(due_, [this, now_ms](auto& one) {
    auto& [since_ms, next_ms] = one.second;
    if (now_ms < next_ms) return false;
    next_ms = now_ms + std::clamp((now_ms - since_ms) / 4, kCollectLookMs, kCollectRetryMs);
    return hooks_.collects(one.first) && hooks_.has_caught_up(since_ms);
  });
  if (next == due_.end()) return;
  const auto pool = next->first;
  const auto since_ms = due_.extract(next).mapped().since_ms;
  is_working_ = true;
  spawn(collect(pool), [this, pool, since_ms](const Result<Unit>& done) {
    is_working_ = false;
    if (done && !due_.contains(pool)) (void)store_.apply({.drop_past = {Bytes(kCollectNote) + pool}});
    if (done) return;
    if (done.error().code != Errc::kBusy)
      spdlog::warn("the space of removed snapshots is not free yet: {}", done.error().text);
    const auto failed_ms = env_.mono_ms();
    due_.try_emplace(pool, Due{since_ms, failed_ms + std::max(failed_ms - since_ms, kCollectLookMs)});
  });
}

}  // namespace kinfs::daemon
