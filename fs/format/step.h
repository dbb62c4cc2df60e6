// Gives a new version its facts (facts.h). The writer says what it does, in a Step, and needs to know no format.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "fs/format/facts.h"

namespace kinfs::fs {

/// How a version follows from those before it. All pointers may be null.
struct Step {
  enum class Kind : std::uint8_t {
    kWrite,     // makes a file, or changes it under its name
    kMoveHere,  // the parent comes from another name
    kMoveOver,  // another file is renamed over the parent, which counts as a save
    kRemoval,   // a marker; that of a move has a `place` instead
    kRenewal,   // a mender puts the name of a directory
    kNoName,    // the row is no name, and leaves the time of its directory alone
  };
  Kind kind = Kind::kWrite;
  const Version* parent = nullptr;
  const Entry* before = nullptr;    // of the parent, as its name shows it; set if the parent is
  const Facts* past = nullptr;      // likewise
  const Entry* after = nullptr;     // null for a marker
  const Version* marker = nullptr;  // that the version supersedes: of a removal, or of a move to a backup's name
  const Facts* merged = nullptr;    // a mender joins these with the parent, and changes nothing itself
  const Facts* moved = nullptr;     // of the file that a program renames
  std::vector<Save> undone;
  std::vector<EventId> makings;  // of a directory's own row: see access.h
  Hlc later_than;                // a clock that the version's must exceed
  bool begins_file = false;      // the version does not take its parent's identity
  // See Facts for these.
  std::optional<Hlc> placed, went;
  std::optional<NamePlace> place, unlinked;
  bool outlasts_name = false;
  std::optional<bool> is_logged = {};  // none: as before, if the bytes stay
  bool is_backup = false;
  /// Whether a program of this mount is still writing the file; nullopt: as before. See Facts::writer.
  std::optional<bool> is_open;
  const Facts* returning = nullptr;  // of a version that comes back without a parent
  bool is_restored = false;        // see Facts
  bool is_imported = false;        // likewise
  bool is_edit = false;            // the version counts as new bytes, although they are those of its parent
};

/// Writes the facts of the versions of one client. Threading: one thread at a time.
class FactWriter {
 public:
  /// Sets the facts of `version`, whose event and clock are set.
  void write(const Step& step, Version* version);

 private:
  std::uint64_t run_for(const EventId& event, const std::vector<Save>& seen);

  /// The last sequence of each run, by its first event. Only that version can be continued, so a run never forks. The
  /// older half is forgotten when the newer one is full.
  std::map<EventId, std::uint64_t> runs_, older_runs_;
};

/// Gives `version` another event and clock. It says the same of its past, and begins a run of its own.
void put_anew(const EventId& event, Hlc hlc, Version* version);

}  // namespace kinfs::fs
