// Applies the rules for local folders to a directory that a program makes under another name, and then renames. Cargo
// and pytest make their caches in that way.
//
// The id of a directory says whether it is local, so the rename is a copy. It is not atomic: after a crash both folders
// may exist. An original goes only when its copy is on disk, and only if it has not changed meanwhile.
//
// Threading: inside the strand.
#pragma once

#include "fs/files/reviver.h"

namespace kinfs::fs {

class LocalRename {
 public:
  LocalRename(Shared& shared, Reviver& reviver, Reviver::Parts parts)
      : shared_(shared), reviver_(reviver), parts_(parts) {}

  /// Renames if a rule holds for `to`, which is free or an empty local folder, and `from` is a directory of the caller
  /// with at most 16 small files, all written by this mount. Otherwise returns false, and leaves `from` as it is.
  Task<Result<bool>> rename(RowId from, RowId to, bool may_replace, Caller caller);

 private:
  /// Returns nullopt if the directory has anything but such files.
  Task<std::optional<std::vector<Shown>>> small_files_in(DirectoryId id);
  Task<Result<DirectoryId>> copy(RowId to, DirectoryAttributes attributes, std::vector<Shown> files, Caller caller);
  /// Removes all of `files`, or fails. After kBusy, all are still there.
  Task<Result<Unit>> remove_originals(DirectoryId id, std::vector<Shown> files);
  bool is_own(const Row& row) const;

  Shared& shared_;
  Reviver& reviver_;
  const Reviver::Parts parts_;
};

}  // namespace kinfs::fs
