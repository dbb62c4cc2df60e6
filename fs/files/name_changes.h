// Making and removing names.
//
// A directory has a row that says whether it is there (fs/format/place.h). If this process dies between the puts of
// one call, the mender makes the name agree with that row; but a new directory without a name stays unseen.
//
// Threading: inside the strand.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "fs/files/lookup.h"
#include "fs/files/own_files.h"
#include "fs/files/publisher.h"
#include "fs/files/unread_versions.h"
#include "fs/format/access.h"

namespace kinfs::fs {

class NameChanges {
 public:
  NameChanges(Shared& shared, OpenFiles& files, const NodeNumbers& numbers, Publisher& publisher, Lookup& lookup,
              Attributes& attributes, UnreadVersions& unread)
      : shared_(shared),
        files_(files),
        numbers_(numbers),
        publisher_(publisher),
        lookup_(lookup),
        attributes_(attributes),
        unread_(unread) {}

  /// Makes a directory, or a file that is put at once. `is_open`: see Step. Fails with kExists.
  Task<Result<Found>> make(std::uint64_t parent, std::string name, Entry entry, Caller caller, bool is_open = false);
  /// Does the same with an entry that is complete.
  Task<Result<Found>> put_name(RowId at, Entry entry, Caller caller, bool is_open = false);
  /// unlink(2) and, with `is_directory`, rmdir(2). Fails with kNotFound, kNotEmpty, kIsDirectory or kNotDirectory.
  Task<Result<Unit>> remove(DirectoryId directory, std::string name, bool is_directory, Caller caller = {});

  /// Returns what is known of the place of a directory that is to be removed. Fails with kNotEmpty, and calls it
  /// `name`, if there are names in it. `may_return`: has_only_returned_folders() is as good as empty. Names that this
  /// host does not show are no obstacle: they stay, and a mender brings the directory back for them.
  Task<Result<PlaceState>> check_empty(DirectoryId id, std::string name, bool may_return = false);
  /// Notes that the directory at row `at` is gone. Returns false if others have removed, made or moved it since.
  Task<Result<bool>> bury(DirectoryId id, RowId at, PlaceState before);
  /// Puts the removal of a name. Returns false if others have changed its row.
  Task<Result<bool>> remove_name(DirectoryId directory, RowChange removal);
  /// Whether a mender has removed the name of a directory first, since it is at `to` now. It says so of a directory
  /// that was removed, too: then `to` is where it was.
  bool has_gone_to(const Located& what, const RowId& to) const;
  /// Gives a new entry of `directory` its owner, group, mode and ACLs. Its type and the wanted mode must be set.
  Task<Result<Unit>> give_rights(DirectoryId directory, Caller caller, Entry* entry);

 private:
  RowChange removal(const Located& what, const Shown* chosen = nullptr) {
    return shared_.rows.removal(what.row, what.at.name, *what.shown, std::nullopt,
                                {.is_restored = shared_.restored_names.contains(what.at)}, chosen);
  }
  /// These return nullopt if others have changed the row of the name. Then nothing that was known of it holds.
  Task<Result<std::optional<Found>>> put_new(Located located, Entry entry, bool is_open = false);
  Task<Result<std::optional<Found>>> make_directory(Located located, Entry rights, Caller caller);
  struct Made {
    DirectoryId id{};
    bool has_attributes = false;  // of this call; else another host makes the directory too
    std::optional<Hlc> back;      // when this call brought it back from its removal
    NodeId own_host = kAllHosts;
  };
  Task<Unit> leave_to_menders(Made made, RowId at);
  /// A directory that was removed.
  struct Removed {
    DirectoryId id{};
    PlaceState place;
    Row own;
    bool is_empty = false;
  };
  Task<std::optional<Removed>> find_removed(NewDirectory directory, RowPtr row, std::uint64_t generation);
  Task<Result<Made>> put_own_rows(Located located, DirectoryAttributes attributes, std::uint64_t* generation,
                                  std::uint32_t thread);
  /// These return whether `what` was removed; if not, others have changed its row.
  Task<Result<bool>> remove_choosing(Located what);
  Task<Result<bool>> remove_file(Located what, Caller caller);
  Task<Result<bool>> remove_directory(Located located, std::string name);
  Task<Result<Unit>> cover_file(Located what);
  Task<bool> is_unread_log(Located what, Caller caller);

  Shared& shared_;
  OpenFiles& files_;
  const NodeNumbers& numbers_;
  Publisher& publisher_;
  Lookup& lookup_;
  Attributes& attributes_;
  UnreadVersions& unread_;
};

}  // namespace kinfs::fs
