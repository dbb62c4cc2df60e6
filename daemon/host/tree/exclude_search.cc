#include "daemon/host/tree/exclude_search.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "fs/rows/folder_way.h"
#include "fs/rows/link_rows.h"
#include "fs/settle/permission.h"

namespace kinfs::daemon {
namespace {

constexpr int kMostLinksFollowed = 40;  // as in Linux

const fs::Entry* plain_entry(const fs::RowPtr& row) {
  const auto* plain = row ? row->view.plain() : nullptr;
  return plain != nullptr ? &plain->entry : nullptr;
}

}  // namespace

fs::RowPtr ExcludeSearch::stored(const fs::RowId& at) {
  read_.insert(at);
  auto state = std::make_shared<fs::RowState>();
  state->row = store_.get({kVolumeHome, fs::partition_key(at.directory), fs::sort_key(at.name)}).value_or(Row{});
  if (!at.name.empty()) state->view = fs::view_of(state->row, at.name);
  return state;
}

std::optional<std::vector<ExcludeFile>> ExcludeSearch::around(const fs::DirectoryId& folder) {
  const auto place_of = [this](const fs::DirectoryId& id) {
    const auto names = index_.names_of(id);
    read_.insert(names.begin(), names.end());
    return fs::last_of(names);
  };
  const auto way = fs::walk_up(folder, place_of, SIZE_MAX);
  if (!way.is_whole()) return std::nullopt;
  tree_ = {way.top};
  for (const auto& [id, name] : way.folders) tree_.push_back(id);
  std::vector<ExcludeFile> out;
  // An outer repository may track files in an inner one.
  for (std::string below; !tree_.empty(); tree_.pop_back()) {
    if (auto file = of_working_tree(below)) out.push_back(std::move(*file));
    if (tree_.size() > 1) below.insert(0, way.folders[tree_.size() - 2].second + '/');
  }
  return out;
}

ExcludeSearch::End ExcludeSearch::name_in(Folders folders, const std::string& name) {
  const fs::RowId at{folders.back(), name};
  auto row = stored(at);
  const auto file = fs::row_of_file(at, row->view);
  return {std::move(folders), file, file == at ? std::move(row) : stored(file)};
}

std::optional<fs::DirectoryAttributes> ExcludeSearch::allowing(const fs::DirectoryId& folder, unsigned wanted) {
  auto attributes = fs::attributes_of_folder(folder, stored({folder, ""})->row);
  const fs::Permission permission(user_, folder, attributes);
  if (!permission.allows(wanted) || ((wanted & W_OK) != 0 && !permission.acts_as_owner())) return std::nullopt;
  return attributes;
}

std::optional<ExcludeSearch::End> ExcludeSearch::follow(Folders from, std::string path) {
  for (int links = 0; !path.empty();) {
    const auto slash = std::min(path.find('/'), path.size());
    const auto name = path.substr(0, slash);
    const bool is_last = slash == path.size();
    path.erase(0, slash + 1);
    if (name.empty() || name == ".") continue;
    // The owner reaches the working tree, perhaps through the folder of a group.
    if (std::ranges::count(tree_, from.back()) == 0 && !allowing(from.back(), X_OK)) return std::nullopt;
    if (name == "..") {
      from.pop_back();
      if (from.empty()) return std::nullopt;
      continue;
    }
    if (name.size() > fs::kMaxNameBytes) return std::nullopt;
    auto end = name_in(from, name);
    const auto* entry = plain_entry(end.row);
    if (entry != nullptr && entry->type == fs::FileType::kSymlink) {
      if (entry->uid != user_.uid() || entry->content.starts_with('/') || ++links > kMostLinksFollowed)
        return std::nullopt;
      path.insert(0, is_last ? entry->content : entry->content + '/');
    } else if (entry != nullptr && entry->type == fs::FileType::kDirectory) {
      if (entry->unreadable || fs::is_local(entry->directory_id)) return std::nullopt;
      from.push_back(entry->directory_id);
    } else {
      return is_last ? std::optional(std::move(end)) : std::nullopt;
    }
  }
  return End{std::move(from)};
}

std::optional<ExcludeSearch::Folders> ExcludeSearch::follow_pointer(const Folders& from, const End& pointer,
                                                                    std::string_view prefix) {
  const auto* file = plain_entry(pointer.row);
  if (file == nullptr || file->uid != user_.uid() || !file->content.starts_with(prefix)) return std::nullopt;
  auto path = file->content.substr(prefix.size());
  path.erase(path.find_last_not_of("\r\n") + 1);
  const auto repository_at = [this](const Folders& start, const std::string& below) -> std::optional<Folders> {
    auto end = follow(start, below + '/');
    if (!end || plain_entry(name_in(end->folders, "HEAD").row) == nullptr) return std::nullopt;
    return std::move(end->folders);
  };
  if (!path.starts_with('/')) return repository_at(from, path);
  // The path begins with a mount point, which the daemon does not know.
  for (std::size_t slash = 0; slash != std::string::npos; slash = path.find('/', slash + 1)) {
    if (auto found = repository_at({from.front()}, path.substr(slash))) return found;
  }
  return std::nullopt;
}

std::optional<ExcludeFile> ExcludeSearch::of_working_tree(const std::string& below) {
  const auto name = name_in(tree_, ".git");
  const auto* entry = plain_entry(name.row);
  if (entry == nullptr) return std::nullopt;
  user_.set_uid(entry->uid);
  if (entry->type == fs::FileType::kDirectory) {
    const auto own = stored({entry->directory_id, ""});
    if (!own->row.is_live()) return std::nullopt;
    user_.set_uid(fs::merge_attributes(own->row).uid);
  }
  user_.set_is_root(user_.uid() == 0);
  const auto git = follow(tree_, ".git");
  if (!git) return std::nullopt;
  // A submodule or a further working tree has a file there.
  auto repository = git->row ? follow_pointer(tree_, *git, "gitdir: ") : git->folders;
  if (!repository) return std::nullopt;
  const auto own = *repository;
  if (const auto common = follow(*repository, "commondir"); common && plain_entry(common->row) != nullptr)
    repository = follow_pointer(*repository, *common, "");
  auto out = repository ? in_repository(*repository) : std::nullopt;
  if (!out || below.starts_with(".git/")) return out;
  out->below = below;
  const auto index = name_in(own, "index").row;
  if (const auto* file = plain_entry(index); file != nullptr && fs::Permission(user_, *file).allows(R_OK))
    out->with_index = own.back();
  return out;
}

std::optional<ExcludeFile> ExcludeSearch::in_repository(const Folders& repository) {
  const bool lacks_info = plain_entry(name_in(repository, "info").row) == nullptr;
  const auto end = follow(repository, lacks_info ? "info" : "info/exclude");
  if (!end || !end->row) return std::nullopt;
  ExcludeFile out{end->at, end->row, lacks_info};
  if (const auto* file = plain_entry(end->row)) {
    const fs::Permission permission(user_, *file);
    const bool is_text = file->type == fs::FileType::kRegular && !file->unreadable && !file->body;
    if (!is_text || !permission.acts_as_owner() || !permission.allows(R_OK | W_OK)) return std::nullopt;
    return out;
  }
  const auto head = name_in(repository, "HEAD").row;
  auto folder = allowing(end->folders.back(), W_OK | X_OK);
  if (plain_entry(head) == nullptr || !folder || fs::is_body(end->at) || !end->row->view.unseen.empty())
    return std::nullopt;
  out.folder = std::move(*folder);
  out.was_removed = end->row->row.latest() > head->row.latest();
  return out;
}

}  // namespace kinfs::daemon
