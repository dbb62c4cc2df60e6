// The rows and blocks that this node still owes to other hosts: its hints, its journal, and the rows that it withholds.
#pragma once

#include <utility>
#include <vector>

#include "cluster/core/backlog/withholding.h"

namespace kinfs::cluster {

/// Hints for this target name the blocks that a journal has not sent (rows/spared_blocks.h).
inline constexpr NodeId kSpared{~1ULL};
/// Hints for this target mark the rows of a journal that have lost most of their blocks (rows/journal_sender.h).
inline constexpr NodeId kShrunk{~2ULL};

class HintReplay;

class Backlog : Uses<Run, const Ring, const OwnDisk> {
 public:
  template <class Self>
  struct Ref {
    Self& backlog_;
  };
  explicit Backlog(Uses shared) : Uses(shared) {}

  Withholding withholding{{ring_, disk_}};

  /// Adds a hint to `batch`: `target` has not confirmed the state of `key`.
  void keep_hint(Batch& batch, NodeId target, const RowKey& key) { batch.add_hints.push_back({target, next(), key}); }
  void keep_hint(Batch& batch, NodeId target, const BlockKey& key) {
    batch.add_block_hints.push_back({target, next(), key});
  }
  /// Adds one for each of these rows of a partition key.
  void keep_hints(Batch& batch, NodeId target, VolumeId volume, const Bytes& partition_key,
                  const std::vector<std::pair<Bytes, Row>>& rows) {
    for (const auto& [sort_key, row] : rows) keep_hint(batch, target, RowKey{volume, partition_key, sort_key});
  }
  /// Leaves a gap in the numbers, which parts the next hints from those of other puts (rows/journal.cc).
  void begin_hints_of_put() { ++last_hint_sequence_; }
  std::uint64_t last_hint_sequence() const { return last_hint_sequence_; }
  void number_hints_after(Only<HintReplay>, std::uint64_t last) { last_hint_sequence_ = last; }

  /// Whether near hosts lack something that was written here. It reaches them by the journal alone, in its order.
  bool has_news() const {
    return ring_.roams() && disk_.store.hint_count(kJournal) > 0 && !run_.bug(PlantedBug::kPassJournalBy);
  }
  /// Whether that row may reach `node` by the journal alone. A roaming host can have those that are not in it, and
  /// so can a host that `lacks_rows`: it would otherwise wait for as long as somebody works here.
  bool holds_back(const RowKey& key, NodeId node, bool lacks_rows = false) const {
    const bool gets_others =
        ring_.placement.head().roams(node) || (lacks_rows && !run_.bug(PlantedBug::kAwaitIdleLaptop));
    return has_news() && (!gets_others || disk_.store.has_hint(kJournal, key));
  }
  /// The journal has brought something to the others, or has nothing for them.
  void journal_moves() { journal_moved_ms_ = run_.now.mono_ms; }
  /// Whether the journal has waited for some time.
  bool journal_waits() const {
    constexpr std::int64_t kLongMs = 5000;
    return ring_.roams() && disk_.store.hint_count(kJournal) > 0 && run_.now.mono_ms - journal_moved_ms_ > kLongMs;
  }

 private:
  /// Counts a new hint, and returns its number.
  std::uint64_t next() {
    run_.count(&Counters::hints_kept);
    return ++last_hint_sequence_;
  }

  std::uint64_t last_hint_sequence_ = 0;
  std::int64_t journal_moved_ms_ = 0;
};

}  // namespace kinfs::cluster
