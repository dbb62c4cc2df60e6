#include "daemon/host/copies/file_paths.h"

#include <fmt/format.h>

#include "fs/format/fields.h"
#include "fs/format/links.h"
#include "fs/merge/siblings.h"
#include "fs/past/control.h"
#include "fs/past/snapshots.h"

namespace kinfs::daemon {

std::string with_own_host(std::string name, const fs::Entry& entry) {
  return entry.own_file ? name + kOwnHostWords + entry.own_file->host_name + ")" : std::move(name);
}

std::vector<RowFile> files_with_blocks(const RowKey& key, const Row& row) {
  std::vector<RowFile> out;
  if (key.volume != kVolumeHome || !row.has_blocks()) return out;
  if (key.partition_key.starts_with(fs::kSnapshotPrefix)) {
    const auto found = fs::record_in_snapshot(key.sort_key, row);
    if (!found || !fs::version_in_pool(row)->tree) return out;
    const auto& record = found->second;
    const auto name = with_own_host(record.name, fs::decode_entry(record.version.value).value_or(fs::Entry{}));
    out.push_back({{found->first, name}, *fs::version_in_pool(row), record.size, key});
  } else if (const auto directory = fs::directory_of(key.partition_key)) {
    const auto view = fs::view_of(row, fs::name_of(key.sort_key));
    for (const auto& shown : fs::View(view).names_of_all_hosts()) {
      if (!shown.version.tree) continue;
      auto& file = out.emplace_back(
          RowFile{{*directory, with_own_host(shown.name, shown.entry)}, shown.version, shown.entry.size});
      if (view.links.empty()) continue;
      file.body = std::exchange(file.place, view.links.front().second.place);
      file.place.second = fs::linked_name(shown, file.place.second);
    }
  }
  return out;
}

std::string snapshot_path(const std::string& top, const std::string& name) {
  return fmt::format("{}/{}/at/{}", top, fs::kPastFolder, name);
}

std::optional<fs::NamePlace> FilePaths::name_of(const fs::DirectoryId& folder) const {
  std::optional<fs::NamePlace> latest;
  for (const auto& at : index_.names_of(folder)) {
    const auto row = store_.get({kVolumeHome, fs::partition_key(at.directory), fs::sort_key(at.name)});
    if (!row) latest = {at.directory, at.name};
    for (const auto& shown : fs::view_of(row.value_or(Row{}), at.name).names_of_all_hosts()) {
      if (shown.entry.directory_id == folder) latest = {at.directory, shown.name};
    }
  }
  return latest;
}

std::optional<std::string> FilePaths::of_top(const fs::DirectoryId& top) const {
  const auto page = store_.scan(kVolumeHome, fs::kTopsPartition, {}, {}).value_or(RowPage());
  for (const auto& volume : fs::volumes_in(page.rows)) {
    if (fs::top_of(volume) == top) return fs::path_prefix_of(volume);
  }
  return std::nullopt;
}

std::optional<std::string> FilePaths::of_folder(const fs::DirectoryId& folder) {
  const auto [known, is_new] = folders_.try_emplace(folder);
  if (!is_new) return known->second;
  // A file without a path counts as removed, so no folder is too deep.
  const auto way = fs::walk_up(folder, std::bind_front(&FilePaths::name_of, this), SIZE_MAX);
  const auto top = !fs::is_local_top(way.top) ? of_top(way.top)
                   : shared_ != nullptr       ? shared_->of_folder(way.top)
                                              : std::string();
  if (top) known->second = way.path(*top);
  return known->second;
}

fs::NamePlace FilePaths::first_link(const fs::NamePlace& row) const {
  const auto view = row.second == fs::kBodyName ? view_at(row) : fs::View();
  return view.links.empty() ? row : view.links.front().second.place;
}

fs::FolderWay FilePaths::last_way_to(const fs::NamePlace& row) const {
  return fs::walk_up(first_link(row).first, [this](const fs::DirectoryId& id) -> std::optional<fs::NamePlace> {
    if (auto name = name_of(id)) return name;
    const auto place =
        fs::merge_places(store_.get({kVolumeHome, fs::partition_key(id), fs::place_key()}).value_or(Row{}));
    if (const auto* last = place.now()) return fs::NamePlace{last->parent, last->name};
    return std::nullopt;
  });
}

std::string FilePaths::last_path(fs::NamePlace row) const {
  row = first_link(row);
  const auto way = last_way_to(row);
  return way.path(of_top(way.top).value_or(fs::kUnknownFolders)) + "/" + row.second;
}

std::optional<std::string> FilePaths::in_snapshot(const RowFile& file) const {
  fs::SnapshotIndex index(store_);
  const auto members = [&index](const fs::Snapshot& one, const Bytes& prefix) {
    return fs::at_once(index.members(one.key, one.root, prefix));
  };
  const auto all = fs::snapshots_in(store_, file.record->partition_key).value_or(std::vector<fs::Snapshot>());
  // A snapshot whose index cannot be read may have the record.
  const auto snapshot = std::ranges::find_if(all, [&](const fs::Snapshot& one) {
    return one.is_whole && !members(one, file.record->sort_key).value_or(fs::SnapshotMembers(1)).empty();
  });
  const auto top = snapshot != all.end() ? of_top(snapshot->way.front().place.first) : std::nullopt;
  if (!top) return std::nullopt;
  // The index knows only the present names, so each of them is looked up in the snapshot.
  const auto way = fs::walk_up(file.place.first, [&](const fs::DirectoryId& id) -> std::optional<fs::NamePlace> {
    auto name = name_of(id);
    if (!name) return std::nullopt;
    for (const auto& one : members(*snapshot, fs::prefix_in_snapshot(*name)).value_or(fs::SnapshotMembers())) {
      const auto row = store_.get({kVolumeHome, file.record->partition_key, one.key}).value_or(Row{});
      if (const auto found = fs::record_in_snapshot(one.key, row); found && fs::directory_below(found->second) == id)
        return name;
    }
    return std::nullopt;
  });
  const auto folder = way.path(snapshot_path(*top, snapshot->name) + (way.is_whole() ? "" : "/..."));
  return file.place.second == fs::kBodyName ? folder : folder + "/" + file.place.second;
}

fs::View FilePaths::view_at(const fs::NamePlace& place) const {
  const auto row = store_.get({kVolumeHome, fs::partition_key(place.first), fs::sort_key(place.second)});
  return fs::view_of(row.value_or(Row{}), place.second);
}

/// A link names only the row of its pointer. The pointer may be a sibling there, or be gone already.
std::optional<std::string> FilePaths::of_linked(const fs::NamePlace& body) {
  const auto view = view_at({body.first, fs::kBodyName});
  const auto* shown = view.find(body.second);
  if (shown == nullptr) return std::nullopt;
  for (const auto& [dot, link] : view.links) {
    const auto folder = of_folder(link.place.first);
    for (const auto& pointer : view_at(link.place).names) {
      if (folder && pointer.entry.body == body.first) return *folder + "/" + fs::linked_name(*shown, pointer.name);
    }
  }
  return std::nullopt;
}

std::optional<std::string> FilePaths::of(const RowFile& file) {
  if (file.record) return in_snapshot(file);
  if (auto path = file.body ? of_linked(*file.body) : std::nullopt) return path;
  const auto folder = of_folder(file.place.first);
  return folder ? std::optional(*folder + "/" + file.place.second) : std::nullopt;
}

}  // namespace kinfs::daemon
