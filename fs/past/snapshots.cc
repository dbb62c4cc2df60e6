#include "fs/past/snapshots.h"

#include <algorithm>

#include "fs/format/keys.h"
#include "fs/rows/put_checks.h"

namespace kinfs::fs {
namespace {

constexpr std::size_t kSnapshotRowsPerPut = 64;
constexpr std::int64_t kSnapshotFolderKeptMs = 2000;
constexpr std::size_t kMostLocalPathBytes = 32 << 10;

Bytes key_in_snapshot(const DirectoryId& directory, const PastVersion& record) {
  return prefix_in_snapshot({directory, record.name}).append(bytes_view(file_id(record.version.event)));
}

/// A row is written once, and then forgotten or removed. So of two versions, either will do, and a removal wins.
ByteView value_in(const Row& row) {
  const bool is_gone = row.versions.empty() || std::ranges::any_of(row.versions, &Version::tombstone);
  return is_gone ? ByteView() : ByteView(row.versions.front().value);
}

std::optional<DirectoryId> directory_below(const Entry& entry) {
  return entry.type == FileType::kDirectory ? entry.directory_id : entry.body;
}

}  // namespace

std::optional<std::pair<DirectoryId, PastVersion>> record_in_snapshot(ByteView sort_key, const Row& row) {
  const auto directory = directory_of(sort_key.substr(0, partition_key({}).size()));
  auto record = unpack<PastVersion>(value_in(row));
  if (!directory || !record) return std::nullopt;
  return std::pair(*directory, std::move(*record));
}

Bytes prefix_in_snapshot(const NamePlace& place) { return partition_key(place.first) + place.second + '\0'; }

struct Snapshots::Walk {
  Snapshot snapshot;
  settle::User maker;
  std::set<DirectoryId> closed;              // to the maker
  std::map<DirectoryId, DirectoryId> above;  // each with the next one on the way
  std::vector<DirectoryId> left;
  std::map<DirectoryId, NamePlace> seen;  // each with its name, but not the top
  std::vector<RowChange> changes;
  std::uint64_t records = 0;  // of the present directory
  std::size_t local_path_bytes = 0;
};

RowChange Snapshots::change_of(Bytes sort_key, const Row& before, Bytes value, std::optional<BlockTree> tree) {
  const auto clock = std::max(client_.next_hlc(), Hlc{before.latest().value + 1});
  Version version{{}, client_.next_event(), clock, env_.wall_ns(), client_.host()};
  version.tombstone = value.empty();
  version.value = std::move(value);
  version.tree = std::move(tree);
  RowChange out{{std::move(sort_key), before, {std::move(version)}}};
  out.put.base.versions.clear();
  return out;
}

Task<Result<Unit>> Snapshots::put(Bytes partition, std::vector<RowChange> changes) {
  const PutOptions options{.sync = true};
  while (!changes.empty()) {
    std::vector<RowChange> some;
    for (; !changes.empty() && some.size() < kSnapshotRowsPerPut; changes.pop_back())
      some.push_back(std::move(changes.back()));
    auto done = co_await put_checked(client_, env_, kVolumeHome, partition, some, options);
    if (!done) co_return pass(std::move(done));
    degraded_puts_ += done->degraded ? 1 : 0;
  }
  co_return Unit{};
}

Task<Result<Unit>> Snapshots::put_head(Bytes key, Bytes value) {
  const Bytes partition = kSnapshotsPartition;
  auto got = co_await client_.get(kVolumeHome, partition, key);
  if (!got) co_return pass(std::move(got));
  if (!value.empty() && !got->row.empty() && value_in(got->row).empty())
    co_return fail(Errc::kRefused, "somebody has removed the snapshot meanwhile");
  auto putting = put(partition, {change_of(std::move(key), got->row, std::move(value))});
  co_return co_await putting;
}

Task<Result<std::vector<Snapshot>>> Snapshots::list(std::optional<DirectoryId> top) {
  std::vector<Snapshot> out;
  for (Bytes from;;) {
    auto scanning = client_.scan(kVolumeHome, kSnapshotsPartition, from, {});
    auto page = co_await scanning;
    if (!page) co_return pass(std::move(page));
    for (const auto& [key, row] : page->rows) {
      auto one = unpack<Snapshot>(value_in(row));
      if (one && !one->way.empty() && (!top || one->way.front().place.first == top)) out.push_back(std::move(*one));
    }
    if (page->complete || page->rows.empty()) break;
    from = page->rows.back().first + '\0';
  }
  std::ranges::stable_sort(out, {}, &Snapshot::time_ns);
  std::set<std::string> names;
  for (auto& one : out) {
    if (!names.insert(one.name).second)
      one.name += ".+" + host_label(one.host) + "-" + to_hex(bytes_view(md5(one.key))).substr(0, 4);
  }
  co_return out;
}

Task<Result<Snapshot>> Snapshots::find(DirectoryId top, std::string name) {
  auto all = co_await list(top);
  if (!all) co_return pass(std::move(all));
  const auto found = std::ranges::find(*all, name, &Snapshot::name);
  if (found == all->end()) co_return fail(Errc::kNotFound, "there is no such snapshot; see `kinfs snapshot list`");
  co_return *found;
}

void Snapshots::note_local(Walk& walk, const NamePlace& name) {
  if (walk.closed.contains(name.first)) return;
  ++walk.snapshot.local_count;
  auto path = name.second;
  const auto fits = [&] { return walk.local_path_bytes + path.size() <= kMostLocalPathBytes; };
  for (auto it = walk.seen.find(name.first); it != walk.seen.end() && fits(); it = walk.seen.find(it->second.first))
    path.insert(0, it->second.second + '/');
  if (!fits()) return;
  walk.local_path_bytes += path.size();
  walk.snapshot.local_folders.push_back(std::move(path));
}

void Snapshots::take_row(Walk& walk, const NamePlace& place, const Row& row, const PartitionStat& stat) {
  const auto add = [&](const PastVersion& record) {
    walk.changes.push_back(change_of(key_in_snapshot(place.first, record), {}, pack(record), record.version.tree));
    ++walk.records;
  };
  if (place.second.empty()) {
    if (!row.is_live()) return;
    PastVersion record{.version = row.versions.front(), .stat = stat};
    const auto attributes = merge_attributes(row);
    if (!walk.above.contains(place.first) && !Permission(walk.maker, place.first, attributes).allows(R_OK | X_OK))
      walk.closed.insert(place.first);
    record.version.value = encode(attributes);
    return add(record);
  }
  const auto next = walk.above.find(place.first);
  const auto view = view_of(row, place.second);
  bool is_noted = false;  // several hosts may have an own folder of this name
  for (auto& shown : View(view).names_of_all_hosts()) {
    auto& entry = shown.entry;
    const auto below = directory_below(entry);
    if (next != walk.above.end() && below != next->second) continue;
    const NamePlace name{place.first, shown.name};
    if (below && is_local(*below)) {
      if (!shown.plain || !std::exchange(is_noted, true)) note_local(walk, name);
      if (entry.own_host != kAllHosts && !view.names.empty()) continue;
    }
    if (below && walk.seen.emplace(*below, name).second) walk.left.push_back(*below);
    if (!walk.closed.contains(place.first)) {
      walk.snapshot.files += below ? 0 : 1;
      walk.snapshot.bytes += entry.size;
    } else if (below) {
      walk.closed.insert(*below);
    }
    // The row's markers are left out, so each sibling must say itself which name it has.
    const auto is_own_sibling = [&](const Shown& one) { return one.entry.own_host == entry.own_host && !one.plain; };
    const bool has_siblings = entry.own_file ? std::ranges::any_of(view.unseen, is_own_sibling) : view.has_siblings();
    entry.branch = has_siblings ? std::optional(shown.branch) : std::nullopt;
    if (entry.branch) entry.branch->left = !shown.plain;
    shown.version.value = encode(entry);
    add({place.second, std::move(shown.version), Fate::kLive, kNeverNs, entry.size, entry.uid});
  }
}

Task<Result<Unit>> Snapshots::take_directory(Walk& walk, DirectoryId id) {
  walk.records = 0;
  for (Bytes from; !is_local(id);) {
    auto scanning = client_.scan(kVolumeHome, partition_key(id), from, {});
    auto page = co_await scanning;
    if (!page) co_return pass(std::move(page));
    for (const auto& [key, row] : page->rows) {
      if (key.empty() || !name_of(key).empty()) take_row(walk, {id, std::string(name_of(key))}, row, page->stat);
    }
    if (walk.changes.size() >= kSnapshotRowsPerPut) {
      auto putting = put(walk.snapshot.key, std::exchange(walk.changes, {}));
      auto done = co_await putting;
      if (!done) co_return done;
    }
    if (page->complete || page->rows.empty()) break;
    from = page->rows.back().first + '\0';
  }
  walk.changes.push_back(change_of(partition_key(id), {}, CanonicalWriter().u64(walk.records).out()));
  co_return Unit{};
}

Task<Result<Snapshot>> Snapshots::create(Snapshot snapshot, settle::User maker) {
  snapshot.host = client_.host();
  snapshot.time_ns = env_.wall_ns();
  snapshot.key = kSnapshotPrefix + to_hex(bytes_view(file_id(client_.next_event())));
  const auto& way = snapshot.way;
  Walk walk{snapshot, std::move(maker)};
  for (std::size_t i = 1; i < way.size(); ++i) walk.above[way[i - 1].place.first] = way[i].place.first;
  walk.left.push_back(way.front().place.first);
  const auto degraded_before = degraded_puts_;
  auto done = co_await put_head(snapshot.key, pack(snapshot));
  while (done && !walk.left.empty()) {
    const auto id = walk.left.back();
    walk.left.pop_back();
    done = co_await take_directory(walk, id);
  }
  if (done && way.size() > 1 && !walk.seen.contains(way.back().place.first))
    done = fail(Errc::kRefused, "the folder was moved meanwhile; run the command again");
  if (done) done = co_await put(snapshot.key, std::move(walk.changes));
  walk.snapshot.is_whole = true;
  std::ranges::sort(walk.snapshot.local_folders);
  auto head = walk.snapshot;
  head.is_at_quorum = !client_.roams() && degraded_puts_ == degraded_before;
  if (done) done = co_await put_head(snapshot.key, pack(head));
  if (done) co_return walk.snapshot;
  (void)co_await remove(snapshot);  // if that fails too, the list shows it as unfinished
  co_return pass(std::move(done));
}

Task<Result<Unit>> Snapshots::read_through(const Snapshot& snapshot, bool with_roots) {
  const BlockRange first_byte{0, 1};
  std::set<DirectoryId> seen;
  for (std::vector left(1, snapshot.way.front().place.first); !left.empty();) {
    const auto id = left.back();
    left.pop_back();
    auto read = co_await folder(snapshot.key, id);
    if (!read) co_return pass(std::move(read));
    folders_.erase(snapshot.key + partition_key(id));
    std::vector<BlockKey> roots;
    for (const auto& [name, versions] : (*read)->rows()) {
      if (name.empty()) continue;
      for (const auto& [event, record] : versions) {
        const auto below = directory_below(decode_entry(record.version.value).value_or(Entry{}));
        if (below && seen.insert(*below).second) left.push_back(*below);
        if (const auto& tree = record.version.tree; tree && tree->root != Digest256{} && with_roots)
          roots.push_back({kVolumeHome, tree->file_id, 0, tree->root});
      }
    }
    for (const auto& root : roots) {
      auto got = co_await client_.get_range(root, first_byte);
      if (!got) co_return pass(std::move(got));
    }
  }
  co_return Unit{};
}

Task<Result<bool>> Snapshots::has_arrived(Snapshot snapshot, Parts parts) {
  if (snapshot.is_at_quorum && !client_.roams()) {
    const auto top = partition_key(snapshot.way.front().place.first);
    const auto got = co_await client_.get(kVolumeHome, snapshot.key, top);
    if (got && !got->degraded && got->row.is_live()) co_return true;
  }
  if (arrived_.contains({snapshot.key, parts})) co_return true;
  auto read = co_await read_through(snapshot, parts == Parts::kRoots && !client_.roams());
  if (read) arrived_.emplace(snapshot.key, parts);
  if (read || read.error().code == Errc::kUnavailable) co_return read.has_value();
  co_return pass(std::move(read));
}

Task<Result<std::uint64_t>> Snapshots::rewrite(Bytes key, Bytes prefix, Rewrite value_of) {
  std::uint64_t count = 0;
  for (auto from = prefix;;) {
    auto scanning = client_.scan(kVolumeHome, key, from, {});
    auto page = co_await scanning;
    if (!page) co_return pass(std::move(page));
    std::vector<RowChange> changes;
    for (const auto& [at, row] : page->rows) {
      if (auto value = row.is_live() && at.starts_with(prefix) ? value_of(at, row) : std::nullopt)
        changes.push_back(change_of(at, row, std::move(*value)));
    }
    count += changes.size();
    auto done = co_await put(key, std::move(changes));
    refresh();
    if (!done) co_return pass(std::move(done));
    if (page->complete || page->rows.empty() || !page->rows.back().first.starts_with(prefix)) co_return count;
    from = page->rows.back().first + '\0';
  }
}

Task<Result<Unit>> Snapshots::remove(Snapshot snapshot) {
  if (std::exchange(snapshot.is_whole, false)) {
    auto begun = co_await put_head(snapshot.key, pack(snapshot));
    if (!begun && begun.error().code != Errc::kNoSpace) co_return begun;  // a full disk still takes removals
  }
  auto done = co_await remove_rows(snapshot.key);
  if (!done) co_return done;
  co_return co_await put_head(snapshot.key, Bytes());
}

Task<Result<Unit>> Snapshots::remove_rows(Bytes key) {
  const Rewrite nothing = [](const Bytes&, const Row&) { return Bytes(); };
  auto done = co_await rewrite(key, Bytes(), nothing);
  if (done) done = co_await rewrite(ends_of(key), Bytes(), nothing);
  co_return done.map([](std::uint64_t) { return Unit{}; });
}

/// Hosts may have seen one version end in different ways. Each way gets a row, and readers join them.
Task<Result<Unit>> Snapshots::put_ends(const Bytes& key, const Ends& ends) {
  std::vector<RowChange> changes;
  for (const auto& [place, record] : ends) {
    auto at = key_in_snapshot(place.first, record);
    at += {static_cast<char>(record.fate), static_cast<char>(record.has_unknown_end)};
    changes.push_back(change_of(std::move(at), {}, pack(record)));
  }
  return put(ends_of(key), std::move(changes));
}

Task<Result<FolderPtr>> Snapshots::with_ends(Bytes key, NamePlace place, FolderPtr history) {
  if (key.empty()) co_return history;
  const auto partition = ends_of(key), prefix = prefix_in_snapshot(place);
  auto out = std::make_shared<PastFolder>();
  std::size_t count = 0;
  for (auto from = prefix; from.starts_with(prefix);) {
    const ScanLimit limit{.rows = count + 2};
    auto page = co_await client_.scan(kVolumeHome, partition, from, limit);
    if (!page) co_return pass(std::move(page));
    for (const auto& [at, row] : page->rows) {
      auto record = unpack<PastVersion>(value_in(row));
      if (!record || !at.starts_with(prefix)) continue;
      ++count;
      record->snapshot = key;
      if (record->was_in_row()) out->add_past(std::move(*record));
    }
    from = page->complete || page->rows.empty() ? Bytes() : page->rows.back().first + '\0';
  }
  if (count == 0 || count >= kMostEndsOfName) co_return history;
  for (const auto& [event, record] : history->versions(place.second)) out->add_past(record);
  co_return FolderPtr(out);
}

Task<Result<std::uint64_t>> Snapshots::forget(Bytes key, Choice is_meant, std::optional<DirectoryId> only) {
  const auto gap_of = [chooses = std::move(is_meant)](const Bytes& at, const Row& row) -> std::optional<Bytes> {
    auto found = record_in_snapshot(at, row);
    if (!found) return std::nullopt;
    auto& [directory, record] = *found;
    if (record.is_gap() || !chooses(directory, record) || !record.drop_content()) return std::nullopt;
    return pack(record);
  };
  return rewrite(std::move(key), only ? partition_key(*only) : Bytes(), gap_of);
}

Task<Result<FolderPtr>> Snapshots::folder(Bytes key, DirectoryId id) {
  const auto prefix = partition_key(id);
  tick();
  if (const auto known = folders_.find(key + prefix); known != folders_.end()) co_return known->second.first;
  const auto began_ms = env_.mono_ms();
  const auto is_partial =
      fail(Errc::kUnavailable, "a part of the snapshot has not reached this host; run `kinfs sync`");
  auto count = co_await client_.get(kVolumeHome, key, prefix);
  if (!count) co_return pass(std::move(count));
  if (value_in(count->row).size() != sizeof(std::uint64_t)) co_return is_partial;
  auto out = std::make_shared<PastFolder>(ReadingHost{client_.host_id(), client_.host()});
  auto from = prefix + '\0';
  for (auto left = read_be64(value_in(count->row)); left > 0;) {
    const ScanLimit limit{.rows = std::min(left, ScanLimit().rows)};
    auto page = co_await client_.scan(kVolumeHome, key, from, limit);
    if (!page) co_return pass(std::move(page));
    if (page->rows.empty()) co_return is_partial;
    for (const auto& [at, row] : page->rows) {
      auto record = unpack<PastVersion>(value_in(row));
      if (!record || !at.starts_with(prefix)) co_return is_partial;
      record->snapshot = key;
      record->abridge();
      out->add_past(std::move(*record));
      if (--left == 0) break;
    }
    from = page->rows.back().first + '\0';
  }
  out->label(env_.wall_ns());
  folders_[key + prefix] = {out, env_.mono_ms() + kSnapshotFolderKeptMs + 10 * (env_.mono_ms() - began_ms)};
  co_return FolderPtr(out);
}

Task<Result<Entry>> Snapshots::whole(DirectoryId directory, PastVersion record) {
  auto got = co_await client_.get(kVolumeHome, record.snapshot, key_in_snapshot(directory, record));
  if (!got) co_return pass(std::move(got));
  const auto stored = unpack<PastVersion>(value_in(got->row));
  if (!stored || stored->is_gap()) co_return fail(Errc::kNotFound, record.name + " has left the snapshot");
  co_return decode_entry(stored->version.value);
}

void Snapshots::tick() {
  std::erase_if(folders_, [now_ms = env_.mono_ms()](const auto& one) { return one.second.second < now_ms; });
}

}  // namespace kinfs::fs
