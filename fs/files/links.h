// link(2), and the part that hard links (fs/format/links.h) add to unlink(2) and rename(2).
//
// git gives each new object its name by link(2), and unlinks the temporary name at once. That would cost five puts, and
// one more get for each later read. So the link of a new, read-only, temporary file within its directory is put as a
// rename, and the old name is only *promised*. It is put if it is still wanted half a second later, or as soon as a
// program looks for it. Until then other hosts do not see that name, and a crash takes it.
//
// Threading: inside the strand.
#pragma once

#include "fs/files/renames.h"

namespace kinfs::fs {

class Links {
 public:
  Links(Shared& shared, OpenFiles& files, Lookup& lookup, NameChanges& names, Renames& renames)
      : shared_(shared), files_(files), lookup_(lookup), names_(names), renames_(renames) {}

  /// Fails with kExists; with kTooLarge beyond kMostLinks; and with kNotPermitted for a directory, and for the sibling
  /// of a linked file.
  Task<Result<Found>> link(std::uint64_t node, RowId to, Caller caller);
  /// See NameChanges::remove. This and rename() fail with kAccess for the sibling of a file with several names, unless
  /// the caller owns that file or may write to it.
  Task<Result<Unit>> unlink(RowId name, Caller caller);
  /// See Renames::rename.
  Task<Result<Unit>> rename(RowId from, RowId to, RenameFlags flags, Caller caller);
  /// Fails with kNotFound if `caller` has reached `file` by a name that another host has taken from it since. Else, if
  /// it `reads`, tells the ReadHistory of that name.
  Result<void> open_by_name(const OpenFile& file, const Caller& caller, bool reads);

  /// Puts the names that are promised to the file `name`. An empty name stands for all files of its directory.
  Task<Result<Unit>> keep_promises(RowId name);
  /// Puts what is due up to `until`: promised names, and the removal of links whose pointers are gone.
  Task<Unit> settle(Moment until);
  /// Removes the links in Shared::unlinked.
  Task<Unit> drop_unlinked();
  void tick();

 private:
  bool is_temporary(const Inode& inode) const;
  Task<Result<Found>> put_link(std::uint64_t node, RowId to, Caller caller);
  Task<Result<Entry>> make_body(Inode inode, RowId to, Caller caller);
  Task<Result<RowId>> own_name(RowId name, Caller caller);
  Task<Result<Unit>> set_siblings_free(RowId name);
  void end_promise(std::uint64_t node);
  Task<Result<bool>> drop(Unlinked gone, std::optional<Caller> saver, std::int64_t since_ms);

  Shared& shared_;
  OpenFiles& files_;
  Lookup& lookup_;
  NameChanges& names_;
  Renames& renames_;
  AsyncMutex promising_;  // held while a promised name is put; taken before the locks of rows
  /// Links whose removal has failed. A pointer may be removed on a host that its link has not reached yet.
  struct Owed {
    Unlinked gone;
    std::int64_t since_ms = 0;
  };
  std::multimap<Moment, Owed> owed_;  // by the time of the next try
  bool is_settling_ = false;
};

}  // namespace kinfs::fs
