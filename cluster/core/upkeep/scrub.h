// Reads all rows and blocks on this disk, one after the other, to find damage while other owners still have good
// copies. A disk may silently return other bytes than were written, years later.
//
// Damaged data is never served (Reader). A damaged block is replaced by the copy of any other owner, which its hash
// proves; a damaged row is merged from all other owners (row_restorer.h). When the store cannot even list its rows, it
// notes that itself (storage/disk/damage.h).
//
// A whole pass takes about NodeConfig::scrub_interval_ms, or longer when that would need more than one block or page of
// rows in a tick. After a restart it goes on at NodeConfig::scrub_from.
//
// A node that works reads at that even pace. At rest it reads a seventh of the pass ahead in one *run*, and then lets
// its disk sleep until the even pace has caught up. Nothing is read on battery.
//
// Threading: none.
#pragma once

#include <deque>
#include <optional>
#include <set>
#include <vector>

#include "cluster/core/network/network.h"
#include "cluster/core/upkeep/row_restorer.h"

namespace kinfs::cluster {

class Scrub : Uses<Run, const Ring, OwnDisk, Effects, Network> {
 public:
  Scrub(Uses shared, const Horizon& horizon, PartitionSums& sums)
      : Uses(shared), rows_({run_, ring_, disk_, effects_, net_}, horizon, sums) {}
  void start();
  /// Call it before anything has saved in this tick.
  void tick();
  /// Makes the present pass, or a new one, as fast as other work allows.
  void hurry();
  /// The share of the present pass that is done, 0 to 1. It is 0 only if the pass has read nothing.
  double done() const;
  const ScrubPosition& position() const { return at_; }
  /// The number of damaged blocks that no other owner could give.
  std::size_t beyond_repair() const { return beyond_repair_.size(); }
  const std::set<BlockKey>& blocks_beyond_repair() const { return beyond_repair_; }
  /// The number of damaged rows that wait for other owners.
  std::size_t rows_waiting() const { return rows_.waiting(); }

 private:
  /// A damaged block, and the owners that are asked for it.
  struct Restoring {
    BlockKey key;
    std::vector<NodeId> left;  // not asked yet
    OpenCalls asked;
  };
  /// Whether to read in this tick. Asks for the next tick that the scrub needs.
  bool is_due();
  /// How far a run gets ahead of the even pace.
  std::int64_t lead_ms() const;
  bool step();
  void next_place();
  void look(const std::vector<Item>& rows);
  void look(const BlockKey& key);
  void ask_next();
  void restore(const BlockKey& key, const SharedBytes& bytes);
  void count_blocks();
  std::int64_t pause_ms() const;

  RowRestorer rows_;
  ScrubPosition at_;
  std::deque<Item> page_;  // the next blocks
  bool last_page_ = false;
  std::int64_t next_ms_ = 0;  // Time::real_ms() of the next step at the even pace
  bool is_in_run_ = false;
  std::uint64_t blocks_ = 0;  // at the beginning of the pass; shared and small ones take more steps than their bytes
  bool hurries_ = false;
  std::optional<Restoring> restoring_;
  std::set<BlockKey> beyond_repair_;
};

}  // namespace kinfs::cluster
