// Holds back the openings of a journal (journal.h) for one receiver.
//
// An *opening* is an event in the context of a row that lets further users at the rows below it (withholding.h). Any
// unsent row below may have been removed or closed before. So the row goes without its openings while there is one, and
// goes once more afterwards. Its entry stays in the journal meanwhile, so nothing here has to outlast a restart.
//
// In all calls, the entries before the number `front` have been sent, or go earlier in the same message.
// Threading: none.
#pragma once

#include <map>
#include <vector>

#include "cluster/core/backlog/backlog.h"

namespace kinfs::cluster {

class OpeningQueue : Uses<const Run, const OwnDisk, const Backlog> {
 public:
  explicit OpeningQueue(Uses shared) : Uses(shared) {}
  /// Takes the openings out of `row` if they must wait, and returns whether it has done so.
  bool hold_back(const RowKey& key, Row& row, std::uint64_t front);
  /// The receiver has the row of that entry without its openings.
  void add(const Hint& entry) { entries_.insert_or_assign(entry.key, entry); }
  void remove(const RowKey& key) { entries_.erase(key); }
  /// Returns the added entries that need not wait any more.
  std::vector<Hint> due(std::uint64_t front);
  bool empty() const { return entries_.empty(); }
  void clear();

 private:
  /// Reads some new entries of the journal. Returns whether all are known.
  bool read_journal();
  bool has_unsent_below(const RowKey& key, std::uint64_t front) const;

  std::map<RowKey, Hint> entries_;
  std::map<RowKey, std::uint64_t> last_below_;  // the number of the last entry below each row
  std::uint64_t last_below_any_ = 0;            // and of the last one whose place is unknown
  std::uint64_t read_until_ = 0;
  std::optional<std::uint64_t> paused_in_;  // the round in which no more entries are read
};

}  // namespace kinfs::cluster
