// Evicts files from a roaming host that reaches no near one, to make room for a past that only this host has.
//
// Room (room.h) evicts a block only after its owners have confirmed it. Nobody can confirm anything here, so the rules
// are narrower:
//  - Only as many bytes go as the history asks for (PastDuty::offline_bytes), rounded up to a span.
//  - Only blocks of live versions go. The near hosts may lack those of earlier versions.
//  - The journal has no row or block of the file, so the near hosts have confirmed that version, or have sent it.
//  - The file is neither pinned nor open.
//
// Threading: none.
#pragma once

#include "cluster/core/upkeep/room.h"

namespace kinfs::cluster {

class OfflineEviction : Uses<Run, const Ring, const OwnDisk, Effects> {
 public:
  /// All of these must outlive it.
  OfflineEviction(Uses shared, const Room& room, const TreeRefs& refs) : Uses(shared), room_(room), refs_(refs) {}
  /// Asks for so many more bytes. nullopt ends all requests. They also end when no file is left that may go.
  void ask(std::optional<std::uint64_t> bytes);
  /// Whether a request has not ended.
  bool is_busy() const { return wanted_bytes_ > 0; }
  /// Call it before anything has saved in this tick.
  void tick();

 private:
  bool is_offline() const;
  /// Returns the trees of the file that the near hosts have; none if the file must stay.
  std::set<BlockTree> sent_trees(const BlockKey& block) const;
  void evict(const BlockKey& span, std::uint16_t partition);

  const Room& room_;
  const TreeRefs& refs_;
  std::int64_t wanted_bytes_ = 0;  // below 0 if more has gone than was asked for
  std::optional<EvictionOrder> survey_;
  std::deque<EvictedSpan> spans_;  // in the order in which they go
  bool syncs_ = false;
};

}  // namespace kinfs::cluster
