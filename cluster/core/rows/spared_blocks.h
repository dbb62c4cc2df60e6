// The superseded blocks (upkeep/superseded.h) that the journal has not sent. Their hints have the target kSpared.
//
// A journal sends each row in its last state, so the near hosts never hear of the versions in between. Only this
// host's history has them. But a restore, or a program with an open file, may make a version with their blocks, and
// does not put these again.
//
// Invariant: a block that was put here is at the near hosts, in the journal, or in this list. No row is sent while one
// of its blocks is in the list: the block is *recalled* into the journal, and leaves both when the gate has it.
//
// All blocks are recalled if this host must be able to evict them, or hands its history over, and a near host has room.
// If it stops roaming, they go to their owners like other hints.
//
// Threading: none.
#pragma once

#include <cstdint>
#include <optional>
#include <set>

#include "cluster/core/effects/effects.h"
#include "cluster/core/upkeep/superseded.h"

namespace kinfs::cluster {

class SparedBlocks : Uses<Run, const Ring, const OwnDisk, Backlog, Effects> {
 public:
  explicit SparedBlocks(Uses shared) : Uses(shared), superseded_({run_, ring_, disk_}) {}
  Result<void> start();
  /// Drops the hints of erased blocks from time to time, and recalls the others if they are all to go.
  void tick();
  /// Whether the block may be in the list.
  bool has(const BlockKey& key) const { return keys_.contains(key); }
  /// Whether the block is kept as a patch of such a block.
  bool has_base_of(const BlockKey& key) const;
  /// Moves the entry from the journal to the list if its block is superseded. Returns whether it has done so.
  bool spare(const BlockHint& entry);
  /// As spare(), also for a block that was recalled some seconds ago. While no near host takes the block, its entry
  /// would hold up the removals that make room there.
  bool set_aside(const BlockHint& entry);
  /// Whether the store may still show an entry that spare() has moved.
  bool has_just_spared() const { return spared_in_ == run_.round(); }
  /// Adds to `batch` that the gate has the block of that entry.
  void delivered(const BlockHint& entry, Batch& batch);

  enum class Lack : std::uint8_t { kNone, kInJournal, kRecalled };
  /// Recalls the blocks of the row. Returns kRecalled if the store will show one in the journal only in a later round.
  Lack recall(const Row& row);
  /// Another host may restore a version from this host's history. So blocks are also recalled if it reads one, or
  /// sends a row that names some.
  void was_read(const BlockKey& key);
  void arrived(const std::vector<RowsOfKey>& writes);
  /// Recalls all blocks, and spares none for some minutes.
  void recall_all();

 private:
  bool sends_all() const {
    return (ring_.evicts() || run_.now.mono_ms < sends_all_until_ms_) && ring_.reaches_host_with_room();
  }
  void leave_journal(const BlockHint& entry);
  bool may_be_here(const BlockKey& key) const {
    return disk_.put_at(key) != 0 || disk_.store.has_block(key).value_or(true);
  }
  void add_recall(const BlockKey& key, Batch& batch);

  SupersededBlocks superseded_;
  std::set<BlockKey> keys_;      // those of the list, and perhaps some whose save has failed
  std::uint64_t spared_in_ = 0;  // the round
  std::int64_t sends_all_until_ms_ = INT64_MIN;
  std::int64_t recalled_ms_ = 0, swept_ms_ = 0;
  std::uint64_t swept_until_ = 0;  // 0: no sweep is under way
};

}  // namespace kinfs::cluster
