#include "fs/past/snapshots.h"

#include <algorithm>

#include "fs/format/keys.h"
#include "fs/format/links.h"
#include "fs/past/control.h"
#include "fs/rows/put_checks.h"

namespace kinfs::fs {
namespace {

constexpr std::size_t kSnapshotRowsPerPut = 64;
constexpr std::int64_t kSnapshotFolderKeptMs = 2000, kSnapshotIndexKeptMs = 30'000;

Task<Result<RowPage>> scan_cluster(Client* client, Bytes partition_key, Bytes from, ScanLimit limit) {
  auto page = co_await client->scan(kVolumeHome, std::move(partition_key), std::move(from), limit);
  co_return page.map([](ScanResult& got) { return RowPage{std::move(got.rows), got.complete}; });
}

}  // namespace

/// A head is written twice. If the answer to the first put was lost, both versions may be there.
std::optional<Snapshot> snapshot_in(const Row& head) {
  if (head.versions.empty() || std::ranges::any_of(head.versions, &Version::tombstone)) return std::nullopt;
  auto out = unpack<Snapshot>(std::ranges::max_element(head.versions, {}, &Version::hlc)->value);
  return out && !out->way.empty() ? std::optional(std::move(*out)) : std::nullopt;
}

Result<std::vector<Snapshot>> snapshots_in(const RowReader& store, const Bytes& pool) {
  std::vector<Snapshot> out;
  for (auto from = pool; from.starts_with(pool);) {
    auto page = store.scan(kVolumeHome, kSnapshotsPartition, from, {});
    if (!page) return pass(std::move(page));
    for (const auto& [key, row] : page->rows) {
      if (auto one = pool_of(key) == pool ? snapshot_in(row) : std::nullopt) out.push_back(std::move(*one));
    }
    from = page->complete || page->rows.empty() ? Bytes() : page->rows.back().first + '\0';
  }
  std::ranges::sort(out, std::greater(), &Snapshot::serial);
  return out;
}

Snapshots::Snapshots(Client& client, Env& env)
    : client_(client), env_(env), index_(std::bind_front(scan_cluster, &client)) {}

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

Task<Result<Unit>> Snapshots::put_head(Snapshot snapshot) {
  auto got = co_await client_.get(kVolumeHome, kSnapshotsPartition, snapshot.key);
  if (!got) co_return pass(std::move(got));
  if (!got->row.empty() && !snapshot_in(got->row))
    co_return fail(Errc::kRefused, "somebody has removed the snapshot meanwhile");
  auto putting = put(kSnapshotsPartition, {change_of(snapshot.key, got->row, pack(snapshot))});
  co_return co_await putting;
}

/// The tombstone has the root, so that `kinfs forget` finds the rows until they are collected.
Task<Result<Unit>> Snapshots::remove(Snapshot snapshot) {
  auto got = co_await client_.get(kVolumeHome, kSnapshotsPartition, snapshot.key);
  if (!got) co_return pass(std::move(got));
  auto change = change_of(snapshot.key, got->row, Bytes());
  change.put.add.front().value = snapshot.root;
  auto putting = put(kSnapshotsPartition, {std::move(change)});
  co_return co_await putting;
}

Task<Result<std::vector<Snapshot>>> Snapshots::list(std::optional<DirectoryId> top, std::vector<Snapshot>* removed) {
  std::vector<Snapshot> out;
  for (Bytes from;;) {
    auto scanning = client_.scan(kVolumeHome, kSnapshotsPartition, from, {});
    auto page = co_await scanning;
    if (!page) co_return pass(std::move(page));
    for (const auto& [key, row] : page->rows) {
      const auto tombstone = std::ranges::find_if(row.versions, &Version::tombstone);
      if (removed != nullptr && tombstone != row.versions.end()) {
        removed->push_back({.key = key, .root = tombstone->value});
        if (!tombstone->value.empty()) roots_[key] = tombstone->value;
      }
      auto one = snapshot_in(row);
      if (one && (!top || one->way.front().place.first == top)) out.push_back(std::move(*one));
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

Task<Result<SnapshotMembers>> Snapshots::members(Bytes key, Bytes prefix) {
  used_ms_ = env_.mono_ms();
  if (roots_[key].empty() && pool_of(key) != key) {
    auto got = co_await client_.get(kVolumeHome, kSnapshotsPartition, key);
    if (!got) co_return pass(std::move(got));
    const auto head = snapshot_in(got->row);
    if (!head) co_return fail(Errc::kUnavailable, "the snapshot has been removed");
    roots_[key] = head->root;
  }
  co_return co_await index_.members(key, roots_[key], std::move(prefix));
}

Task<Result<Unit>> Snapshots::each_version(Snapshot snapshot, SeenMembers* seen, Visit visit) {
  if (!seen->add_root(snapshot.root)) co_return Unit{};
  std::set<DirectoryId> entered;
  std::vector<std::pair<DirectoryId, std::string>> left(1, {snapshot.way.front().place.first, ""});
  while (!left.empty()) {
    const auto next = std::move(left.back());
    left.pop_back();
    auto unseen = co_await members(snapshot.key, partition_key(next.first));
    if (!unseen) co_return pass(std::move(unseen));
    // In old data, a member says nothing of what lies below it.
    if (!snapshot.root.empty()) std::erase_if(*unseen, [seen](const SnapshotMember& one) { return !seen->add(one); });
    const SnapshotIndex::Visit take = [&](const Bytes& key, const Row& row) {
      const auto found = record_in_snapshot(key, row);
      if (!found) return;
      visit(next.second, next.first, found->second);
      if (const auto below = directory_below(found->second); below && entered.insert(*below).second)
        left.emplace_back(*below, joined_path(next.second, found->second.name));
    };
    const auto has_all = co_await index_.fetch(pool_of(snapshot.key), *unseen, take);
    if (!has_all) co_return tl::unexpected(has_all.error());
    if (!*has_all) co_return partial_snapshot();
  }
  co_return Unit{};
}

Task<Result<Unit>> Snapshots::read_through(const Snapshot& snapshot, bool with_roots, SeenMembers* seen) {
  std::vector<BlockKey> roots;
  const Visit note_root = [&](const std::string&, const DirectoryId&, const PastVersion& record) {
    if (const auto& tree = record.version.tree; tree && tree->root != Digest256{} && with_roots)
      roots.push_back({kVolumeHome, tree->file_id, 0, tree->root});
  };
  auto done = co_await each_version(snapshot, seen, note_root);
  if (!done) co_return done;
  const BlockRange first_byte{0, 1};
  for (const auto& root : roots) {
    auto got = co_await client_.get_range(root, first_byte);
    if (!got) co_return pass(std::move(got));
  }
  co_return Unit{};
}

Task<Result<bool>> Snapshots::has_arrived(Snapshot snapshot, Parts parts, Found* found) {
  const auto pool = pool_of(snapshot.key);
  if (snapshot.is_at_quorum && !client_.roams()) {
    const auto first = snapshot.root.empty() ? partition_key(snapshot.way.front().place.first) : snapshot.root;
    const auto got = co_await client_.get(kVolumeHome, pool, first);
    if (got && !got->degraded && got->row.is_live()) co_return true;
  }
  if (arrived_.contains({snapshot.key, parts})) co_return true;
  auto read = co_await read_through(snapshot, parts == Parts::kRoots && !client_.roams(), &(*found)[pool]);
  if (read) arrived_.emplace(snapshot.key, parts);
  if (!read) found->erase(pool);
  if (read || read.error().code == Errc::kUnavailable) co_return read.has_value();
  co_return pass(std::move(read));
}

/// Hosts may have seen one version end in different ways. Each way gets a row, and readers join them.
Task<Result<Unit>> Snapshots::put_ends(const Bytes& pool, const Ends& ends) {
  std::vector<RowChange> changes;
  for (const auto& [place, record] : ends) {
    auto at = prefix_in_snapshot(place.first, record);
    at += {static_cast<char>(record.fate), static_cast<char>(record.has_unknown_end)};
    changes.push_back(change_of(std::move(at), {}, pack(record)));
  }
  return put(ends_of(pool), std::move(changes));
}

Task<Result<FolderPtr>> Snapshots::with_ends(Bytes key, NamePlace place, FolderPtr history) {
  if (key.empty()) co_return history;
  const auto partition = ends_of(pool_of(key)), prefix = prefix_in_snapshot(place);
  auto out = std::make_shared<PastFolder>();
  std::size_t count = 0;
  for (auto from = prefix; from.starts_with(prefix);) {
    const ScanLimit limit{.rows = count + 2};
    auto page = co_await client_.scan(kVolumeHome, partition, from, limit);
    if (!page) co_return pass(std::move(page));
    for (const auto& [at, row] : page->rows) {
      auto found = at.starts_with(prefix) ? record_in_snapshot(at, row) : std::nullopt;
      if (!found) continue;
      ++count;
      found->second.snapshot = key;
      if (found->second.was_in_row()) out->add_past(std::move(found->second));
    }
    from = page->complete || page->rows.empty() ? Bytes() : page->rows.back().first + '\0';
  }
  if (count == 0 || count >= kMostEndsOfName) co_return history;
  for (const auto& [event, record] : history->versions(place.second)) out->add_past(record);
  co_return FolderPtr(out);
}

Task<Result<std::uint64_t>> Snapshots::forget(Bytes pool, Choice is_meant, std::optional<DirectoryId> only) {
  const auto prefix = only ? partition_key(*only) : Bytes();
  std::uint64_t count = 0;
  for (auto from = prefix;;) {
    auto scanning = client_.scan(kVolumeHome, pool, from, {});
    auto page = co_await scanning;
    if (!page) co_return pass(std::move(page));
    std::vector<RowChange> changes;
    for (const auto& [at, row] : page->rows) {
      auto found = at.starts_with(prefix) ? record_in_snapshot(at, row) : std::nullopt;
      if (!found) continue;
      auto& [directory, record] = *found;
      if (!record.is_gap() && is_meant(directory, record) && record.drop_content())
        changes.push_back(change_of(at, row, pack(record)));
    }
    count += changes.size();
    auto done = co_await put(pool, std::move(changes));
    refresh();
    if (!done) co_return pass(std::move(done));
    if (page->complete || page->rows.empty() || !page->rows.back().first.starts_with(prefix)) co_return count;
    from = page->rows.back().first + '\0';
  }
}

Task<Result<FolderPtr>> Snapshots::part(Bytes key, DirectoryId id, Filter is_wanted) {
  auto wanted = co_await members(key, partition_key(id));
  if (!wanted) co_return pass(std::move(wanted));
  if (is_wanted) std::erase_if(*wanted, std::not_fn(is_wanted));
  auto out = std::make_shared<PastFolder>(ReadingHost{client_.host_id(), client_.host()});
  auto left = wanted->size();
  const SnapshotIndex::Visit take = [&](const Bytes& at, const Row& row) {
    auto found = record_in_snapshot(at, row);
    if (!found) return;
    auto& record = found->second;
    record.snapshot = key;
    record.stamp = 0;
    record.abridge();
    out->add_past(std::move(record));
    --left;
  };
  auto fetched = co_await index_.fetch(pool_of(key), *wanted, take);
  if (!fetched) co_return pass(std::move(fetched));
  if (left != 0) co_return partial_snapshot();
  out->label(env_.wall_ns());
  co_return FolderPtr(out);
}

Task<Result<FolderPtr>> Snapshots::folder(Bytes key, DirectoryId id) {
  const auto at = key + partition_key(id);
  tick();
  if (const auto known = folders_.find(at); known != folders_.end()) co_return known->second.first;
  const auto began_ms = env_.mono_ms();
  auto out = co_await part(std::move(key), id, nullptr);
  if (out) folders_[at] = {*out, env_.mono_ms() + kSnapshotFolderKeptMs + 10 * (env_.mono_ms() - began_ms)};
  co_return out;
}

Task<Result<Entry>> Snapshots::whole(DirectoryId directory, PastVersion record) {
  auto found = co_await members(record.snapshot, prefix_in_snapshot(directory, record));
  if (!found) co_return pass(std::move(found));
  for (const auto& member : *found) {
    auto got = co_await client_.get(kVolumeHome, pool_of(record.snapshot), member.key);
    if (!got) co_return pass(std::move(got));
    const auto stored = record_in_snapshot(member.key, got->row);
    if (stored && !stored->second.is_gap() && stored->second.version.time_ns == record.version.time_ns)
      co_return decode_entry(stored->second.version.value);
  }
  co_return fail(Errc::kNotFound, record.name + " has left the snapshot");
}

void Snapshots::tick() {
  const auto now_ms = env_.mono_ms();
  std::erase_if(folders_, [now_ms](const auto& one) { return one.second.second < now_ms; });
  if (now_ms - used_ms_ > kSnapshotIndexKeptMs) index_.shrink();
}

}  // namespace kinfs::fs
