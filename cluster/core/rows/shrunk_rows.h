// Knows which rows of a journal have lost most of the content that the near hosts have of them. Such a row must not
// pass a large file, in which that content may live on (journal_sender.h).
//
// The memory has the state that the near hosts have. So a save by a temporary file or by two renames loses nothing. A
// hint for kShrunk marks each row that was short of that state at some time, and stands in for a state that is unknown,
// as after a restart.
//
// Threading: none.
#pragma once

#include <cstdint>
#include <map>

#include "cluster/core/backlog/backlog.h"
#include "cluster/core/effects/effects.h"

namespace kinfs::cluster {

class ShrunkRows : Uses<Run, const Ring, const OwnDisk, Backlog, Effects> {
 public:
  explicit ShrunkRows(Uses shared) : Uses(shared) {}
  /// A write is about to change that row. May save a mark.
  void note_change(const RowKey& key, const Row& before, const Row& after);
  /// That state goes to a near host.
  void note_sent(const RowKey& key, const Row& row);
  /// `row` is the present state.
  bool has(const RowKey& key, const Row& row) const;
  /// Forgets all when the journal is empty.
  void tick();

 private:
  bool is_marked(const RowKey& key) const;

  std::map<RowKey, Row> sent_;  // empty for a state without blocks
  std::int64_t drop_ms_ = 0;    // no marks are dropped before
};

}  // namespace kinfs::cluster
