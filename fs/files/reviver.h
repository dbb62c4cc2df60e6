// Puts earlier versions of files and directories again, for a restore (fs/restore/) or an import. It checks no
// permissions.
//
// A call fails with kBusy, and changes nothing, if a name does not show what the caller expects, or a program of this
// mount has its file open for writing. The kernel knows nothing of these calls, so they tell it what has changed.
//
// Threading: inside the strand.
#pragma once

#include "fs/files/follower.h"
#include "fs/files/links.h"

namespace kinfs::fs {

/// The change of one name.
struct Revival {
  RowId at;                         // the name may be that of a sibling
  std::optional<EventId> expected;  // the version that it shows now; nullopt: it is free
  std::optional<Entry> entry;       // nullopt: the name is to go
  std::optional<Version> old;       // whose file goes on under a free name; nullopt: a new file begins
  bool is_logged = false;           // see Facts
};

class Reviver {
 public:
  struct Parts {
    OpenFiles& files;
    Lookup& lookup;
    NameChanges& names;
    Links& links;
    Attributes& attributes;
    BlockHolder& holder;
    Follower& follower;
  };
  Reviver(Shared& shared, Parts parts) : shared_(shared), parts_(parts) {}

  bool is_written(const RowId& at) const;
  /// Changes names in different rows of one directory: all or none, and on disk at W.
  Task<Result<Unit>> put(std::vector<Revival> all);
  /// Makes `name` a hard link to the body at `file.at`. If that is gone, `file` comes back there.
  Task<Result<Unit>> link(Revival name, Revival file);
  /// Gives the directory `id`, which has no name, the free name `at`. `attributes` count if it has none.
  Task<Result<Unit>> put_directory(RowId at, DirectoryId id, DirectoryAttributes attributes);
  /// Lets a directory that a mender has brought back stay when it becomes empty.
  Task<Result<Unit>> keep_directory(DirectoryId id);
  Task<Result<Unit>> change_directory(DirectoryId id, Change change);
  /// Fails with kNotEmpty.
  Task<Result<Unit>> remove_directory(Revival name);
  /// Renames to a free name. Returns the version that this shows then.
  Task<Result<EventId>> move(Revival from, RowId to);
  /// Moves a file without hard links beside the versions of `name` in its directory, and replaces none of them. It gets
  /// the plain name if its time of modification is the later one.
  Task<Result<Unit>> move_beside(Revival from, std::string name);
  /// Returns `entry` as a file of its own, and copies its blocks.
  Task<Result<Entry>> copy(Entry entry);
  /// Does the same, as a version of the file `id`.
  Task<Result<Entry>> copy(Entry entry, FileId id);
  /// See BlockHolder::confirm_copy().
  Task<Result<Unit>> confirm_copy(Entry from, Entry made, std::uint64_t since);

 private:
  Task<Result<Located>> locate(const Revival& one, Freshness fresh);
  RowChange change_of(const Revival& one, const Located& now);
  Task<Result<Located>> as_own_file(const Revival& one, Located now);
  Task<Result<bool>> try_put(const std::vector<Revival>& all, const std::vector<RowId>& rows);
  Task<Result<Hlc>> rank_beside(RowPtr row, std::int64_t mtime_ns);
  void tell_kernel(const RowId& row, const std::string& name);

  Shared& shared_;
  const Parts parts_;
};

}  // namespace kinfs::fs
