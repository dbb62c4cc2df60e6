#include "daemon/cli/common/tree_walk.h"

#include <fmt/format.h>

#include <algorithm>

#include "daemon/cli/common/mounts.h"
#include "daemon/cli/common/process.h"
#include "daemon/cli/common/volume_lookup.h"
#include "fs/format/keys.h"
#include "fs/format/links.h"

namespace kinfs::daemon {
namespace {

/// Returns the subdirectory `name` of `directory`.
Result<fs::DirectoryId> step(Session& session, const fs::DirectoryId& directory, const std::string& name,
                             const std::string& path) {
  std::vector<std::string> rows{name};
  if (const auto sibling = fs::parse_sibling_name(name)) rows.push_back(sibling->plain_name);
  fs::View view;
  for (const auto& row : rows) {
    if (view.find(name) != nullptr) break;
    auto got =
        session.call([&](auto& c) { return c.get(kVolumeHome, fs::partition_key(directory), fs::sort_key(row)); });
    if (!got) return pass(std::move(got));
    view = fs::view_of(got->row, row, {}, session.client().host_id());
  }
  const auto* shown = view.find(name);
  if (shown == nullptr) return fail(Errc::kNotFound, fmt::format("there is no {}", printable(path)));
  if (shown->entry.type != fs::FileType::kDirectory) {
    return fail(Errc::kNotDirectory, fmt::format("{} is not a folder", printable(path)));
  }
  return shown->entry.directory_id;
}

/// Returns the names that a mount shows for `row`: a hard link stands for its file, and brings the file's siblings.
Result<fs::View> shown_names(Session& session, const Row& row, std::string_view name) {
  auto view = fs::view_of(row, name, {}, session.client().host_id());
  for (std::size_t i = 0, own = view.names.size(); i < own; ++i) {
    if (!view.names[i].entry.body) continue;
    const auto pointer = view.names[i];
    auto body = session.call([&](auto& c) {
      return c.get(kVolumeHome, fs::partition_key(*pointer.entry.body), fs::sort_key(fs::kBodyName));
    });
    if (!body) return pass(std::move(body));
    for (auto& shown : fs::view_of(body->row, fs::kBodyName).names) {
      if (!shown.plain && !pointer.plain) continue;
      auto& to = shown.plain ? view.names[i] : view.names.emplace_back();
      shown.name = fs::linked_name(shown, pointer.name);
      shown.plain &= pointer.plain;
      to = std::move(shown);
    }
  }
  return view;
}

}  // namespace

std::string join_path(const std::string& folder, std::string_view name) {
  return folder + (folder.ends_with('/') ? "" : "/") + std::string(name);
}

Result<WalkStart> start_of_walk(const WalkOptions& options) {
  if (!options.path) return WalkStart{socket_path_of(options.socket)};
  const auto path = absolute_path(*options.path);
  const auto mounted = mount_above(path);
  if (!mounted) {
    return fail(Errc::kRefused,
                fmt::format("{} lies in no mount of kinfs; name a path in one, or leave it out to search all volumes",
                            printable(path)));
  }
  return WalkStart{socket_of_mount(mounted->directory, options.socket), mounted->directory, path,
                   volume_at(mounted->directory)};
}

Result<void> TreeWalk::from(const WalkStart& start) {
  const auto names = nonempty_parts(start.path.substr(std::min(start.top.size(), start.path.size())), '/');
  auto directory = fs::top_of(start.volume);
  auto so_far = start.top;
  if (names.empty()) return tree(directory, so_far);
  for (std::size_t i = 0; i + 1 < names.size(); ++i) {
    const auto next = join_path(so_far, names[i]);
    auto below = step(session_, directory, names[i], next);
    if (!below) return pass(std::move(below));
    directory = *below;
    so_far = next;
  }
  return entry(directory, so_far, names.back());
}

Result<void> TreeWalk::everything(const std::map<std::string, std::string>& mounted) {
  auto volumes = file_volumes(session_);
  if (!volumes) return pass(std::move(volumes));
  for (const auto& volume : *volumes) {
    if (auto done = tree(fs::top_of(volume), top_path(volume, mounted) + "/"); !done) return done;
  }
  return {};
}

Result<void> TreeWalk::tree(const kinfs::fs::DirectoryId& directory, const std::string& path) {
  Left left = {{directory, path}};
  while (!left.empty()) {
    auto [id, name] = std::move(left.back());
    left.pop_back();
    // One directory may be found twice while it is being moved.
    if (!seen_.insert(id).second) continue;
    if (auto done = folder(id, name, "", left); !done) return done;
  }
  return {};
}

Result<void> TreeWalk::entry(const kinfs::fs::DirectoryId& directory, const std::string& path,
                             const std::string& name) {
  Left left;
  if (auto done = folder(directory, path, name, left); !done) return done;
  if (!found_) return fail(Errc::kNotFound, fmt::format("there is no {}", printable(join_path(path, name))));
  for (const auto& [id, below] : left) {
    if (auto done = tree(id, below); !done) return done;
  }
  return {};
}

/// Visits one directory, page by page, and adds its subdirectories to `left`. `only`: the only name to visit, if not
/// empty.
Result<void> TreeWalk::folder(const kinfs::fs::DirectoryId& id, const std::string& path, const std::string& only,
                              Left& left) {
  if (fs::is_local(id)) {
    if (only.empty()) return {};
    return fail(Errc::kRefused,
                fmt::format("{} is a local folder: the cluster knows nothing of its contents", printable(path)));
  }
  Bytes from;
  while (true) {
    auto page = session_.call([&](auto& c) { return c.scan(kVolumeHome, kinfs::fs::partition_key(id), from, {}); });
    if (!page) return pass(std::move(page));
    degraded_ = degraded_ || page->degraded;
    for (const auto& [key, row] : page->rows) {
      const auto name = kinfs::fs::name_of(key);
      if (name.empty()) continue;
      auto view = shown_names(session_, row, name);
      if (!view) return pass(std::move(view));
      look_at(*view, name, path, only, left);
    }
    if (page->complete || page->rows.empty()) return {};
    from = page->rows.back().first + '\0';
  }
}

void TreeWalk::look_at(const fs::View& view, std::string_view name, const std::string& path, const std::string& only,
                       Left& left) {
  if (!only.empty() && view.find(only) == nullptr) return;
  found_ = true;
  for (const auto& shown : view.names) {
    if (shown.entry.type == kinfs::fs::FileType::kDirectory && (only.empty() || shown.name == only)) {
      left.emplace_back(shown.entry.directory_id, join_path(path, shown.name));
    }
  }
  visit_(view, path, name);
}

}  // namespace kinfs::daemon
