// Remembers which version each process got when it last opened a file for reading. A save that replaces a file
// (O_TRUNC, or a rename over it) goes on top of that, and not on top of what another host has saved since.
//
// If this mount has removed or moved the file since, the process knows what this mount puts under the name next.
//
// Threading: inside the strand.
#pragma once

#include <cstdint>
#include <deque>
#include <list>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "fs/rows/env.h"
#include "fs/rows/row_state.h"

namespace kinfs::fs {

class ReadHistory {
 public:
  explicit ReadHistory(Env& env) : env_(env) {}

  /// `caller` opened `name`, as it knows it, of row `id` for reading, and was shown `shown`. `is_link`: the name is a
  /// pointer, and `shown` is of its body.
  void opened(const RowId& id, const std::string& name, const Shown& shown, const Caller& caller, bool is_link = false);
  /// This mount has put `put` to row `id`: a process that had read what it was made from knows the new version too.
  void put(const RowId& id, const RowPut& put, const PutRowResult& result);

  /// The version that a save goes on top of.
  struct Seen {
    Shown shown;
    std::vector<Dot> dots;  // of the versions that live now, those that it supersedes
  };
  /// Returns what the process of `caller` saw at its last open of `name`, or this mount has written upon that since, in
  /// `state`. nullopt: no such open is known, so `now`, which the row shows now, counts as seen.
  std::optional<Seen> seen_by(const RowId& id, const std::string& name, const RowState& state, const Shown& now,
                              const Caller& caller) const;

  /// Does the same for the row of a linked file. The process may also have read it before it had a second name.
  std::optional<Seen> seen_in_body(const RowId& id, const RowState& state, const Shown& now,
                                   const Caller& caller) const;
  /// Forgets what was read too long ago.
  void tick();

 private:
  struct Open {
    std::uint32_t thread = 0;
    std::int64_t at_ms = 0;
    std::string name;
    Shown shown;
    std::vector<std::pair<Dot, EventId>> own;  // written upon that through this mount since
    bool removed = false;                      // by this mount, and it has put nothing under the name since
    bool is_link = false;
    bool knows(const Dot& dot) const;
    bool knows(const EventId& event) const;
  };
  struct Opens {
    std::deque<Open> all;           // the latest last
    std::list<RowId>::iterator at;  // in order_
  };

  const Open* last_open(const RowId& id, const std::string& name, const Caller& caller) const;
  Seen seen_elsewhere(const Open& open, const Shown& now) const;

  Env& env_;
  ClientId own_{};  // of this mount, once it has put something
  std::map<RowId, Opens> opens_;
  std::list<RowId> order_;  // the row that was opened last, last
};

}  // namespace kinfs::fs
