#include "daemon/host/tree/row_index.h"

#include <algorithm>
#include <map>

#include "daemon/host/tree/local_holders.h"
#include "fs/format/keys.h"
#include "fs/format/tops.h"
#include "fs/mend/mender.h"
#include "fs/settle/auto_merge.h"
#include "fs/settle/finder.h"
#include "storage/model/record_codec.h"

namespace kinfs::daemon {
namespace {

constexpr std::uint64_t kIndexVersion = 2;  // raise it when index_keys() names other rows
constexpr std::size_t kIndexPageRows = 250;

Bytes index_seal(const NodeMeta& meta) { return CanonicalWriter().u64(kIndexVersion).u64(meta.boot).out(); }

std::vector<Bytes> index_keys(const RowKey& key, const Row& row) {
  using enum IndexList;
  std::vector<Bytes> out;
  if (key.volume != kVolumeHome || row.versions.empty()) return out;
  const auto add = [&](const auto& where) { out.push_back(index_prefix(where) + row_key_bytes(key)); };
  if (fs::Mender::may_concern(key, row)) add(kToMend);
  if (key.partition_key == fs::kTopsPartition) add(kVolumes);
  const auto directory = fs::directory_of(key.partition_key);
  if (!directory) return out;
  if (key.sort_key.empty() &&
      std::ranges::any_of(fs::merge_attributes(row).local_rules.all(), &fs::LocalRule::is_pattern))
    add(kRuled);
  const auto name = fs::name_of(key.sort_key);
  if (name.empty()) return out;
  const auto below = fs::subdirectories_in(row);
  std::ranges::for_each(below, add);
  if (!below.empty()) add(kFolders);
  if (name == fs::kHoldersName) add(kHolders);
  if (row.versions.size() == 1) return out;
  if (fs::UnitMender::may_concern({*directory, std::string(name)}, row, below.size()) || fs::is_contested(row, name))
    add(kContested);
  return out;
}

}  // namespace

RowIndex::RowIndex(Store& store) : store_(store) {
  const auto meta = store.meta().value_or(std::nullopt);
  const auto seal = read(kIndexSealKey, {});
  if (meta && !seal.empty() && seal.front().second == index_seal(*meta)) return;
  bool is_new = !meta;
  for (std::uint16_t p = 0; is_new && p < kPartitions; ++p) is_new = store.sum(ItemKind::kRow, p).items == 0;
  if (!is_new) build_ = Build{};
}

std::vector<RowKey> indexed_holder_rows(const Store& store) {
  const auto prefix = index_prefix(RowIndex::List::kHolders);
  std::vector<RowKey> out;
  for (Bytes from;;) {
    const auto page = store.past(prefix, from, {.rows = kIndexPageRows}).value_or(PastEntries());
    if (page.empty()) return out;
    from = page.back().first + '\0';
    for (const auto& [entry, value] : page) {
      if (auto key = parse_row_key(ByteView(entry).substr(prefix.size()))) out.push_back(std::move(*key));
    }
  }
}

PastEntries RowIndex::read(ByteView prefix, ByteView from) const {
  auto page = store_.past(prefix, from, {.rows = kIndexPageRows});
  has_gaps_ |= !page;
  return std::move(page).value_or(PastEntries());
}

void RowIndex::add_to(Batch& batch, const std::vector<Row>& before) const {
  std::map<Bytes, bool> is_wanted;  // a batch may have several states of one row
  const auto note = [&](const RowKey& key, const Row& row, bool stays) {
    for (auto& entry : index_keys(key, row)) is_wanted[std::move(entry)] = stays;
  };
  for (std::size_t i = 0; i < batch.rows.size(); ++i) {
    note(batch.rows[i].first, before[i], false);
    note(batch.rows[i].first, batch.rows[i].second, true);
  }
  for (const auto& key : batch.erase_rows) note(key, store_.get(key).value_or(Row{}), false);
  for (const auto& [entry, stays] : is_wanted) {
    if (stays) batch.put_past.emplace_back(entry, Bytes());
    if (!stays) batch.drop_past.push_back(entry);
  }
  if (batch.meta && is_built() && !has_gaps_) batch.put_past.emplace_back(kIndexSealKey, index_seal(*batch.meta));
}

void RowIndex::clear_some(Build& build, Batch& batch) const {
  for (auto& [key, value] : read(kIndexPrefix, build.after)) batch.drop_past.push_back(std::move(key));
  build.is_cleared = batch.drop_past.empty();
  build.after = build.is_cleared ? Bytes() : batch.drop_past.back();
}

void RowIndex::index_some(Build& build, Batch& batch) const {
  for (std::size_t rows = 0; build.partition < kPartitions && rows < kIndexPageRows;) {
    const auto page = store_.items(ItemKind::kRow, file_shard(build.partition), build.after, kIndexPageRows);
    has_gaps_ |= !page;
    build.after = page && !page->complete ? page->last : Bytes();
    if (build.after.empty()) ++build.partition;
    if (!page) continue;
    rows += page->items.size();
    for (const auto& item : page->items) {
      const auto key = parse_row_key(item.key);
      if (!key || key->volume != kVolumeHome) continue;
      const auto row = store_.get(*key);
      has_gaps_ |= !row && row.error().code != Errc::kCorrupt;  // the repair of a damaged row is a save
      const auto entries = row ? index_keys(*key, *row) : std::vector{index_prefix(List::kContested) + item.key};
      for (const auto& entry : entries) batch.put_past.emplace_back(entry, Bytes());
    }
  }
}

Result<void> RowIndex::build_some() {
  // A batch without rows would take the space that the store keeps for removals.
  if (store_.usage().full) return fail(Errc::kNoSpace, "the disk is too full for the index of rows");
  auto build = *build_;
  Batch batch;
  if (!build.is_cleared) clear_some(build, batch);
  if (build.is_cleared) index_some(build, batch);
  const bool is_last = build.partition == kPartitions;
  const auto meta = is_last && !has_gaps_ ? store_.meta().value_or(std::nullopt) : std::nullopt;
  if (meta) batch.put_past.emplace_back(kIndexSealKey, index_seal(*meta));
  return store_.apply(batch).map([&] { build_ = is_last ? std::nullopt : std::optional(std::move(build)); });
}

Result<std::vector<RowKey>> RowIndex::next(Cursor& cursor) {
  std::vector<RowKey> out;
  if (!is_built()) return build_some().map([&] { return out; });
  const auto prefix = index_prefix(cursor.list);
  const auto page = read(prefix, cursor.from);
  cursor.is_done = page.empty();
  if (!cursor.is_done) cursor.from = page.back().first + '\0';
  for (const auto& [entry, value] : page) {
    if (auto key = parse_row_key(ByteView(entry).substr(prefix.size()))) out.push_back(std::move(*key));
  }
  return out;
}

std::vector<fs::RowId> RowIndex::names_of(const fs::DirectoryId& directory) const {
  const auto prefix = index_prefix(directory);
  std::multimap<Hlc, fs::RowId> by_clock;
  for (const auto& [entry, value] : read(prefix, {})) {
    const auto key = parse_row_key(ByteView(entry).substr(prefix.size()));
    const auto parent = key ? fs::directory_of(key->partition_key) : std::nullopt;
    if (!parent) continue;
    const auto row = store_.get(*key);
    if (row && std::ranges::count(fs::subdirectories_in(*row), directory) == 0) continue;
    by_clock.emplace(row ? row->latest() : Hlc{}, fs::RowId{*parent, std::string(fs::name_of(key->sort_key))});
  }
  std::vector<fs::RowId> out;
  out.reserve(by_clock.size());
  for (auto& [clock, at] : by_clock) out.push_back(std::move(at));
  return out;
}

std::vector<std::string> RowIndex::folders_in(const fs::DirectoryId& directory) const {
  const auto prefix = index_prefix(List::kFolders) + row_key_bytes({kVolumeHome, fs::partition_key(directory), {}});
  std::vector<std::string> out;
  for (auto page = read(prefix, {}); !page.empty(); page = read(prefix, page.back().first + '\0')) {
    for (const auto& [entry, value] : page) out.emplace_back(fs::name_of(ByteView(entry).substr(prefix.size())));
  }
  return out;
}

}  // namespace kinfs::daemon
