// Finds where the folders of a path are now, after programs have renamed or moved any of them. Reads the own store.
//
// Threading: none.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "fs/format/entry.h"
#include "storage/disk/store.h"

namespace kinfs::daemon {

/// A path as fs::split_volume() takes it, with the ids of its folders.
struct FolderTrail {
  std::string path;
  std::vector<fs::DirectoryId> folders;  // one for each name, from the first one up to the last that is a folder
  std::string first_path;                // before all moves; empty: `path`

  /// Returns the id of the last name; nullopt if that is no folder.
  std::optional<fs::DirectoryId> last() const;
  /// Returns the folder at the path with an empty name, or else the last name in its folder; nullopt if that is gone.
  std::optional<fs::NamePlace> target() const;
  bool operator==(const FolderTrail&) const = default;
};

/// Returns the trail of the same folders as they are now. If the last one was removed, a path counts again: the
/// first one if a folder has taken it, else the last one. Returns nullopt while only some rows of a move have arrived.
std::optional<FolderTrail> follow_folders(const Reader& store, const FolderTrail& known);

}  // namespace kinfs::daemon
