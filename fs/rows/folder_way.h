// Walks from a directory up to its top, and so finds the path of a row. The caller looks up each place: in the index of
// rows, in a snapshot, or in the remains of a damaged disk. Pure functions.
#pragma once

#include <algorithm>
#include <functional>
#include <set>

#include "fs/format/tops.h"
#include "fs/rows/row_state.h"

namespace kinfs::fs {

/// Each user can make deeper folders, but no path can name them.
inline constexpr std::size_t kDeepestFolder = 4096;
/// Begins a path in place of the folders that are not known.
inline constexpr const char* kUnknownFolders = "...";

struct FolderWay {
  DirectoryId top{};               // the highest directory that the walk has reached
  std::vector<NamePlace> folders;  // from there down, each with its own id and name

  /// Whether `top` is that of a volume.
  bool is_whole() const { return is_top(top); }
  /// Appends "/NAME" for each folder to the path of `top`.
  std::string path(std::string path_of_top) const {
    for (const auto& [id, name] : folders) path_of_top.append("/").append(name);
    return path_of_top;
  }
};

/// Returns the parent and the name of a directory; nullopt ends the walk.
using PlaceOfFolder = std::function<std::optional<NamePlace>(const DirectoryId&)>;

/// Also ends at the top of a volume, after `most` folders, and in a loop, which moves on two hosts may have made.
inline FolderWay walk_up(const DirectoryId& from, const PlaceOfFolder& place_of, std::size_t most = kDeepestFolder) {
  FolderWay out{from, {}};
  for (std::set<DirectoryId> seen; !out.is_whole() && out.folders.size() < most && seen.insert(out.top).second;) {
    auto place = place_of(out.top);
    if (!place) break;
    out.folders.emplace_back(out.top, std::move(place->second));
    out.top = place->first;
  }
  std::ranges::reverse(out.folders);
  return out;
}

/// Takes the rows that lead to a directory, and returns the last one as its place.
inline std::optional<NamePlace> last_of(const std::vector<RowId>& names) {
  return names.empty() ? std::nullopt : std::optional(NamePlace{names.back().directory, names.back().name});
}

}  // namespace kinfs::fs
