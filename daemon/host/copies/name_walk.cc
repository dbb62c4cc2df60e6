#include "daemon/host/copies/name_walk.h"

#include "daemon/host/copies/file_paths.h"
#include "fs/format/tops.h"
#include "fs/merge/siblings.h"
#include "fs/settle/permission.h"

namespace kinfs::daemon {
namespace {

constexpr std::size_t kWalkRows = 512;

bool lies_in(const std::string& path, const std::string& folder) {
  return path.starts_with(folder) && (path.size() == folder.size() || path[folder.size()] == '/');
}

}  // namespace

NameWalk::NameWalk(Parts parts, const std::string& path, CountReport& report, Visit visit)
    : parts_(std::move(parts)), report_(report), visit_(std::move(visit)) {
  if (parts_.for_user) begin_for_user();
  if (parts_.is_of_mounts) key_partition_ = kPartitions;
  if (path.empty()) return;
  wanted_ = path.substr(0, path.find_last_not_of('/') + 1);
  key_partition_ = kPartitions;
}

void NameWalk::begin_for_user() {
  has_begun_ = has_found_ = true;
  key_partition_ = kPartitions;
  const auto top = fs::directory_of(parts_.for_user->directory());
  if (!top) return;
  if (!goes_by_names()) push({*top});
  for (const auto& name : parts_.for_user->names())
    left_.push_back({.id = *top, .from = fs::sort_key(name), .is_one_row = true});
}

Task<bool> NameWalk::may_list(Folder folder) {
  if (!parts_.for_user || !folder.link.empty()) co_return true;
  const RowKey key{kVolumeHome, fs::partition_key(folder.id)};
  Row own;
  if (!fs::is_local(folder.id) || fs::is_local_top(folder.id)) {
    auto reading = read(key.partition_key, {}, 1, folder.path);
    const auto page = co_await reading;
    if (!page.rows.rows.empty() && page.rows.rows.front().first.empty()) own = page.rows.rows.front().second;
  } else if (const auto* local = parts_.local.value_or(nullptr)) {
    own = local->store.get(key).value_or(Row());
  }
  const fs::Permission rights(parts_.for_user->user(), folder.id, fs::attributes_of_folder(folder.id, own));
  co_return rights.allows(R_OK | X_OK);
}

bool NameWalk::is_wanted(const std::string& path) {
  const bool is_inside = !wanted_ || lies_in(path, *wanted_);
  has_found_ |= is_inside;
  return is_inside;
}

void NameWalk::leave_out(const std::string& path, const Error& error) {
  report_.uncounted.push_back({path + "/", "", error.text});
  has_found_ = true;
}

void NameWalk::push(Folder folder) {
  const auto path = folder.link.empty() ? folder.path : folder.path + "/" + folder.link;
  if (goes_by_names()) {
    if (!folder.link.empty()) left_.push_back(std::move(folder));
  } else if ((is_wanted(path) || lies_in(*wanted_, path)) && seen_[folder.snapshot.get()].insert(folder.id).second) {
    left_.push_back(std::move(folder));
  }
}

Task<NameWalk::Page> NameWalk::read(Bytes partition, Bytes from, std::size_t rows, std::string path) {
  const ScanLimit limit{.rows = rows};
  auto here = parts_.own.store.scan(kVolumeHome, partition, from, limit);
  if (here && parts_.own.node.has_rows(shard_of(kVolumeHome, partition))) co_return Page{std::move(*here)};
  auto scanning = parts_.client.scan(kVolumeHome, partition, from, limit);
  auto got = co_await scanning;
  if (got && got->degraded && !std::exchange(is_degraded_, true))
    leave_out(path, {Errc::kUnavailable, "too few hosts have answered, so names may be missing here and elsewhere"});
  if (got) co_return Page{{std::move(got->rows), got->complete}, Census::Rows::kElsewhere};
  leave_out(path, got.error());
  co_return Page{std::move(here).value_or(RowPage())};
}

Task<Unit> NameWalk::begin() {
  has_begun_ = true;
  auto reading = read(fs::kTopsPartition, {}, ScanLimit().rows, {});
  const auto tops = co_await reading;
  fs::Snapshots snapshots(parts_.client, parts_.env);
  for (const auto& volume : fs::volumes_in(tops.rows.rows)) {
    const auto top = fs::top_of(volume);
    const auto path = fs::path_prefix_of(volume);
    if (parts_.is_of_mounts) {
      push({top, path});
      continue;
    }
    auto listing = snapshots.list(top);
    const auto list = co_await listing;
    if (!list && (!wanted_ || lies_in(*wanted_, path))) leave_out(snapshot_path(path, "*"), list.error());
    for (const auto& one : list.value_or(std::vector<fs::Snapshot>())) {
      if (one.is_whole) push({top, snapshot_path(path, one.name), std::make_shared<fs::Snapshot>(one)});
    }
    push({top, path});
  }
  co_return Unit{};
}

/// Returns false if the entry is a file.
bool NameWalk::enter(const Folder& parent, const std::string& name, const fs::Entry& entry) {
  if (entry.body) push({*entry.body, parent.path, parent.snapshot, name});
  if (entry.type == fs::FileType::kDirectory) push({entry.directory_id, parent.path + "/" + name, parent.snapshot});
  return entry.body || entry.type == fs::FileType::kDirectory;
}

void NameWalk::take_row(const Folder& folder, const RowKey& key, const Row& row, Census::Rows origin) {
  using enum CountedFile::Kind;
  const auto kind = folder.snapshot ? kSnapshot : fs::is_local(folder.id) ? kLocal : kFile;
  const auto take = [&](const std::string& name, const fs::Entry& entry, const Version& version) {
    const auto path = folder.path + "/" + name;
    if (enter(folder, name, entry) || !is_wanted(path)) return;
    CountedFile file{parts_.is_of_mounts ? path : with_own_host(path, entry), entry.size, kind};
    if (kind == kLocal) file.contents = bytes_view(fs::content_digest(entry));
    visit_(std::move(file), key, version, origin);
  };
  if (kind == kSnapshot) {
    const auto found = fs::record_in_snapshot(key.sort_key, row);
    if (!found || found->second.name.empty() || found->second.is_gap()) return;
    const auto& record = found->second;
    const auto entry = fs::decode_entry(record.version.value).value_or(fs::Entry{.size = record.size});
    return take(folder.link.empty() ? record.name : folder.link, entry, *fs::version_in_pool(row));
  }
  const auto name = fs::name_of(key.sort_key);
  if (name.empty() || !row.is_live()) return;
  const auto names = parts_.is_of_mounts ? fs::view_of(row, name, {}, parts_.own.node.self()).names
                                         : fs::view_of(row, name).names_of_all_hosts();
  for (const auto& shown : names)
    take(folder.link.empty() ? shown.name : fs::linked_name(shown, folder.link), shown.entry, shown.version);
}

Task<Unit> NameWalk::read_holders(Folder folder) {
  auto reading = read(fs::partition_key(folder.id), fs::sort_key(fs::kHoldersName), 1, folder.path);
  const auto page = co_await reading;
  std::set<std::string> hosts;
  for (const auto& [key, row] : page.rows.rows) {
    for (const auto& version : row.versions) {
      if (!version.tombstone && fs::name_of(key) == fs::kHoldersName) hosts.insert(version.host);
    }
  }
  hosts.erase(parts_.client.host());
  for (const auto& host : hosts) report_.uncounted.push_back({folder.path, host});
  co_return Unit{};
}

Task<Result<RowPage>> NameWalk::read_pool(Bytes pool, Bytes from, ScanLimit limit) {
  auto reading = read(std::move(pool), std::move(from), std::min(limit.rows, kWalkRows), snapshot_path("", "*"));
  auto page = co_await reading;
  co_return std::move(page.rows);
}

Task<Unit> NameWalk::read_past_folder(Folder folder) {
  const auto snapshot = folder.snapshot;
  RowKey key{kVolumeHome, fs::pool_of(snapshot->key)};
  if (folder.unread.empty()) {
    auto all = co_await index_.members(snapshot->key, snapshot->root, fs::partition_key(folder.id));
    if (!all) leave_out(folder.path, all.error());
    auto& counted = counted_[key.partition_key];
    for (auto& one : std::move(all).value_or(fs::SnapshotMembers())) {
      if (counted.add(one)) folder.unread.push_back(std::move(one));
    }
  }
  const auto rest = folder.unread.end() - std::min<std::ptrdiff_t>(std::ssize(folder.unread), kWalkRows);
  const fs::SnapshotMembers some(rest, folder.unread.end());
  folder.unread.erase(rest, folder.unread.end());
  if (auto unread = std::exchange(folder.unread, {}); !unread.empty())
    left_.emplace_back(folder).unread = std::move(unread);
  const bool is_here = parts_.own.node.has_rows(shard_of(kVolumeHome, key.partition_key));
  const fs::SnapshotIndex::Visit take = [&](const Bytes& sort_key, const Row& row) {
    ++report_.rows_read;
    key.sort_key = sort_key;
    take_row(folder, key, row, is_here ? Census::Rows::kHere : Census::Rows::kElsewhere);
  };
  const auto has_all = co_await index_.fetch(key.partition_key, some, take);
  if (!has_all.value_or(false)) leave_out(folder.path, fs::partial_snapshot().value());
  if (left_.empty() || left_.back().snapshot != snapshot) seen_.erase(snapshot.get());
  co_return Unit{};
}

Task<Unit> NameWalk::read_folder(Folder folder) {
  if (folder.snapshot) co_return co_await read_past_folder(std::move(folder));
  RowKey key{kVolumeHome, fs::partition_key(folder.id)};
  if (parts_.is_of_mounts && fs::is_local(folder.id)) co_return Unit{};
  auto checking = may_list(folder);
  const bool is_open = co_await checking;
  if (!is_open) co_return Unit{};
  const auto most = folder.is_one_row ? 1 : kWalkRows;
  Page page;
  if (!fs::is_local(folder.id)) {
    auto reading = read(key.partition_key, folder.from, most, folder.path);
    page = co_await reading;
  } else {
    if (fs::is_local_top(folder.id) && folder.from.empty() && is_wanted(folder.path)) {
      local_tops_.insert(folder.id);
      auto reading = read_holders(folder);
      (void)co_await reading;
    }
    auto here = parts_.local.and_then([&](const CopySources* local) {
      return local != nullptr ? local->store.scan(kVolumeHome, key.partition_key, folder.from, {.rows = most})
                              : RowPage();
    });
    if (!here) leave_out(folder.path, here.error());
    page.rows = std::move(here).value_or(RowPage());
  }
  const auto& [rows, is_complete] = page.rows;
  if (!is_complete && !folder.is_one_row && !rows.empty()) {
    left_.push_back(folder);
    left_.back().from = rows.back().first + '\0';
  }
  for (const auto& [sort_key, row] : rows) {
    if (folder.is_one_row && sort_key != folder.from) break;
    ++report_.rows_read;
    key.sort_key = sort_key;
    take_row(folder, key, row, page.origin);
  }
  if (left_.empty() || left_.back().snapshot) seen_.erase(nullptr);
  co_return Unit{};
}

void NameWalk::read_keys() {
  const auto& store = parts_.own.store;
  while (key_partition_ + 1 < kPartitions && store.sum(ItemKind::kRow, key_shard(key_partition_)).items == 0) {
    ++key_partition_;
    after_key_.clear();
  }
  const auto page = store.items(ItemKind::kRow, key_shard(key_partition_), after_key_, kWalkRows);
  after_key_ = page && !page->complete ? page->last : Bytes();
  if (after_key_.empty()) ++key_partition_;
  if (!page) return leave_out("keys:", page.error());
  report_.rows_read += page->items.size();
  for (const auto& item : page->items) {
    const auto key = parse_row_key(item.key);
    const auto row = key.and_then([&](const RowKey& at) { return store.get(at); });
    if (!row) leave_out("keys:", row.error());
    for (const auto& version : row.value_or(Row{}).versions) {
      if (!version.tombstone)
        visit_({"", version.value.size(), CountedFile::Kind::kKey}, *key, version, Census::Rows::kHere);
    }
  }
}

Task<Unit> NameWalk::step() {
  if (!has_begun_) co_return co_await begin();
  if (left_.empty()) {
    read_keys();
    co_return Unit{};
  }
  auto reading = read_folder(std::move(left_.back()));
  left_.pop_back();
  co_return co_await reading;
}

}  // namespace kinfs::daemon
