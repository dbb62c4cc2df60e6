// Remembers which version each process got when it last opened a file for reading. A save that replaces a file
// (O_TRUNC, or a rename over it) goes on top of that, and not on top of what another host has saved since.
//
// If this mount has removed or moved the file since, the process knows what this mount puts under the name next.
//
// A process is remembered until it ends. Each has a bound of its own, so a search pushes out only its own reads, and
// these go to OlderReads.
//
// A phone fetches a file and puts it back over two connections, and a script edits a copy between two runs of cp. So if
// a process has not read the file, the last read by the same *program* counts: the same user with the same executable.
// Any read of the user would be too much: a compiler overwrites what only the linker has read.
//
// Threading: inside the strand.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <variant>
#include <vector>

#include "fs/rows/env.h"
#include "fs/rows/older_reads.h"
#include "fs/rows/row_state.h"
#include "storage/base/lru_map.h"

namespace kinfs::fs {

class ReadHistory {
 public:
  /// Bounds on memory, in bytes.
  struct Limits {
    std::size_t recent = 2 << 20;  // of one process
    std::size_t older = 24 << 20;  // likewise: 240,000 files
    std::size_t all = 64 << 20;
  };
  explicit ReadHistory(Env& env) : env_(env) {}
  void set_limits(const Limits& limits) { limits_ = limits; }
  /// `test` knows the directories of version control. The reads of a program count neither there, nor for a process
  /// that has read there: git replaces files without a look, and has read them in an earlier run.
  void skip_programs_in(std::function<bool(const DirectoryId&)> test) { skips_programs_ = std::move(test); }

  /// `caller` opened `name`, as it knows it, of row `id` for reading, and was shown `shown`. `is_link`: the name is a
  /// pointer, and `shown` is of its body.
  void opened(const RowId& id, const std::string& name, const Shown& shown, const Caller& caller, bool is_link = false);
  /// The process of `caller` will read `name` back after its next save, and take that for its own. So the save is to
  /// get the plain name, also if it continues a sibling. Its next opened() ends the claim.
  void claim_name(const RowId& id, const std::string& name, const Caller& caller);
  /// This mount has put `put` to row `id`: a process that had read what it was made from knows the new version too.
  void put(const RowId& id, const RowPut& put, const PutRowResult& result);

  /// The version that a save goes on top of.
  struct Seen {
    Shown shown;
    std::vector<Dot> dots;  // of the versions that live now, those that it supersedes
    bool claims_name = false;
  };
  /// Returns what the process of `caller` saw at its last open of `name`, or this mount has written upon that since, in
  /// `state`. nullopt: no such open is known, so `now`, which the row shows now, counts as seen.
  std::optional<Seen> seen_by(const RowId& id, const std::string& name, const RowState& state, const Shown& now,
                              const Caller& caller);

  /// Does the same for the row of a linked file. The process may also have read it before it had a second name.
  std::optional<Seen> seen_in_body(const RowId& id, const RowState& state, const Shown& now, const Caller& caller);
  /// This mount has removed or moved `gone`, which `state` had shown under the plain name of `id`. Returns the older
  /// version that `caller` has read in its place; nullopt if it knows `gone`, or has not read the file at all.
  ///
  /// A linker replaces a library by a new file, and has read it in an earlier run. So with `is_removal`, the read of a
  /// program does not count if `gone` is another file than the one that was read.
  std::optional<Shown> read_before(const RowId& id, const RowState& state, const Shown& gone, const Caller& caller,
                                   bool is_removal);
  /// The mount goes on after its process has died. The processes that run now may have read any file, so a
  /// version by another host than `host` counts as unseen until they read it again.
  void resume(const std::string& host) { lost_until_ms_ = env_.mono_ms(), host_ = host; }
  /// Forgets the processes that have ended and the programs that are out of use, and keeps to Limits::all.
  void tick();
  std::size_t bytes() const;

 private:
  struct Open {
    RowId at;
    std::string name;
    Shown shown;
    std::vector<std::pair<Dot, EventId>> own;  // written upon that through this mount since
    bool removed = false;                      // by this mount, and it has put nothing under the name since
    bool is_link = false;
    std::optional<EventId> saved = {};  // that made the bytes of the last of `own`
    bool claims_name = false;
    std::size_t bytes() const;
    bool knows(const Dot& dot) const;
    bool knows(const EventId& event) const;
  };
  struct ProgramId {
    std::uint32_t uid = 0;
    std::size_t executable = 0;  // a hash of its path
    auto operator<=>(const ProgramId&) const = default;
  };
  using ReaderId = std::variant<ProcessId, ProgramId>;
  using OpenKey = std::tuple<RowId, std::string, ReaderId>;
  using Opens = std::map<OpenKey, Open>;
  /// A program has only those reads in `recent` on which it has saved since. It hardly ends, so it forgets its `older`
  /// reads when they grow too many; marks would make needless siblings for weeks.
  struct Reads {
    LruMap<const Open*, Opens::iterator> recent;
    OlderReads older;
    std::int64_t since_ms = 0;  // of the first read of a process, or the last one of a program
    std::int64_t next_check_ms = 0;
    bool skips_program = false;  // see skip_programs_in()
    std::size_t bytes() const { return recent.bytes() + older.bytes(); }
  };

  std::optional<ProcessId> process_of(const Caller& caller);
  ProgramId program_of(const Caller& caller);
  Open& add(const ReaderId& id, Open open);
  void remove(Opens::iterator open);
  bool shrink(const ReaderId& id);
  bool shrink_older(const ReaderId& id);
  Open* open_by(const ReaderId& reader, const RowId& id, const std::string& name, const View& view, const Shown& now);
  Open* last_open(const RowId& id, const std::string& name, const View& view, const Shown& now, const Caller& caller);
  Seen seen_at(const Open& open, const RowState& state, const Shown& now) const;
  Seen seen_elsewhere(const Open& open, const Shown& now) const;

  Env& env_;
  Limits limits_;
  std::int64_t lost_until_ms_ = 0;
  std::string host_;
  ClientBoot own_;  // of this mount, once it has put something
  std::function<bool(const DirectoryId&)> skips_programs_ = [](const DirectoryId& /*id*/) { return false; };
  std::map<ReaderId, Reads> readers_;
  Opens opens_;
};

}  // namespace kinfs::fs
