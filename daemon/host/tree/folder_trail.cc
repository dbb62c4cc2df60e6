#include "daemon/host/tree/folder_trail.h"

#include <algorithm>

#include "fs/format/keys.h"
#include "fs/format/place.h"
#include "fs/merge/siblings.h"
#include "fs/rows/folder_way.h"

namespace kinfs::daemon {
namespace {

std::vector<std::string> names_of_path(const std::string& path) {
  return nonempty_parts(fs::split_volume(path).below, '/');
}

fs::DirectoryPlace stored_place(const Reader& store, const fs::DirectoryId& id) {
  return fs::merge_places(store.get({kVolumeHome, fs::partition_key(id), fs::place_key()}).value_or(Row{}));
}

/// Returns the folders of the rows that may show `name`.
std::vector<fs::Shown> folders_near(const Reader& store, const fs::DirectoryId& parent, const std::string& name) {
  std::vector<std::string> rows{name};
  if (const auto sibling = fs::parse_sibling_name(name)) rows.push_back(sibling->plain_name);
  std::vector<fs::Shown> out;
  for (const auto& plain : rows) {
    const auto row = store.get({kVolumeHome, fs::partition_key(parent), fs::sort_key(plain)});
    for (auto& shown : fs::view_of(row.value_or(Row{}), plain).names) {
      if (shown.entry.type == fs::FileType::kDirectory) out.push_back(std::move(shown));
    }
  }
  return out;
}

FolderTrail trail_at(const Reader& store, const std::string& path) {
  FolderTrail out{path, {}};
  const auto top = fs::top_of(fs::split_volume(path).volume);
  for (const auto& name : names_of_path(path)) {
    const auto found = folders_near(store, out.folders.empty() ? top : out.folders.back(), name);
    const auto it =
        std::find_if(found.begin(), found.end(), [&](const fs::Shown& shown) { return shown.name == name; });
    if (it == found.end()) break;
    out.folders.push_back(it->entry.directory_id);
  }
  return out;
}

}  // namespace

std::optional<fs::DirectoryId> FolderTrail::last() const {
  return folders.empty() || folders.size() != names_of_path(path).size() ? std::nullopt : std::optional(folders.back());
}

std::optional<fs::NamePlace> FolderTrail::target() const {
  const auto names = names_of_path(path);
  if (folders.size() + 1 < names.size()) return std::nullopt;
  return fs::NamePlace(folders.empty() ? fs::top_of(fs::split_volume(path).volume) : folders.back(),
                       folders.size() < names.size() ? names.back() : "");
}

std::optional<FolderTrail> follow_folders(const Reader& store, const FolderTrail& known) {
  const auto names = names_of_path(known.path);
  auto folders = known.folders;
  folders.resize(std::min(folders.size(), names.size()));
  while (!folders.empty() && stored_place(store, folders.back()).life.removed) folders.pop_back();
  if (folders.size() < known.folders.size()) {
    if (auto first = trail_at(store, known.first_path); first.last()) return first;
  }
  if (folders.empty()) return trail_at(store, known.path);
  const auto volume = fs::split_volume(known.path).volume;
  const auto top = fs::top_of(volume);
  const auto way = fs::walk_up(folders.back(), [&](const fs::DirectoryId& id) -> std::optional<fs::NamePlace> {
    // A folder has a place once it was moved, or another one was moved below it. Any other one is where it was.
    const auto place = stored_place(store, id);
    const auto at = static_cast<std::size_t>(std::find(folders.begin(), folders.end(), id) - folders.begin());
    if (place.now() == nullptr && at == folders.size()) return std::nullopt;
    const auto move = place.now() != nullptr ? *place.now() : fs::Move{{}, at == 0 ? top : folders[at - 1], names[at]};
    const auto found = folders_near(store, move.parent, move.name);
    const auto it = std::ranges::find(found, id, [](const fs::Shown& shown) { return shown.entry.directory_id; });
    return it == found.end() ? std::nullopt : std::optional(fs::NamePlace{move.parent, it->name});
  });
  if (way.top != top) return std::nullopt;
  auto path = way.path(fs::path_prefix_of(volume));
  for (auto i = folders.size(); i < names.size(); ++i) path.append("/").append(names[i]);
  auto out = trail_at(store, path);
  out.first_path = known.first_path.empty() ? known.path : known.first_path;
  return out;
}

}  // namespace kinfs::daemon
