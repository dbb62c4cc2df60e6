// Finds the file info/exclude of each git working tree around a folder, in the host's own store.
//
// The search has the rights of the owner of `.git`. It follows only that user's symbolic links and pointers (the files
// `.git` and `commondir`), so no other user can lead it to a file. A daemon does not know a user's groups, so the
// search returns only files and folders that the user owns and may write.
//
// Threading: the thread of the node.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "daemon/host/tree/row_index.h"
#include "fs/settle/settle.pb.h"

namespace kinfs::daemon {

/// A file info/exclude, or the place of a missing one.
struct ExcludeFile {
  fs::RowId at;    // of its versions; if `lacks_info`, of the missing folder
  fs::RowPtr row;  // has no plain name if the file is missing
  bool lacks_info = false;
  fs::DirectoryAttributes folder = {};  // of `at`, if the file is missing
  bool was_removed = false;             // and git has not written HEAD since; the repository may be being removed
  std::string below = {};               // the path of the folder in the working tree; empty, or ends in a slash
  std::optional<fs::DirectoryId> with_index = {};  // the folder with the tree's index, if the owner may read that
};

class ExcludeSearch {
 public:
  /// Adds each row that a search reads to `read`. All arguments must outlive this object.
  ExcludeSearch(const Reader& store, const RowIndex& index, std::set<fs::RowId>& read)
      : store_(store), index_(index), read_(read) {}

  /// Returns the files of the working trees that have `folder` in them, or as their top. Leaves out a missing file
  /// unless its repository has HEAD. Returns nullopt if this host lacks the name of a folder above.
  std::optional<std::vector<ExcludeFile>> around(const fs::DirectoryId& folder);
  /// A damaged row counts as absent; its repair is a save.
  fs::RowPtr stored(const fs::RowId& at);

 private:
  using Folders = std::vector<fs::DirectoryId>;  // from the top of the volume down
  /// The end of a path.
  struct End {
    Folders folders;
    fs::RowId at = {};    // for a hard link, the row of its file
    fs::RowPtr row = {};  // null if the path ends in a slash, and so names the last of `folders`
  };

  std::optional<ExcludeFile> of_working_tree(const std::string& below);
  std::optional<ExcludeFile> in_repository(const Folders& repository);
  End name_in(Folders folders, const std::string& name);
  /// Returns nullopt if a folder on the way is missing or closed, or if a link cannot be followed.
  std::optional<End> follow(Folders from, std::string path);
  /// Returns the repository that the file `pointer` names after `prefix`. A relative path begins in `from`.
  std::optional<Folders> follow_pointer(const Folders& from, const End& pointer, std::string_view prefix);
  /// Returns the folder's attributes if the user has the rights `wanted`.
  std::optional<fs::DirectoryAttributes> allowing(const fs::DirectoryId& folder, unsigned wanted);

  const Reader& store_;
  const RowIndex& index_;
  std::set<fs::RowId>& read_;
  Folders tree_;       // down to the top of the present working tree
  settle::User user_;  // its owner
};

}  // namespace kinfs::daemon
