// Decides which rows this host shows to no other one after a theft.
//
// A row is *stolen* if it has a version of a stolen host, and no gate has taken it (rows/carrier.h). It is a *guard* if
// it keeps users from other rows, as the rights of a closed folder do. Any other write may rely on a guard, so:
//  - While a guard is stolen, the other rows *wait*. Nobody works out which of them rely on it.
//  - A withheld entry keeps its number, and so returns to its place in the journal.
//  - When the last such guard is replaced, the journal stands still until all entries have returned.
// So the other hosts get the rows in the order that they would have had without the theft.
//
// Threading: none.
#pragma once

#include <optional>
#include <utility>
#include <vector>

#include "cluster/core/disk/own_disk.h"

namespace kinfs::cluster {

/// Hints for this target name the rows that go nowhere because of a theft.
inline constexpr NodeId kWithheld{~0ULL};

/// The core knows no files, so its host answers these questions.
class WaitingRule {
 public:
  virtual ~WaitingRule() = default;
  /// Whether the row is a guard in that state. True in doubt.
  virtual bool guards(const RowKey& key, const Row& row) = 0;
  /// Returns the guards whose rights keep users from that row, or from the rows that it leads to, in the order
  /// in which they should arrive. `with_names`: also the rows by which their receiver can find these guards.
  virtual std::vector<RowKey> guards_of(const RowKey& key, const Row& row, bool with_names) = 0;
  /// Returns the events of the row that let further users at the rows below it (rows/opening_queue.h).
  virtual std::vector<EventId> openings_in(const RowKey& key, const Row& row) const = 0;
  /// Returns the other rows that can have openings for this one; nullopt if any row can.
  virtual std::optional<std::vector<RowKey>> rows_above(const RowKey& key) = 0;
  /// Returns a number that changes when an earlier answer of guards() may no longer hold.
  virtual std::uint64_t stamp() const = 0;
  /// Whether the row waits while some row is stolen.
  virtual bool waits(const RowKey& key, bool is_guard_stolen) const = 0;
  /// Whether the row belongs to a repository or a database, which other hosts must get in order. True in doubt.
  virtual bool is_in_unit(const RowKey& key, const Row& row) = 0;
  /// Whether the state `after` has less than half of the content of `before`.
  virtual bool shrinks(const RowKey& key, const Row& before, const Row& after) const = 0;
  /// Returns the keys with that prefix that Batch::put_past has stored, as far as they can be read.
  virtual std::vector<Bytes> stored_keys(ByteView prefix) const = 0;
};

class Withholding : Uses<const Ring, const OwnDisk> {
 public:
  explicit Withholding(Uses shared) : Uses(shared) {}
  void set_rule(WaitingRule& rule) { rule_ = &rule; }
  /// Null on a node without files.
  WaitingRule* rule() const { return rule_; }
  /// See Node::carries_stolen_rows().
  bool is_active() const;
  /// See Node::is_stolen().
  bool is_stolen(const RowKey& key) const;
  bool guards(const RowKey& key, const Row& row) const { return rule_ != nullptr && rule_->guards(key, row); }
  std::vector<RowKey> guards_of(const RowKey& key, const Row& row) const {
    return rule_ != nullptr ? rule_->guards_of(key, row, /*with_names=*/false) : std::vector<RowKey>();
  }
  /// Whether that row, which is about to be sent, must wait.
  bool waits(const RowKey& key, const Row& row) const;
  /// Whether an entry for that row belongs in the list of withheld ones.
  bool stays(const RowKey& key) const;
  /// See Node::would_wait().
  bool would_wait(const RowKey& key) const;
  /// Whether that row may leave this host by the journal at most.
  bool covers(const RowKey& key) const;
  /// Whether that holds for a row of `put`, now or afterwards. Only a client of this host (`is_own`) can have relied on
  /// a withheld row.
  bool covers(const PutRequest& put, bool is_own) const;
  /// Whether a put that leaves this state needs no new entry. A withheld guard stays ahead of the rows that it guards.
  bool keeps_place(const RowKey& key, const Row& row) const;

  /// Whether the journal must stand still, since entries have yet to return to it.
  bool is_returning() const;
  /// Call it when no entry is left to return.
  void end_return();
  /// Whether this host no longer roams, and has yet to send returned entries. No write may pass them.
  bool is_draining() const;

 private:
  enum class Phase : std::uint8_t { kStopped, kDraining, kOpen };
  bool is_in(NodeId list, const RowKey& key) const;
  bool survey() const;
  bool has_stolen_guard() const;
  bool must_wait(const RowKey& key) const;

  WaitingRule* rule_ = nullptr;
  mutable Phase phase_ = Phase::kStopped;        // the last run may have ended in any phase
  mutable std::vector<RowKey> stolen_, guards_;  // of the last survey; a carrier takes no new ones
  mutable std::optional<std::pair<std::size_t, std::uint64_t>> surveyed_;  // with so many thefts, and that stamp
};

/// Moves an entry from the journal to the list of withheld ones.
void withhold(Batch& batch, const Hint& entry);

}  // namespace kinfs::cluster
