// The journal of a roaming host (members/layout.h): brings what its clients write to the near hosts, in the order in
// which it was written.
//
// The journal is the list of hints for kJournal, so a row stands in it once, where it changed last. All of it goes to
// one near host, the *gate*, which passes it on (relay.h). An entry leaves the journal when the gate and the owners
// that it reaches have it on their disks. The gate is the near host that reaches most others.
//
// If a gate refuses something, the next near host becomes the gate. If all refuse, it is tried again, and keeps its
// place. Only what can never be taken, such as a row whose copies are damaged, lets others pass.
//
// The first row goes at once. While more are written, they gather for kGatherMs: many files are written several times
// in a row, and go once. After a full batch, the next one does not wait for that.
//
// A row goes after the blocks that were put before it. A large file must not hold up all else: after kMostHoldMs rows
// without blocks of their own go first.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "cluster/core/core.h"

namespace kinfs::cluster {

class Journal {
 public:
  explicit Journal(Core& core) : core_(core), patience_ms_(core.config.request_timeout_ms) {}
  void tick();
  void confirmed(std::uint64_t id, NodeId from);
  void refused(std::uint64_t id, NodeId from, const Error& error);
  /// Whether nothing is under way, and nothing can be sent.
  bool idle() const;

 private:
  struct SentRows {
    std::uint64_t id = 0;
    std::vector<Hint> hints;
    std::int64_t deadline_ms = 0;
  };
  struct SentBlock {
    BlockHint hint;
    std::size_t bytes = 0;
    std::int64_t deadline_ms = 0;
  };
  std::vector<NodeId> near_hosts() const;
  std::optional<NodeId> choose_gate() const;
  void expire();
  void send_blocks();
  void send_rows();
  /// Adds the rows of `page` to `out`, and their hints to `sent`. `before`: the number of the first block that waits.
  /// Returns the bytes of the rows.
  std::size_t fill(const std::vector<Hint>& page, std::uint64_t before, HandOver& out, std::vector<Hint>& sent);

  Core& core_;
  std::optional<NodeId> gate_;
  std::set<NodeId> refused_by_;  // that have refused the first of what waits
  std::optional<SentRows> rows_;
  std::map<std::uint64_t, SentBlock> blocks_;  // by the ids of their messages
  std::size_t bytes_under_way_ = 0;
  std::uint64_t blocks_after_ = 0;  // blocks up to this one are under way, or were refused
  std::uint64_t rows_after_ = 0;    // rows up to this one were refused, one by one
  std::size_t most_rows_ = 0;       // of the next batch; 0: as many as usual
  std::int64_t held_since_ms_ = 0;  // since when rows wait for blocks; 0: none do
  std::int64_t next_ms_ = 0;
  std::int64_t next_rows_ms_ = 0;
  std::int64_t patience_ms_;  // with a message; doubled each time one is late, since it may be lost, or take long
};

}  // namespace kinfs::cluster
