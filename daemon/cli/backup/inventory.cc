#include "daemon/cli/backup/inventory.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <unordered_set>

#include "daemon/cli/common/process.h"
#include "daemon/cli/tree/open_path.h"

namespace kinfs::daemon {
namespace {

using VisitListed = std::function<void(std::string path, std::string identity)>;

/// A name that vanishes during the walk may have been renamed, so its folder is listed again.
void walk_inventory(const OpenPath& folder, dev_t device, const VisitListed& visit) {
  constexpr int kMostListings = 10;
  std::set<std::string> done, vanished;
  for (int listing = 1; listing <= kMostListings && (listing == 1 || !vanished.empty()); ++listing) {
    vanished.clear();
    for (const auto& name : folder.names().value_or(std::vector<std::string>())) {
      if (done.contains(name) || interrupted()) continue;
      const auto st = folder.status(name);
      const auto inner = st && S_ISDIR(st->st_mode) ? folder.open_folder(name) : fail(Errc::kInvalid, "");
      if (!st || (!inner && inner.error().code == Errc::kNotFound)) {
        vanished.insert(name);
        continue;
      }
      done.insert(name);
      if (st->st_dev != device || S_ISSOCK(st->st_mode)) continue;
      visit(folder.path_of(name), fmt::format("{}:{}", device, st->st_ino));
      if (inner) walk_inventory(*inner, device, visit);
    }
  }
  for (const auto& name : vanished) visit(folder.path_of(name), folder.path_of(name));
}

void walk_inventory(const std::vector<std::string>& folders, const VisitListed& visit) {
  for (const auto& path : folders) {
    const auto top = OpenPath::folder(path);
    if (const auto st = top.and_then([](const OpenPath& one) { return one.status(); }))
      walk_inventory(*top, st->st_dev, visit);
  }
}

void add_unless_below_last(std::vector<std::string>& paths, const std::string& path) {
  if (paths.empty() || !path.starts_with(paths.back() + "/")) paths.push_back(path);
}

}  // namespace

std::size_t hash_of_path(const std::string& path) {
  constexpr std::string_view kReplacement = "\uFFFD";
  auto text = Json(path).dump(-1, ' ', false, Json::error_handler_t::ignore);
  for (auto at = text.find(kReplacement); at != std::string::npos; at = text.find(kReplacement, at))
    text.erase(at, kReplacement.size());
  return std::hash<std::string>()(text);
}

Inventory::Inventory(std::vector<std::string> folders) : folders_(std::move(folders)) {
  walk_inventory(folders_, [this](std::string path, std::string identity) {
    listed_.push_back({std::move(path), std::move(identity)});
  });
}

Result<Inventory::Gaps> Inventory::gaps_of(const Restic& restic, const std::string& snapshot) const {
  std::unordered_set<std::size_t> saved;
  auto read = restic.list(snapshot, [&saved](const std::string& path) { saved.insert(hash_of_path(path)); });
  if (!read) return pass(std::move(read));
  std::unordered_set<std::string> unsaved, found;
  for (const auto& one : listed_) {
    if (!saved.contains(hash_of_path(one.path))) unsaved.insert(one.identity);
  }
  Gaps out;
  if (unsaved.empty()) return out;
  walk_inventory(folders_, [&](const std::string& path, const std::string& identity) {
    if (!unsaved.contains(identity)) return;
    found.insert(identity);
    if (!saved.contains(hash_of_path(path))) add_unless_below_last(out.missed, path);
  });
  for (const auto& one : listed_) {
    if (unsaved.contains(one.identity) && !found.contains(one.identity)) add_unless_below_last(out.removed, one.path);
  }
  return out;
}

}  // namespace kinfs::daemon
