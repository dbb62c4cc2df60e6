// Takes back puts of a mount that are not to stay (undo.h). If no host can do it now, it tries again each second.
//
// Threading: inside the strand.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "client/client.h"
#include "fs/rows/undo.h"

namespace kinfs::fs {

class RowClient;

class Undoer {
 public:
  Undoer(Client& client, RowClient& rows) : client_(client), rows_(rows) {}

  /// Discards what `change` has put, and puts anew what it had replaced, unless others have replaced that too. Returns
  /// false if others have made something from what was put: then it stays.
  Task<bool> take_back(DirectoryId id, RowChange change);
  /// Does the same for a put that was refused, whatever others have made from it.
  Task<Unit> take_back_always(DirectoryId id, RowChange change);
  /// Tries again now.
  Task<Unit> settle();
  /// Returns the names of the rows with puts that are still to be taken back.
  std::vector<std::string> owed() const;
  void tick();

 private:
  struct Owed {
    DirectoryId directory{};
    RowChange change;
    bool always = false;
    bool was_refused = false;
    std::map<EventId, Version> anew;    // by the events of what it had replaced: a repeat has the same events
    std::optional<Version> marker;      // that keeps the names of siblings: a repeat has the same
  };
  enum class Settled : std::uint8_t { kTakenBack, kStays, kNotYet };
  Task<bool> take_back(Owed owed);
  Task<Settled> settle(Owed* owed);
  Version bring_back(const Undo::Again& again, const RowChange& change);

  Client& client_;
  RowClient& rows_;
  std::deque<Owed> owed_;
  AsyncMutex settling_;
  Moment settled_;  // the last try
};

}  // namespace kinfs::fs
