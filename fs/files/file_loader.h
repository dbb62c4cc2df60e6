// Brings open files up to date: decides on which version of its row an open file is based.
//
// Threading: inside the strand.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "fs/files/node_numbers.h"
#include "fs/files/open_files.h"

namespace kinfs::fs {

class FileLoader {
 public:
  FileLoader(Shared& shared, OpenFiles& files, const NodeNumbers& numbers)
      : shared_(shared), files_(files), numbers_(numbers) {}

  /// Returns the file of `node`, from OpenFiles or from its row. Fails with kIsDirectory or kNotFound.
  Task<Result<FilePtr>> load(std::uint64_t node, Freshness fresh, std::uint32_t thread);
  /// Returns the file as a lookup found it, although it has left its row since. Fails if that version is unreadable.
  Result<FilePtr> load_sighted(const SecondTries::Sighting& sighting);
  /// Moves the file to the version that its row shows now, unless the file has unpublished changes (close-to-open). A
  /// file that stays behind (OpenFile::stays_behind) gets only the mode and the owner of that version.
  Task<Result<Unit>> refresh(FilePtr file, Freshness fresh, std::uint32_t thread);
  /// Returns the name of `row` that `file` stays behind; null if there is none.
  const Shown* newer_than(const OpenFile& file, const RowState& row) const;
  /// Refreshes a file that no program is using, before the kernel gets its attributes. Times, size and content
  /// always belong to one version: make, git and rsync compare times and size, and then read the content.
  Task<Unit> catch_up(FilePtr file);
  bool may_catch_up(const OpenFile& file) const;
  /// Finds out what other hosts have done to the name and the attributes of `file`. Call it before a change of the
  /// file, and before it is published. If the name was removed, or another file was renamed over it, only the handles
  /// lead to the file from now on, unless it has unpublished changes or may be outdated: then the edit wins. If the
  /// file was moved within its directory, it is written under its new name. `has_lock`: the caller holds the lock of
  /// the file's row. Without it, this does nothing while the file has unpublished changes.
  Task<Unit> follow(FilePtr file, bool has_lock);
  /// Makes the kernel drop its pages if they belong to another version than `file` does.
  void drop_other_pages(const OpenFile& file);
  /// Fetches OpenFile::base if the last put found versions that this mount does not know.
  Task<Result<Unit>> know_base(FilePtr file);
  /// Makes `file` stand in this host's layer, if its name is that of an own file (own_files.h). It must have a base,
  /// and the caller holds the lock of its row.
  Task<Result<Unit>> turn_to_own_file(FilePtr file);

  /// Notes that `caller` reads the file from now on: see ReadHistory.
  void remember_read(const OpenFile& file, const Caller& caller);
  /// Whether the process of `caller` has read other bytes under this name than the file has now.
  bool has_read_older(const OpenFile& file, const Caller& caller);
  /// Returns the version to which rebase() would go back; nullopt if the file would stay where it is.
  std::optional<ReadHistory::Seen> other_read(const OpenFile& file, const Caller& caller);
  /// Puts a save that replaces the file on top of the version that its process read. Versions that arrived since
  /// become siblings. If the process has surely not read the file, the save goes on top of the current version, and
  /// this returns false.
  bool rebase(OpenFile& file, const Caller& caller);
  /// Others have saved the file since it was opened here. Bases its changes on that if they fit anywhere, and returns
  /// whether they do.
  Task<Result<bool>> go_on_top(FilePtr file);

 private:
  /// Where a file is now.
  struct Moved {
    RowId at;
    RowPtr row;
    Shown shown;
  };
  Task<std::optional<Moved>> find_moved(DirectoryId directory, FileId file);
  std::optional<ReadHistory::Seen> seen_by(const OpenFile& file, const Caller& caller);
  const std::string& name_told(const OpenFile& file) const;

  Shared& shared_;
  OpenFiles& files_;
  const NodeNumbers& numbers_;
  std::int64_t alone_until_ms_ = 0;  // no daemon answers until then: open files keep the attributes known here
};

}  // namespace kinfs::fs
