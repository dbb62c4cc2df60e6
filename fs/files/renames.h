// Moving names.
//
// If this process dies while it moves a file to another directory, both names remain. The mender completes the move of
// a directory.
//
// Threading: inside the strand.
#pragma once

#include <cstdint>
#include <string>

#include "fs/files/name_changes.h"
#include "fs/format/program_files.h"

namespace kinfs::fs {

class Renames {
 public:
  Renames(Shared& shared, OpenFiles& files, const NodeNumbers& numbers, BlockHolder& holder, Publisher& publisher,
          Lookup& lookup, NameChanges& names, Attributes& attributes, UnreadVersions& unread)
      : shared_(shared),
        files_(files),
        numbers_(numbers),
        holder_(holder),
        publisher_(publisher),
        lookup_(lookup),
        names_(names),
        attributes_(attributes),
        unread_(unread) {}

  /// rename(2), between names that are given with their directories. Fails with kInvalid for a directory that would
  /// move below itself, and for an exchange of names that have siblings. Fails like NameChanges::remove if the name to
  /// replace cannot be removed.
  Task<Result<Unit>> rename(RowId from, RowId to, RenameFlags flags, Caller caller);
  /// The second name of a file (fs/format/links.h).
  struct Linking {
    std::uint64_t node = 0;
    Entry old_pointer, new_pointer;
    RowId new_name;
  };
  /// Moves the file to its body, with both links, and leaves the old pointer. Fails with kExists if the body is taken,
  /// and with kNotFound if `from` is not the name of the node any more.
  Task<Result<Unit>> move_to_body(RowId from, Linking linking, Caller caller);

 private:
  /// The old and the new name of a move.
  struct Ends {
    DirectoryId from_directory{}, to_directory{};
    std::string name, new_name;
    Located from, to;
    bool is_last_try = false;
    bool was_free = false;        // the new name, at the first try
    bool keeps_identity = false;  // the file is still itself under the new name, and no save of another one
    bool is_exchange = false;
    std::optional<Linking> linking;

    bool is_set_aside() const {
      return !is_exchange && from_directory == to_directory && from.type() == FileType::kRegular &&
             is_backup_name(name, new_name);
    }
    bool makes_backup() const { return is_set_aside() && !from.shown->entry.body; }
  };
  Task<Result<Unit>> rename(Ends ends, RenameFlags flags, Caller caller);
  /// These return whether the name was moved; if not, others have changed a row of it.
  Task<Result<bool>> rename_locked(Ends ends, RenameFlags flags, Caller caller);
  Task<Result<PlaceState>> check_replace(Ends ends);
  /// Fails with kInvalid if `moving` would come to be below itself. Asks the ring where the directories above `to` are,
  /// and notes it, so that hosts that move directories into each other at the same time make no loop for long.
  Task<Result<Unit>> check_loop(DirectoryId moving, DirectoryId to, std::string name);
  Task<Unit> note_move(DirectoryId moving, Move from, Move to);
  Task<Result<bool>> move_within_row(Ends ends, PlaceState over);
  std::vector<const Shown*> staying(const Ends& ends) const;
  Task<Result<bool>> move_to_row(Ends ends, PlaceState over, Caller caller);
  Task<Result<Entry>> entry_at_new_name(Ends ends);
  Task<Result<bool>> put_move(Ends ends, RowChange arrival, std::optional<RowPtr>* state);
  RowChange removal(const Ends& ends);
  // exchange.cc
  struct Half;
  Task<Result<Half>> half_of(Ends ends);
  Task<Result<bool>> exchange(Ends ends);
  Task<Result<bool>> put_exchange(const Half* there, const Half* back);
  /// Removes the old name of a file that has a new one in another directory. Returns false if others have edited the
  /// file meanwhile, and fails with kNotFound if they have removed or moved it.
  Task<Result<bool>> remove_old_name(Ends ends);
  Task<Result<bool>> leave_to_menders(Ends ends);
  void moved(const Ends& ends, const RowPtr& state, const Version& version, const Entry& entry);

  Shared& shared_;
  OpenFiles& files_;
  const NodeNumbers& numbers_;
  BlockHolder& holder_;
  Publisher& publisher_;
  Lookup& lookup_;
  NameChanges& names_;
  Attributes& attributes_;
  UnreadVersions& unread_;
};

}  // namespace kinfs::fs
