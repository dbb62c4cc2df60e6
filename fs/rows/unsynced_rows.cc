#include "fs/rows/unsynced_rows.h"

#include <algorithm>
#include <utility>

namespace kinfs::fs {
namespace {

constexpr std::size_t kMaxUnsyncedNames = 4096;  // of one directory
constexpr std::size_t kMaxUnsyncedDirectories = 20'000;
constexpr std::size_t kMaxUnsyncedWays = 4096;

}  // namespace

void UnsyncedRows::put(const DirectoryId& id, const std::string& name, bool synced) {
  if (synced) {
    const auto it = directories_.find(id);
    if (it == directories_.end()) return;
    it->second.names.erase(name);
    if (it->second.empty()) directories_.erase(it);
    return;
  }
  if (directories_.size() >= kMaxUnsyncedDirectories && !directories_.contains(id)) {
    directories_.clear();
    synced_since_.clear();
    ++losses_;
  }
  const auto [it, is_new] = directories_.try_emplace(id);
  auto& rows = it->second;
  if (is_new) rows.all = losses_ != 0 && !synced_since_.contains(id);
  if (rows.all) return;
  rows.names.insert(name);
  if (rows.names.size() <= kMaxUnsyncedNames) return;
  rows.all = true;
  rows.names.clear();
}

UnsyncedRows::Rows UnsyncedRows::take(const DirectoryId& id) {
  const auto it = directories_.find(id);
  if (it == directories_.end()) return {{}, losses_ != 0 && !synced_since_.contains(id)};
  auto rows = std::move(it->second);
  directories_.erase(it);
  return rows;
}

void UnsyncedRows::give_back(const DirectoryId& id, const Rows& rows) {
  for (const auto& name : rows.names) put(id, name, false);
  // After a loss, any directory that is not listed counts as unsynced.
  const bool is_implied = losses_ != 0 && !directories_.contains(id) && !synced_since_.contains(id);
  if (rows.all && !is_implied) directories_[id].all = true;
}

void UnsyncedRows::links(const DirectoryId& id, const DirectoryId& body) {
  if (links_.size() == 2 * kMaxUnsyncedDirectories) links_.pop_front();
  links_.emplace_back(id, body);
}

std::vector<DirectoryId> UnsyncedRows::take_bodies(const DirectoryId& id) {
  std::vector<DirectoryId> out;
  std::erase_if(links_, [&](const auto& link) {
    if (link.first == id) out.push_back(link.second);
    return link.first == id;
  });
  return out;
}

UnsyncedRows::Way& UnsyncedRows::way_to(const DirectoryId& id) {
  if (ways_.use(id) == nullptr) ways_.put(id, {}, 0);
  if (ways_.size() > kMaxUnsyncedWays) ways_.erase(ways_.oldest().key);
  return *ways_.find(id);
}

void UnsyncedRows::named(const RowId& at, const RowPtr& row) {
  for (const auto& shown : row->view.names) {
    if (shown.entry.type != FileType::kDirectory) continue;
    auto& way = way_to(shown.entry.directory_id);
    way.at = at;
    way.name = row;
  }
}

std::vector<std::pair<DirectoryId, UnsyncedRows::Way>> UnsyncedRows::ways_above(DirectoryId id) const {
  std::vector<std::pair<DirectoryId, Way>> out;
  const auto is_it = [&](const auto& one) { return one.first == id; };  // moves of other hosts may have made a loop
  for (const Way* way = ways_.find(id); way != nullptr && std::ranges::none_of(out, is_it); way = ways_.find(id)) {
    out.emplace_back(id, *way);
    if (way->name) id = way->at.directory;
  }
  return out;
}

void UnsyncedRows::way_synced(const DirectoryId& id, const Way& way) {
  if (const auto* now = ways_.find(id); now != nullptr && now->name == way.name) ways_.erase(id);
}

void UnsyncedRows::all_synced(const DirectoryId& id, std::uint64_t since) {
  if (synced_since_.size() >= kMaxUnsyncedDirectories) synced_since_.clear();
  if (losses_ != 0 && losses_ == since) synced_since_.insert(id);
}

}  // namespace kinfs::fs
