#include "fs/rows/unsynced_rows.h"

#include <utility>

namespace kinfs::fs {
namespace {

constexpr std::size_t kMaxUnsyncedNames = 4096;  // of one directory
constexpr std::size_t kMaxUnsyncedDirectories = 20'000;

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

void UnsyncedRows::all_synced(const DirectoryId& id, std::uint64_t since) {
  if (synced_since_.size() >= kMaxUnsyncedDirectories) synced_since_.clear();
  if (losses_ != 0 && losses_ == since) synced_since_.insert(id);
}

}  // namespace kinfs::fs
