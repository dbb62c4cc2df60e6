#include "daemon/host/tree/folder_choices.h"

#include "fs/format/links.h"
#include "fs/rows/folder_way.h"

namespace kinfs::daemon {

Result<void> FolderChoices::pin(const std::string& path) {
  follow();
  is_current_ = false;
  auto done = pins_.add(path);
  const auto below = path.ends_with('/') ? path : path + "/";
  for (const auto& one : std::set(evicted())) {
    if (done && (one == path || one.starts_with(below))) done = evictions_.remove(one);
  }
  return done;
}

Result<void> FolderChoices::unpin(const std::string& path) {
  follow();
  is_current_ = false;
  if (!evicted().contains(path)) return pins_.remove(path);
  auto done = evictions_.remove(path);
  return done && pins_.paths().contains(path) ? pins_.remove(path) : done;
}

Result<void> FolderChoices::evict(const std::string& path, std::int64_t at) {
  follow();
  is_current_ = false;
  auto done = evictions_.add(path);
  if (!done) return done;
  const auto below = path.ends_with('/') ? path : path + "/";
  for (const auto& one : evicted()) {
    if (one == path || one.starts_with(below)) evicted_at_[one] = at;
  }
  return pins_.paths().contains(path) ? pins_.remove(path) : done;
}

void FolderChoices::follow() {
  if (evicted().empty() || std::exchange(is_current_, true)) return;
  chosen_.clear();
  last_folder_.reset();
  for (const auto& trail : evictions_.follow(store_)) {
    const auto target = trail.target();
    if (!target) continue;
    const bool is_volume = target->second.empty() && fs::is_top(target->first);
    chosen_[*target] = {is_volume ? FileChoice::kOnDemand : FileChoice::kEvicted, evicted_at_[trail.path]};
  }
  for (const auto& trail : pins_.follow(store_)) {
    if (const auto target = trail.target()) chosen_[*target] = {FileChoice::kPinned};
  }
}

bool FolderChoices::is_found(const std::string& path) const {
  const auto trail = follow_folders(store_, {path});
  const auto target = trail ? trail->target() : std::nullopt;
  if (!target) return false;
  const auto& [folder, name] = *target;
  if (name.empty()) return true;
  const auto row = store_.get({kVolumeHome, fs::partition_key(folder), fs::sort_key(name)});
  return !fs::view_of(row.value_or(Row{}), name).names_of_all_hosts().empty();
}

/// Goes by the ids of folders, since their paths are wrong until all rows of a move have arrived.
FolderChoices::Chosen FolderChoices::of_name(const fs::NamePlace& name) {
  if (const auto own = chosen_.find(name); own != chosen_.end()) return own->second;
  if (last_folder_ && last_folder_->first == name.first) return last_folder_->second;
  const auto place_of = [this](const fs::DirectoryId& id) {
    return chosen_.contains({id, ""}) ? std::nullopt : fs::last_of(index_.names_of(id));
  };
  const auto way = fs::walk_up(name.first, place_of, SIZE_MAX);
  const auto own = chosen_.find({way.top, ""});
  if (own == chosen_.end() && !way.is_whole()) return {FileChoice::kUnknown};
  return last_folder_.emplace(name.first, own != chosen_.end() ? own->second : Chosen{}).second;
}

FolderChoices::Chosen FolderChoices::of(const RowKey& key, const fs::View& view) {
  const auto folder = fs::directory_of(key.partition_key);
  if (evicted().empty() || !folder) return {};
  follow();
  if (view.links.empty()) return of_name({*folder, std::string(fs::name_of(key.sort_key))});
  Chosen out{FileChoice::kUnknown};
  for (const auto& [dot, link] : view.links) out = std::ranges::min(out, of_name(link.place), {}, &Chosen::choice);
  return out;
}

}  // namespace kinfs::daemon
