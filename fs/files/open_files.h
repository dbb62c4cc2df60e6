// The files that are open on this mount, or have unpublished changes.
//
// Threading: inside the strand.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <unordered_map>
#include <vector>

#include "fs/files/open_file.h"
#include "fs/files/shared.h"

namespace kinfs::fs {

class OpenFiles {
 public:
  explicit OpenFiles(Shared& shared) : shared_(shared) {}

  /// Returns the file of `node`; null if it is not among them.
  FilePtr find(std::uint64_t node) const;
  /// Does the same, but returns null if the file is no longer at row `at`.
  FilePtr find_at(std::uint64_t node, const RowId& at) const;
  /// Returns the file `name` at row `at`, preferably one that has no row yet; null if there is none.
  FilePtr named(const RowId& at, const std::string& name) const;
  /// Returns all files at row `at`.
  std::vector<FilePtr> at(const RowId& at) const;
  /// Returns the files of a directory that have no row yet: only this mount knows them.
  std::vector<FilePtr> created_in(const DirectoryId& directory) const;
  const std::unordered_map<std::uint64_t, FilePtr>& all() const { return files_; }  // by node

  FilePtr add(std::uint64_t node, const RowId& at);
  /// Notes that the file has moved to another name.
  void move(const FilePtr& file, const RowId& at, const std::string& name);
  /// Notes that the file's name is gone: only its handles lead to it from now on.
  void detach(const FilePtr& file);
  /// Does the same, and what programs write from now on goes to the history of `name` (fs/format/orphans.h). That is
  /// not for a file that this mount has unlinked: programs do so with their scratch files.
  void orphan(const FilePtr& file, const RowId& name);
  void drop(const FilePtr& file);
  /// Drops a file that has no handle and nothing to publish.
  void drop_if_idle(const FilePtr& file);

 private:
  void unlist(const FilePtr& file);

  Shared& shared_;
  std::unordered_map<std::uint64_t, FilePtr> files_;
  std::multimap<RowId, FilePtr> attached_;  // the files that have a name, by row
};

}  // namespace kinfs::fs
