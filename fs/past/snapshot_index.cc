#include "fs/past/snapshot_index.h"

#include <algorithm>

#include "fs/format/entry.h"
#include "fs/format/keys.h"

namespace kinfs::fs {
namespace {

constexpr std::size_t kDirectoryKeyBytes = 1 + sizeof(DirectoryId);
constexpr std::size_t kUsualNodeEntries = 32, kMostNodeEntries = 128;
constexpr std::size_t kLeastFetchedRows = 32;  // a request costs more than some needless rows
constexpr std::size_t kNodeCacheBytes = 32 << 20;

Bytes key_of_node(ByteView hash) { return Bytes("i").append(hash); }

bool ends_node(const IndexNode& node) {
  const auto hash = md5(node.entries.back().key);
  const auto count = node.entries.size();
  return count == kMostNodeEntries || (count > 1 && hash.at(node.level % hash.size()) % kUsualNodeEntries == 0);
}

Task<Result<RowPage>> scan_store(const RowReader* store, Bytes partition_key, Bytes from, ScanLimit limit) {
  co_return store->scan(kVolumeHome, partition_key, from, limit);
}

}  // namespace

Bytes pool_of_host(NodeId host) { return kSnapshotPrefix + id_in_hex(host); }

Bytes pool_of(ByteView snapshot) {
  return Bytes(snapshot.substr(0, snapshot.find('/', ByteView(kSnapshotPrefix).size())));
}

Bytes prefix_in_snapshot(const NamePlace& place) { return partition_key(place.first) + place.second + '\0'; }

Bytes prefix_in_snapshot(const DirectoryId& directory, const PastVersion& record) {
  return prefix_in_snapshot({directory, record.name}).append(bytes_view(file_id(record.version.event)));
}

/// A gap beside the content is older too. Daemons make another one if an order to forget still covers the record.
const Version* version_in_pool(const Row& row) {
  const Version* out = nullptr;
  for (const auto& version : row.versions) {
    if (version.tombstone) continue;
    if (out == nullptr || unpack<PastVersion>(out->value).value_or(PastVersion{}).is_gap()) out = &version;
  }
  return out;
}

std::optional<std::pair<DirectoryId, PastVersion>> record_in_snapshot(ByteView sort_key, const Row& row) {
  const auto directory = directory_of(sort_key.substr(0, kDirectoryKeyBytes));
  const auto* version = version_in_pool(row);
  if (!directory || version == nullptr) return std::nullopt;
  auto record = unpack<PastVersion>(version->value);
  if (!record) return std::nullopt;
  return std::pair(*directory, std::move(*record));
}

std::optional<DirectoryId> directory_below(const PastVersion& record) {
  if (record.name.empty()) return std::nullopt;
  const auto entry = decode_entry(record.version.value).value_or(Entry{});
  return entry.type == FileType::kDirectory ? entry.directory_id : entry.body;
}

tl::unexpected<Error> partial_snapshot() {
  return fail(Errc::kUnavailable, "a part of the snapshot has not reached this host; run `kinfs sync`");
}

std::string_view SnapshotMember::name() const {
  const auto rest = ByteView(key).substr(std::min(key.size(), kDirectoryKeyBytes));
  return rest.substr(0, rest.find('\0'));
}

std::vector<std::pair<Bytes, Bytes>> build_index(SnapshotMembers members) {
  std::vector<std::pair<Bytes, Bytes>> out;
  for (IndexNode node;; ++node.level) {
    SnapshotMembers above;
    const auto end_node = [&] {
      auto value = pack(node);
      const Bytes hash(bytes_view(short_sha256(value)));
      above.push_back({node.entries.empty() ? Bytes() : node.entries.back().key, hash});
      out.emplace_back(key_of_node(hash), std::move(value));
      node.entries.clear();
    };
    for (auto& member : members) {
      node.entries.push_back(std::move(member));
      if (ends_node(node)) end_node();
    }
    if (!node.entries.empty() || above.empty()) end_node();
    if (above.size() == 1) return out;
    members = std::move(above);
  }
}

SnapshotIndex::SnapshotIndex(const RowReader& store) : scan_(std::bind_front(scan_store, &store)) {}

Task<Result<SnapshotIndex::NodePtr>> SnapshotIndex::node(Bytes pool, Bytes key) {
  if (const auto* known = nodes_.use(pool + key)) co_return *known;
  const ScanLimit one{.rows = 1};
  auto page = co_await scan_(pool, key, one);
  if (!page) co_return pass(std::move(page));
  const bool is_there = !page->rows.empty() && page->rows.front().first == key;
  const auto* version = is_there ? version_in_pool(page->rows.front().second) : nullptr;
  if (version == nullptr) co_return partial_snapshot();
  // Only its hash keeps a node from being its own descendant.
  if (key_of_node(bytes_view(short_sha256(version->value))) != key) co_return corrupt("a snapshot's index is damaged");
  auto read = unpack<IndexNode>(version->value);
  if (!read) co_return pass(std::move(read));
  const NodePtr out = std::make_shared<IndexNode>(std::move(*read));
  nodes_.put(pool + key, out, 2 * version->value.size());
  while (nodes_.bytes() > kNodeCacheBytes) nodes_.erase(nodes_.oldest().key);
  co_return out;
}

Task<Result<SnapshotMembers>> SnapshotIndex::members(Bytes snapshot, Bytes root, Bytes prefix, std::set<Bytes>* nodes) {
  const auto pool = pool_of(snapshot);
  if (pool == snapshot) co_return co_await counted_members(pool, prefix);
  if (root.empty()) co_return fail(Errc::kUnavailable, "the snapshot is not finished");
  SnapshotMembers out;
  for (std::vector left(1, root); !left.empty();) {
    const auto key = std::move(left.back());
    left.pop_back();
    if (nodes != nullptr && !nodes->insert(key).second) continue;
    const auto read = co_await node(pool, key);
    if (!read) co_return tl::unexpected(read.error());
    const auto& [level, entries] = **read;
    const auto first = std::ranges::lower_bound(entries, prefix, {}, &SnapshotMember::key);
    auto end = std::find_if(first, entries.end(), [&](const auto& one) { return !one.key.starts_with(prefix); });
    if (level == 0) {
      out.insert(out.end(), first, end);
      continue;
    }
    if (end != entries.end()) ++end;  // that child ends beyond the prefix, and may begin with it
    while (end != first) left.push_back(key_of_node((--end)->below));
  }
  co_return out;
}

Task<Result<SnapshotMembers>> SnapshotIndex::counted_members(Bytes pool, Bytes prefix) {
  SnapshotMembers out;
  std::optional<std::uint64_t> count;
  for (auto from = prefix; from.starts_with(prefix) && count != out.size();) {
    const ScanLimit limit{.rows = std::min(count ? *count - out.size() : out.size() + 1, ScanLimit().rows)};
    auto page = co_await scan_(pool, from, limit);
    if (!page) co_return pass(std::move(page));
    for (const auto& [key, row] : page->rows) {
      const auto* version = key.starts_with(prefix) ? version_in_pool(row) : nullptr;
      if (version == nullptr) continue;
      if (key.size() > kDirectoryKeyBytes) out.push_back({key, {}});
      if (key.size() == kDirectoryKeyBytes && version->value.size() == sizeof(*count))
        count = read_be64(version->value);
    }
    from = page->complete || page->rows.empty() ? Bytes() : page->rows.back().first + '\0';
  }
  if (prefix.size() == kDirectoryKeyBytes && count != out.size()) co_return partial_snapshot();
  co_return out;
}

/// The pool may have many other rows between the wanted ones, so a page shrinks towards twice the last one's
/// wanted part.
Task<Result<bool>> SnapshotIndex::fetch(Bytes pool, std::span<const SnapshotMember> wanted, Visit visit) {
  auto missing = wanted.size();
  for (auto rows = ScanLimit().rows; !wanted.empty();) {
    const ScanLimit limit{.rows = std::min({rows, wanted.size(), ScanLimit().rows})};
    auto page = co_await scan_(pool, wanted.front().key, limit);
    if (!page) co_return pass(std::move(page));
    const auto before = missing;
    for (const auto& [key, row] : page->rows) {
      for (; !wanted.empty() && wanted.front().key <= key; wanted = wanted.subspan(1)) {
        if (wanted.front().key != key || !row.is_live()) continue;
        --missing;
        visit(key, row);
      }
    }
    if (page->complete || page->rows.empty()) break;
    rows = std::max(kLeastFetchedRows, 2 * (before - missing));
  }
  co_return missing == 0;
}

}  // namespace kinfs::fs
