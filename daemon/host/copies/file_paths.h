// Finds the path of a row, and the file that a tree of blocks belongs to. Reads the own store.
//
// Threading: the thread of the host.
#pragma once

#include <map>

#include "daemon/host/tree/row_index.h"
#include "fs/rows/folder_way.h"

namespace kinfs::daemon {

/// A file of a directory or of a snapshot.
struct RowFile {
  fs::NamePlace place;  // with the name that a mount shows; of a linked file, the row of one of its names
  Version version;
  std::uint64_t size = 0;
  std::optional<RowKey> record = {};       // of a snapshot
  std::optional<fs::NamePlace> body = {};  // of a linked file: its name in its own row (fs/format/links.h)
};
inline constexpr const char* kOwnHostWords = " (of ";
/// Returns `name`, followed by its host for an own file: people must not take its loss for that of theirs.
std::string with_own_host(std::string name, const fs::Entry& entry);
/// Returns the files with blocks that a row shows.
std::vector<RowFile> files_with_blocks(const RowKey& key, const Row& row);
/// Returns the folder in which a mount shows a snapshot. `top` is the path of its volume, without a slash at the end.
std::string snapshot_path(const std::string& top, const std::string& name);

class FilePaths {
 public:
  /// For the store of local folders, `shared` finds their tops; without it, paths begin there.
  FilePaths(const Reader& store, const RowIndex& index, FilePaths* shared = nullptr)
      : store_(store), index_(index), shared_(shared) {}
  /// Returns a path as in fs/format/tops.h; nullopt if no name here leads to the file. A record has the path in the
  /// newest snapshot that has it; there, "..." stands for folders that were moved or removed since. The object
  /// remembers the folders for this call, so use it briefly.
  std::optional<std::string> of(const RowFile& file);
  /// Returns such a path for any row, also in a removed folder. It begins with fs::kUnknownFolders if the way or the
  /// volume is not known. The row of a linked file has the path of its first link.
  std::string last_path(fs::NamePlace row) const;
  /// Returns the way of that path to the folder of `row`.
  fs::FolderWay last_way_to(const fs::NamePlace& row) const;
  /// Returns the parent and the present name of a folder; nullopt if no name here leads to it.
  std::optional<fs::NamePlace> name_of(const fs::DirectoryId& folder) const;

 private:
  std::optional<std::string> of_folder(const fs::DirectoryId& folder);
  std::optional<std::string> of_top(const fs::DirectoryId& top) const;
  fs::View view_at(const fs::NamePlace& place) const;
  fs::NamePlace first_link(const fs::NamePlace& row) const;
  std::optional<std::string> of_linked(const fs::NamePlace& body);
  std::optional<std::string> in_snapshot(const RowFile& file) const;

  const Reader& store_;
  const RowIndex& index_;
  FilePaths* shared_;
  std::map<fs::DirectoryId, std::optional<std::string>> folders_;
};

}  // namespace kinfs::daemon
