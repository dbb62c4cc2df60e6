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

Result<void> walk_tree(Session& session, const fs::DirectoryId& top, const RowVisit& visit) {
  std::set<fs::DirectoryId> seen{top};  // one directory may be found twice while it is being moved
  // Each with its path, and the sort key at which its next page begins.
  for (std::vector left{std::tuple(top, std::string("/"), Bytes())}; !left.empty();) {
    const auto [id, path, from] = std::move(left.back());
    left.pop_back();
    auto page = session.call(
        [key = fs::partition_key(id), from = from](auto& c) { return c.scan(kVolumeHome, key, from, {}); });
    if (!page) return pass(std::move(page));
    for (const auto& [key, row] : page->rows) {
      const auto name = fs::name_of(key);
      if (name.empty()) continue;
      auto view = shown_names(session, row, name);
      if (!view) return pass(std::move(view));
      for (const auto& shown : view->names) {
        const auto& below = shown.entry.directory_id;
        if (shown.entry.type == fs::FileType::kDirectory && !fs::is_local(below) && seen.insert(below).second)
          left.emplace_back(below, join_path(path, shown.name), Bytes());
      }
      visit(*view, path, name);
    }
    if (!page->complete && !page->rows.empty()) left.emplace_back(id, path, page->rows.back().first + '\0');
  }
  return {};
}

}  // namespace kinfs::daemon
