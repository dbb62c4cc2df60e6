// Keeps a version that a save by removal would destroy, although the saving program has not read it.
//
// Word moves a document aside, gives its name to a new file, and removes the old one. Other programs remove the file
// first. The first call alone cannot be told from `mv` or `rm` by a person, which must work on a file that a colleague
// has edited. So this class remembers the versions that have left their names of late, and decides when a program
// writes the name again. If that program has read an older version (fs/rows/read_history.h), the unread one comes back
// as a sibling. A file that still has other names keeps the version under these, and gets no sibling.
//
// An edit that arrives in the middle of such a save follows the old file to its new name (fs/mend/late_files.h). It
// comes back when the same process removes that name.
//
// Threading: inside the strand.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "fs/files/lookup.h"
#include "storage/base/lru_map.h"

namespace kinfs::fs {

class UnreadVersions {
 public:
  UnreadVersions(Shared& shared, const OpenFiles& files) : shared_(shared), files_(files) {}

  /// `remover` has removed `what`, or has given it the name `backup`.
  void removed(const Located& what, const Caller& remover, const RowId& backup = {}) {
    note(what, backup, remover, /*is_removal=*/true);
  }
  /// `mover` has renamed `what`. Returns whether that may begin a save: `mover` has read an older version.
  bool moved(const Located& what, const RowId& to, const Caller& mover);
  /// Call it before `saver` gives the name `at` to a file, without the lock of a row. `source`: the old name of that
  /// file, if it has one. Fails as a put does; the save must not go on then.
  Task<Result<Unit>> keep(RowId at, Caller saver, std::optional<RowId> source = std::nullopt);
  /// `caller` opens the file at `at`. Returns whether that goes on with a save, in the middle of which another host has
  /// made this file. Then keep() must come first.
  bool opens(const RowId& at, const OpenFlags& flags, const Caller& caller);
  /// Call it after `remover` has removed `aside`, without the lock of a row. Fails as a put does.
  Task<Result<Unit>> keep_late_edit(RowId aside, Caller remover);
  /// Forgets the versions that have left long ago.
  void tick();

 private:
  struct Gone {
    RowId file;                 // the row of the name, or the body for the last name of a linked file
    RowPtr row;                 // its state, which shows the version under its plain name
    RowPtr after;               // the state of the name, with its marker; may be null
    EventId ended{};            // what that marker was made from
    std::int64_t since_ms = 0;  // Env::real_ms
    bool is_removal = false;    // see ReadHistory::read_before()
    std::uint32_t uid = 0;      // who took it away, and so may write the folder
    std::set<std::string> readers;  // the executables that have read another file under the name since
  };
  /// A file that has got another name in its folder.
  struct Moved {
    RowId from;
    ProcessId mover;
    EventId version{};
    std::vector<Save> content;  // see Facts
    std::int64_t since_ms = 0;
  };
  /// Returns null if no save can lose `what`.
  const Gone* note(const Located& what, const RowId& to, const Caller& caller, bool is_removal);
  Task<Result<Unit>> put_back(RowId at, Gone gone, EventId read);

  Shared& shared_;
  const OpenFiles& files_;
  LruMap<RowId, Gone, RowHash> gone_;    // by the old name
  LruMap<RowId, Moved, RowHash> moved_;  // by the new name
};

}  // namespace kinfs::fs
