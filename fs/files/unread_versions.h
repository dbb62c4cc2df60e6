// Keeps a version that a save by removal would destroy, although the saving program has not read it.
//
// Word moves a document aside, gives its name to a new file, and removes the old one. Other programs remove the file
// first. The first call alone cannot be told from `mv` or `rm` by a person, which must work on a file that a colleague
// has edited. So this class remembers the versions that have left their names of late, and decides when a program
// writes the name again. If that program has read an older version (fs/rows/read_history.h), the unread one comes back
// as a sibling. A file that still has other names keeps the version under these, and gets no sibling.
//
// Threading: inside the strand.
#pragma once

#include <cstdint>
#include <optional>

#include "fs/files/lookup.h"
#include "storage/base/lru_map.h"

namespace kinfs::fs {

class UnreadVersions {
 public:
  explicit UnreadVersions(Shared& shared) : shared_(shared) {}

  /// A program has removed `what`, or has given it the name `backup`.
  void removed(const Located& what, const RowId& backup = {}) { note(what, backup, /*is_removal=*/true); }
  /// `mover` has renamed `what`. Returns whether that may begin a save: `mover` has read an older version.
  bool moved(const Located& what, const RowId& to, const Caller& mover);
  /// Call it before `saver` gives the name `at` to a file, without the lock of a row. `source`: the old name of that
  /// file, if it has one. Fails as a put does; the save must not go on then.
  Task<Result<Unit>> keep(RowId at, Caller saver, std::optional<RowId> source = std::nullopt);
  /// Forgets the versions that have left long ago.
  void tick();

 private:
  struct Gone {
    RowId file;                 // the row of the name, or the body for the last name of a linked file
    RowPtr row;                 // its state, which shows the version under its plain name
    EventId ended{};            // what the marker under the name was made from
    std::int64_t since_ms = 0;  // Env::real_ms
    bool is_removal = false;    // see ReadHistory::read_before()
  };
  /// Returns null if no save can lose `what`.
  const Gone* note(const Located& what, const RowId& to, bool is_removal);
  Task<Result<Unit>> put_back(RowId at, Gone gone, EventId read);

  Shared& shared_;
  LruMap<RowId, Gone, RowHash> gone_;
};

}  // namespace kinfs::fs
