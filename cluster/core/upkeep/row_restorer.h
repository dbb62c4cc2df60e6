// Restores rows whose stored bytes cannot be read: merges the states of all other owners, and writes the result.
//
// All other owners in each active layout must answer, if only that the row is damaged or lost there too. A write that W
// owners have confirmed, this node among them, may be at a single other owner. A state that was made from fewer answers
// could lack that write, and would count as this node's copy in reads. While an owner is away, the row stays damaged
// and is tried again later; other owners serve its reads and coordinate its puts.
//
// If no other owner can read the row, the hosts that keep it without a vote are asked (layout.h). Roaming hosts that
// are away are left out, if a complete host has the row. They then count as not compared with (own_disk.h).
//
// The states are merged with the floors of the owners that sent them (reaper.h). The floor here does not count, since a
// version that cannot be read was not removed. Dots that this node makes later do not vouch for the dots in the damaged
// bytes (DotSource::erases), since another owner may have one of them.
//
// Threading: none.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "cluster/core/network/network.h"
#include "cluster/core/upkeep/horizon.h"
#include "cluster/core/upkeep/partition_sums.h"

namespace kinfs::cluster {

class RowRestorer : Uses<Run, const Ring, OwnDisk, Effects, Network> {
 public:
  RowRestorer(Uses shared, const Horizon& horizon, PartitionSums& sums)
      : Uses(shared), horizon_(horizon), sums_(sums) {}
  /// The row cannot be read here. Returns false when that was known.
  bool found(RowKey key);
  void tick();
  /// Whether no row is being restored or about to be.
  bool idle() const { return queue_.empty() && !restoring_; }
  /// The number of rows that wait for an owner which is away, or that no owner can read.
  std::size_t waiting() const { return waiting_.size(); }

 private:
  struct Restoring {
    RowKey key;
    OpenCalls asked;
    std::vector<std::pair<RowPage, Hlc>> states;
    bool is_damaged_elsewhere = false;
    bool has_asked_keepers = false;
    bool has_complete_answer = false;
    std::set<NodeId> left_out;
  };
  void begin(RowKey key);
  void ask(std::vector<NodeId> others);
  void ask_keepers();
  void answered(const Response<ReadRowReply>& got);
  void give_up();
  void end();

  const Horizon& horizon_;
  PartitionSums& sums_;
  std::deque<RowKey> queue_;
  std::optional<Restoring> restoring_;
  std::set<RowKey> waiting_;
  std::int64_t again_ms_ = 0;
};

}  // namespace kinfs::cluster
