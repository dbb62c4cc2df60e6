// Pings and gossip: sends them to the peers that are due (peers.h), and answers those of other nodes.
//
// Threading: none.
#pragma once

#include "cluster/core/core.h"
#include "cluster/core/members/level_keeper.h"
#include "cluster/core/members/membership.h"
#include "cluster/core/members/volume_table.h"
#include "cluster/core/upkeep/anti_entropy.h"
#include "cluster/core/upkeep/horizon.h"

namespace kinfs::cluster {

class Heartbeat {
 public:
  Heartbeat(Core& core, Membership& membership, VolumeTable& volumes, Horizon& horizon, const AntiEntropy& anti_entropy,
            const LevelKeeper& levels)
      : core_(core),
        membership_(membership),
        volumes_(volumes),
        horizon_(horizon),
        anti_entropy_(anti_entropy),
        levels_(levels) {}
  void tick();
  /// Answers with how this node is, and takes over what the sender says of itself.
  void heard(const Message& message, const Ping& ping);
  /// Takes over what the sender knows, and answers with what this node knows unless the gossip is an answer itself.
  void heard(const Message& message, const Gossip& gossip);

 private:
  Pong pong(NodeId to) const;
  Gossip gossip(bool reply) const;

  Core& core_;
  Membership& membership_;
  VolumeTable& volumes_;
  Horizon& horizon_;
  const AntiEntropy& anti_entropy_;
  const LevelKeeper& levels_;
};

}  // namespace kinfs::cluster
