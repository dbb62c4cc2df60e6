// Takes this node through the three steps of a change of members (layout_history.h). It says that it has
//  - acked the head, the latest layout, when that is on its disk and all writes that began before it are done;
//  - synced, when all members have acked and all data here is at the owners in the head (AntiEntropy::give_all);
//  - turned to reading by the head, when all have synced and no read goes by an earlier layout.
// When all members read by the head, it becomes the base.
//
// Threading: none.
#pragma once

#include "cluster/core/members/membership.h"
#include "cluster/core/rows/blocks.h"
#include "cluster/core/rows/read.h"
#include "cluster/core/rows/replication.h"
#include "cluster/core/upkeep/anti_entropy.h"

namespace kinfs::cluster {

class Transition : Uses<const Run, const Ring, const OwnDisk> {
 public:
  Transition(Uses shared, Membership& membership, AntiEntropy& anti_entropy, const Replication& writes,
             const ReadCoordinator& reads, const BlockCoordinator& blocks, const WriteGate& gate)
      : Uses(shared),
        membership_(membership),
        anti_entropy_(anti_entropy),
        writes_(writes),
        reads_(reads),
        blocks_(blocks),
        gate_(gate) {}
  void tick();

 private:
  /// Whether all writes and read leases that began before this node knew the head have ended.
  bool is_drained() const;

  Membership& membership_;
  AntiEntropy& anti_entropy_;
  const Replication& writes_;
  const ReadCoordinator& reads_;
  const BlockCoordinator& blocks_;
  const WriteGate& gate_;
};

}  // namespace kinfs::cluster
