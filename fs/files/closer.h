// Tells other hosts that a file is closed, if its last version says that a program here is still writing it
// (Facts::writer). Their watchers get CLOSE_WRITE then. The new version has the same bytes, attributes and times.
//
// Threading: inside the strand.
#pragma once

#include <cstdint>
#include <map>

#include "fs/files/open_files.h"

namespace kinfs::fs {

class Closer {
 public:
  /// A file by its last known row.
  using Closed = std::pair<RowId, FileId>;

  Closer(Shared& shared, const OpenFiles& files) : shared_(shared), files_(files) {}

  /// Call it when a handle of `file` has gone, and after a put. Does nothing unless a close is to be told.
  void look_at(const OpenFile& file);
  /// This mount has moved a file. The new `version` has told of the close, unless that came during the move.
  void moved(const Closed& from, const Closed& to, const Version& version);
  /// Tells the closes that have waited, or have failed before.
  void tick();
  /// Tries once to tell all closes that are not told yet. Stops at the first error.
  Task<Unit> tell_all();

 private:
  struct Owed {
    Facts facts;  // of the version that says that it is open
    Digest256 content{};
    std::int64_t since_ms = 0, due_ms = 0;
  };

  void begin(const Closed& file, const Owed& owed);
  Task<Result<Unit>> tell(Closed file, Owed owed);
  Task<Result<bool>> put_closed(RowId at, RowPtr row, Shown open);

  Shared& shared_;
  const OpenFiles& files_;
  std::map<Closed, Owed> owed_;
  std::multimap<Closed, Owed> under_way_;
};

}  // namespace kinfs::fs
