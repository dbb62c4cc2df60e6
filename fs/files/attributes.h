// Makes the attributes that the kernel gets, and changes those of directories.
//
// Threading: inside the strand.
#pragma once

#include <cstdint>
#include <map>

#include "fs/files/calls.h"
#include "fs/files/file_loader.h"
#include "fs/files/shared.h"

namespace kinfs::fs {

/// Returns the part of `attr` that an inode keeps once the kernel has it.
inline ToldAttributes told_of(const Attr& attr) { return {attr.mode, attr.uid, attr.gid, attr.size, attr.mtime_ns}; }

class Attributes {
 public:
  Attributes(Shared& shared, const FileLoader& loader) : shared_(shared), loader_(loader) {}
  /// Sets the owner of the root directory that holds until someone changes it.
  void own_top(std::uint32_t uid, std::uint32_t gid) { top_uid_ = uid, top_gid_ = gid; }

  Attr of(const OpenFile& file) const;
  Attr of(std::uint64_t node, const RowState& row, const Shown& shown) const;
  Attr of(std::uint64_t node, const DirectoryState& directory) const;
  /// Returns the attributes of a directory, after it has counted the subdirectories if that is due.
  Task<Result<Attr>> of_directory(DirectoryId id, std::uint64_t node);
  /// Returns how long the kernel may keep what `row` shows. `row` is null for a file that has no row yet.
  std::uint32_t valid_ms(const RowState* row) const;
  /// Changes a directory and returns its attributes. Fails with kIsDirectory if `change` sets a size.
  Task<Result<Attr>> change_directory(DirectoryId id, std::uint64_t node, Change change);
  /// Call it before a directory moves to another parent. Lists an opening if the move is one (fs/format/openings.h).
  Task<Result<Unit>> prepare_move(DirectoryId id, DirectoryId from, DirectoryId to);

 private:
  /// `opening` has the gains that `change` does not tell.
  Task<Result<Attr>> put_change(DirectoryId id, std::uint64_t node, Change change, Opening opening);
  using Way = std::map<DirectoryId, DirectoryAttributes>;
  /// Returns a directory that the kernel knows, and all above it.
  Task<Result<Way>> way_to(DirectoryId id);
  Task<bool> is_removed(std::uint64_t node);
  void count_names(const RowState* row, Attr* attr) const;

  Shared& shared_;
  const FileLoader& loader_;
  std::uint32_t top_uid_ = 0, top_gid_ = 0;
};

}  // namespace kinfs::fs
