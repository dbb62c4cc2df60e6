// Gives up this host's copies of blocks that only histories need, where it lacks the room for them (past_duty.h).
//
// The reclaimer finds these blocks. Such a block is *shed* once an owner with more room has said that it is on its
// disk. A *lean* host does not get it back by comparing: it takes only the blocks that other references lead to.
//
// Why no last copy is shed: two hosts may each take the other for the roomier one. But a host erases only if nobody has
// asked it about that file since its own question. So an owner that confirms a block, and then sheds it too, has asked
// later, and the last one to ask has a witness that keeps the block.
//
// Threading: none.
#pragma once

#include <map>
#include <optional>
#include <set>

#include "cluster/core/network/network.h"
#include "cluster/core/upkeep/past_duty.h"

namespace kinfs::cluster {

class Shedding : Uses<Run, const Ring, const OwnDisk, Effects, Network> {
 public:
  explicit Shedding(Uses shared) : Uses(shared) {}
  const PastDuty& duty() const { return duty_; }
  /// Returns whether this host is now to fetch blocks that it went without.
  bool set_duty(PastDuty duty);

  // For the reclaimer.
  bool sheds(std::uint16_t partition) const;
  /// Whether this reference is one of the own history for which the host has no room.
  bool is_beyond_room(const TreeRef& ref) const;
  /// Erases those of the old `blocks` that another owner confirms. Needs idle().
  void shed(BlockSet blocks);
  bool idle() const { return left_.hashes.empty() && asked_.empty() && !syncs_; }
  /// Another host asks whether these blocks are here, and may give up its own copies.
  void vouch_for(const BlockSet& blocks);

  // For anti-entropy.
  bool is_lean(std::uint16_t partition) const { return duty_.is_tight || sheds(partition); }
  /// Whether this host, which is lean, takes the block. In doubt it does, unless it has shed the block.
  bool takes(const BlockKey& key);
  /// Whether the block goes to a lean host. In doubt that host decides, in its own pass. But a change of
  /// members must bring each block that may be live to its new owners.
  bool gives(const BlockKey& key);
  /// A live version needs blocks of this file that are not here.
  void misses(const Bytes& file_id) { shed_in_doubt_.erase(file_id); }

 private:
  /// Whether another reference than those of the history leads to the block; nullopt: this host cannot tell alone.
  std::optional<bool> is_in_use(const BlockKey& key);
  void ask_next();
  void erase(const BlockSet& blocks);

  PastDuty duty_;
  BlockSet left_;  // have not been asked about
  OpenCalls asked_;
  bool syncs_ = false;
  std::map<Bytes, std::set<std::uint64_t>> shed_in_doubt_;  // by file id, the beginnings of the hashes
  std::size_t doubts_ = 0;                                  // that were noted there
  struct {
    std::uint64_t round = 0;
    BlockKey span;
    std::optional<std::set<Digest256>> hashes;
  } in_use_;  // as found last
};

}  // namespace kinfs::cluster
