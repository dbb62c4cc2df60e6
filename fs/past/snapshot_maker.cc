#include "fs/past/snapshot_maker.h"

#include <algorithm>

#include "fs/format/keys.h"

namespace kinfs::fs {
namespace {

constexpr std::size_t kMostLocalPathBytes = 32 << 10;
constexpr std::size_t kRecordDigestBytes = 8;  // tells apart the records of one version

class SnapshotMaker {
 public:
  SnapshotMaker(Snapshots& snapshots, Instant& instant, Snapshot& snapshot, settle::User maker)
      : snapshots_(snapshots), instant_(instant), snapshot_(snapshot), maker_(std::move(maker)) {}
  /// Puts all rows but the head, and fills in the root and the figures.
  Task<Result<Unit>> put_rows();

 private:
  struct Needed {
    Bytes key, value;
    std::optional<BlockTree> tree = {};
  };
  struct Listing {
    SnapshotMembers members;  // `below` has the partition key of the directory, until hash_trees()
    Bytes hash = {};
  };
  void note_local(const NamePlace& name);
  void add(const DirectoryId& directory, PastVersion record, std::optional<DirectoryId> below);
  void take_row(const NamePlace& place, const Row& row, const PartitionStat& stat);
  Task<Result<Unit>> take_directory(DirectoryId id);
  Task<Result<Unit>> put_missing();
  SnapshotMembers hash_trees();

  Snapshots& snapshots_;
  Instant& instant_;
  Snapshot& snapshot_;
  const settle::User maker_;
  std::set<DirectoryId> closed_;              // to the maker
  std::map<DirectoryId, DirectoryId> above_;  // each with the next one on the way
  std::vector<DirectoryId> left_, taken_;
  std::map<DirectoryId, NamePlace> seen_;  // each with its name, but not the top
  std::map<Bytes, Listing> listings_;      // by partition key
  std::vector<Needed> needed_;             // rows that the pool may have already
  std::size_t local_path_bytes_ = 0;
};

void SnapshotMaker::note_local(const NamePlace& name) {
  if (closed_.contains(name.first)) return;
  ++snapshot_.local_count;
  auto path = name.second;
  const auto fits = [&] { return local_path_bytes_ + path.size() <= kMostLocalPathBytes; };
  for (auto it = seen_.find(name.first); it != seen_.end() && fits(); it = seen_.find(it->second.first))
    path.insert(0, it->second.second + '/');
  if (!fits()) return;
  local_path_bytes_ += path.size();
  snapshot_.local_folders.push_back(std::move(path));
}

void SnapshotMaker::add(const DirectoryId& directory, PastVersion record, std::optional<DirectoryId> below) {
  auto key = prefix_in_snapshot(directory, record);
  key += bytes_view(short_sha256(pack(record))).substr(0, kRecordDigestBytes);
  listings_[partition_key(directory)].members.push_back({key, below ? partition_key(*below) : Bytes()});
  record.stamp = snapshot_.serial;
  needed_.push_back({std::move(key), pack(record), record.version.tree});
}

void SnapshotMaker::take_row(const NamePlace& place, const Row& row, const PartitionStat& stat) {
  if (place.second.empty()) {
    if (!row.is_live()) return;
    PastVersion record{.version = row.versions.front(), .stat = stat};
    const auto attributes = merge_attributes(row);
    if (!above_.contains(place.first) && !Permission(maker_, place.first, attributes).allows(R_OK | X_OK))
      closed_.insert(place.first);
    record.version.value = encode(attributes);
    return add(place.first, std::move(record), std::nullopt);
  }
  const auto next = above_.find(place.first);
  const auto view = view_of(row, place.second);
  bool is_noted = false;  // several hosts may have an own folder of this name
  for (auto& shown : View(view).names_of_all_hosts()) {
    auto& entry = shown.entry;
    const auto below = entry.type == FileType::kDirectory ? entry.directory_id : entry.body;
    if (next != above_.end() && below != next->second) continue;
    const NamePlace name{place.first, shown.name};
    if (below && is_local(*below)) {
      if (!shown.plain || !std::exchange(is_noted, true)) note_local(name);
      if (entry.own_host != kAllHosts && !view.names.empty()) continue;
    }
    if (below && seen_.emplace(*below, name).second) left_.push_back(*below);
    if (!closed_.contains(place.first)) {
      snapshot_.files += below ? 0 : 1;
      snapshot_.bytes += entry.size;
    } else if (below) {
      closed_.insert(*below);
    }
    // The row's markers are left out, so each sibling must say itself which name it has.
    const auto is_own_sibling = [&](const Shown& one) { return one.entry.own_host == entry.own_host && !one.plain; };
    const bool has_siblings = entry.own_file ? std::ranges::any_of(view.unseen, is_own_sibling) : view.has_siblings();
    entry.branch = has_siblings ? std::optional(shown.branch) : std::nullopt;
    if (entry.branch) entry.branch->left = !shown.plain;
    shown.version.value = encode(entry);
    add(place.first, {place.second, std::move(shown.version), Fate::kLive, kNeverNs, entry.size, entry.uid}, below);
  }
}

Task<Result<Unit>> SnapshotMaker::take_directory(DirectoryId id) {
  taken_.push_back(id);
  for (Bytes from; !is_local(id);) {
    auto scanning = instant_.scan(kVolumeHome, partition_key(id), from, {});
    auto page = co_await scanning;
    if (!page) co_return pass(std::move(page));
    for (const auto& [key, row] : page->rows) {
      if (key.empty() || !name_of(key).empty()) take_row({id, std::string(name_of(key))}, row, page->stat);
    }
    if (needed_.size() >= Instant::kMostKeys) {
      auto done = co_await put_missing();
      if (!done) co_return done;
    }
    if (page->complete || page->rows.empty()) break;
    from = page->rows.back().first + '\0';
  }
  co_return Unit{};
}

/// No row leaves the pool while the instant lasts, so the pool still has all that it had in the instant. A gap is put
/// anew: the version is live here, and an order to forget may have meant only its past under another path.
Task<Result<Unit>> SnapshotMaker::put_missing() {
  const auto pool = pool_of(snapshot_.key);
  auto all = std::exchange(needed_, {});
  for (std::span left(all); !left.empty();) {
    std::vector<Bytes> keys;
    for (const auto& one : left.first(std::min(left.size(), Instant::kMostKeys))) keys.push_back(one.key);
    auto found = co_await instant_.get(kVolumeHome, pool, std::move(keys));
    if (!found) co_return pass(std::move(found));
    std::vector<RowChange> changes;
    for (const auto& [key, row] : found->rows) {
      const auto record = record_in_snapshot(key, row);
      if (!row.is_live() || (record && record->second.is_gap()))
        changes.push_back(snapshots_.change_of(key, row, std::move(left.front().value), left.front().tree));
      left = left.subspan(1);
    }
    auto done = co_await snapshots_.put(pool, std::move(changes));
    if (!done) co_return done;
  }
  co_return Unit{};
}

/// A directory was taken after the first one that names it. The body of a linked file may come before further names,
/// but nothing lies below it.
SnapshotMembers SnapshotMaker::hash_trees() {
  const auto hash = [](Listing& listing) { listing.hash = bytes_view(short_sha256(pack(listing.members))); };
  for (auto& [key, listing] : listings_) {
    std::ranges::sort(listing.members, {}, &SnapshotMember::key);
    hash(listing);
  }
  for (; !taken_.empty(); taken_.pop_back()) {
    auto& listing = listings_[partition_key(taken_.back())];
    for (auto& member : listing.members) {
      if (!member.below.empty()) member.below = listings_[member.below].hash;
    }
    hash(listing);
  }
  SnapshotMembers out;
  while (!listings_.empty())
    std::ranges::move(listings_.extract(listings_.begin()).mapped().members, std::back_inserter(out));
  return out;
}

Task<Result<Unit>> SnapshotMaker::put_rows() {
  const auto& way = snapshot_.way;
  for (std::size_t i = 1; i < way.size(); ++i) above_[way[i - 1].place.first] = way[i].place.first;
  for (left_.push_back(way.front().place.first); !left_.empty();) {
    const auto id = left_.back();
    left_.pop_back();
    auto done = co_await take_directory(id);
    if (!done) co_return done;
  }
  if (way.size() > 1 && !seen_.contains(way.back().place.first))
    co_return fail(Errc::kRefused, "the folder was moved meanwhile; run the command again");
  std::ranges::sort(snapshot_.local_folders);
  for (auto& [key, value] : build_index(hash_trees())) needed_.push_back({std::move(key), std::move(value)});
  snapshot_.root = needed_.back().key;
  co_return co_await put_missing();
}

}  // namespace

Task<Result<Snapshot>> make_snapshot(Snapshots& snapshots, Instant instant, Snapshot snapshot, settle::User maker) {
  auto& client = snapshots.client();
  const auto pool = pool_of_host(instant.host());
  snapshot.host = client.host();
  snapshot.awaited = instant.awaited();
  snapshot.time_ns = snapshots.env().wall_ns();
  snapshot.key = pool + "/" + to_hex(bytes_view(file_id(client.next_event())));
  // The time keeps a serial from being used again after the removal of its snapshot.
  snapshot.serial = static_cast<std::uint64_t>(std::max<std::int64_t>(snapshot.time_ns, 1));
  const auto others = co_await snapshots.list(std::nullopt);
  for (const auto& one : others.value_or(std::vector<Snapshot>())) {
    if (pool_of(one.key) == pool) snapshot.serial = std::max(snapshot.serial, one.serial + 1);
  }
  const auto degraded_before = snapshots.degraded_puts();
  auto done = others.map([](const auto&) { return Unit{}; });
  if (done) done = co_await snapshots.put_head(snapshot);
  SnapshotMaker making(snapshots, instant, snapshot, std::move(maker));
  if (done) done = co_await making.put_rows();
  snapshot.is_whole = true;
  snapshot.is_at_quorum = !client.roams() && instant.is_replicated() && snapshots.degraded_puts() == degraded_before;
  if (done) done = co_await snapshots.put_head(snapshot);
  // Had the instant ended before the head was there, shared rows might have gone as garbage.
  const auto ended = co_await instant.end();
  if (done) done = ended;
  if (done) co_return snapshot;
  (void)co_await snapshots.remove(snapshot);  // if that fails too, the list shows it
  co_return pass(std::move(done));
}

}  // namespace kinfs::fs
