#include "daemon/host/tree/conflict_index.h"

#include <map>

#include "fs/format/keys.h"
#include "fs/format/links.h"

namespace kinfs::daemon {
namespace {

constexpr std::size_t kMostContested = 20'000;

struct IndexedRows : fs::SearchedRows {
  explicit IndexedRows(const Reader& own) : store(own) {}
  std::set<std::string> leads(const fs::DirectoryId& directory) override { return names[directory]; }
  Row row(const fs::RowId& id) override {
    auto stored = store.get({kVolumeHome, fs::partition_key(id.directory), fs::sort_key(id.name)});
    has_failed |= !stored;
    return std::move(stored).value_or(Row{});
  }

  const Reader& store;
  std::map<fs::DirectoryId, std::set<std::string>> names;
  bool has_failed = false;
};

}  // namespace

void ConflictIndex::saved(const Batch& batch) {
  for (const auto& [key, row] : batch.rows) note(key, row);
  for (const auto& key : batch.erase_rows) note(key, {});
}

void ConflictIndex::note(const RowKey& key, const Row& row) {
  unreadable_.erase(key);
  const auto directory = key.volume == kVolumeHome ? fs::directory_of(key.partition_key) : std::nullopt;
  if (!directory || fs::is_local(*directory)) return;
  const fs::RowId at{*directory, std::string(fs::name_of(key.sort_key))};
  if (key.sort_key.empty()) {
    ++changes_;  // other users may have asked for merges, or have got rights
  } else if (at.name.empty()) {
    ++changes_;  // the directory may have moved
  } else if (fs::is_contested(row, at.name)) {
    contested_.insert(at);
    ++changes_;
  } else {
    if (contested_.erase(at) != 0 || at.name == fs::kBodyName) ++changes_;  // a sibling may point to a body
  }
}

bool ConflictIndex::build_some() {
  const auto keys = rows_.next(cursor_);
  if (!keys) return false;
  for (const auto& key : *keys) {
    if (const auto row = store_.get(key)) {
      note(key, *row);
    } else {
      unreadable_.insert(key);
    }
  }
  return true;
}

Result<settle::Findings> ConflictIndex::find(const settle::Search& search) const {
  if (!is_built()) return fail(Errc::kUnsupported, "the daemon has just started");
  if (contested_.size() > kMostContested) return fail(Errc::kUnsupported, "there are too many conflicts");
  IndexedRows rows(store_);
  rows.reader = self_;
  std::vector<fs::RowId> left;
  for (const auto& at : contested_) {
    if (at.name != fs::kBodyName) {
      left.push_back(at);
      continue;
    }
    for (const auto& [dot, link] : fs::view_of(rows.row(at), at.name).links)
      left.push_back({link.place.first, link.place.second});
  }
  while (!left.empty()) {
    const auto [names, is_new] = rows.names.try_emplace(left.back().directory);
    names->second.insert(left.back().name);
    left.pop_back();
    if (is_new) std::ranges::move(rows_.names_of(names->first), std::back_inserter(left));
  }
  auto found = fs::find_conflicts(rows, search);
  if (rows.has_failed || rows_.has_gaps() || !unreadable_.empty())
    return fail(Errc::kUnsupported, "this host has damaged rows");
  return found;
}

}  // namespace kinfs::daemon
