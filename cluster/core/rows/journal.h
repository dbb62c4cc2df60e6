// The journal of a roaming host (layout/layout.h): the rows and blocks that the near hosts may lack, in the order in
// which they were written here, or came from other roaming hosts (carrier.h).
//
// It is the list of hints for kJournal, so a row stands in it once, where it changed last. It goes to the near hosts
// (journal_sender.h). While none is in reach, it goes to each roaming host that is. While blocks wait for a slow line,
// it also goes to each *neighbour* with room: a roaming host to which the line is much better.
//
// Threading: none.
#pragma once

#include <cstdint>
#include <map>

#include "cluster/core/rows/journal_sender.h"

namespace kinfs::cluster {

class Journal : Uses<Run, const Ring, const OwnDisk, Backlog, Effects, Network> {
 public:
  Journal(Uses shared, const SaveWatch& saves) : Uses(shared), saves_(saves) {}
  /// Call it after HintReplay::start.
  Result<void> start();
  SparedBlocks& spared() { return spared_; }
  LeftEntries& left() { return left_; }
  ShrunkRows& shrunk() { return shrunk_; }
  /// See JournalSender::hurry(), and the two calls after it.
  void hurry(const std::vector<RowKey>& rows) { home_.hurry(rows); }
  bool is_hurried(const RowKey& row) const { return home_.is_hurried(row); }
  std::int64_t held_for_ms() const { return home_.held_for_ms(); }
  void tick();
  /// Whether nothing is under way, and nothing can be sent.
  bool idle() const;
  /// Takes the hosts that lack entries out of CatchUp::carriers, and tells if one refuses them.
  void add_to(CatchUp& state) const;

 private:
  void release_withheld();
  void choose_carriers();

  const SaveWatch& saves_;
  SparedBlocks spared_{{run_, ring_, disk_, backlog_, effects_}};
  LeftEntries left_{{run_, ring_, disk_, backlog_, effects_, net_}, spared_};
  ShrunkRows shrunk_{{run_, ring_, disk_, backlog_, effects_}};
  JournalNotes notes_{spared_, left_, shrunk_};
  JournalSender home_{{run_, ring_, disk_, backlog_, effects_, net_}, saves_, notes_, std::nullopt};
  std::map<NodeId, JournalSender> carriers_;
  bool was_on_trip_ = false;  // see Ring::needs_carriers()
  std::optional<std::int64_t> was_slow_ms_;
  std::uint64_t withheld_after_ = 0;  // the next look begins after this hint
  bool is_whole_pass_ = false;        // no entry up to that one is left to return
  std::int64_t release_ms_ = 0;       // after a save that failed
};

}  // namespace kinfs::cluster
