// Pings and gossip: sends them to the peers that are due, answers those of other nodes, and notes which peers answer
// (ring/peers.h).
//
// Threading: none.
#pragma once

#include <cstdint>
#include <map>
#include <utility>

#include "cluster/core/members/membership.h"
#include "cluster/core/members/volume_table.h"
#include "cluster/core/network/network.h"
#include "cluster/core/upkeep/anti_entropy.h"
#include "cluster/core/upkeep/clones.h"
#include "cluster/core/upkeep/contacts.h"
#include "cluster/core/upkeep/horizon.h"
#include "cluster/core/upkeep/tree_refs.h"

namespace kinfs::cluster {

class Heartbeat : Uses<Run, Ring, const OwnDisk, const Backlog, GuardRows, Network> {
 public:
  Heartbeat(Uses shared, Membership& membership, VolumeTable& volumes, Horizon& horizon, AntiEntropy& anti_entropy,
            Contacts& contacts, const TreeRefs& refs, CloneWatch& clones)
      : Uses(shared),
        membership_(membership),
        volumes_(volumes),
        horizon_(horizon),
        anti_entropy_(anti_entropy),
        contacts_(contacts),
        refs_(refs),
        clones_(clones) {}
  void start() { peers_.start(run_.now); }
  void tick();
  /// Returns whether the sender has the format of this node. Else drop the message: that host counts as away.
  bool note_format(const Message& message);
  /// Notes what a message tells of its sender, whatever it is about.
  void note_sender(const Message& message);
  void heard(const Message& message, Pong pong);
  /// Answers with how this node is, and takes over what the sender says of itself.
  void heard(const Message& message, const Ping& ping);
  /// Takes over what the sender knows, and answers with what this node knows unless the gossip is an answer itself.
  /// Even an answer is answered if the dates of its sender differ (DotDates).
  void heard(const Message& message, const Gossip& gossip);

 private:
  Pong pong(NodeId to) const;
  Gossip gossip(bool reply) const;

  Membership& membership_;
  VolumeTable& volumes_;
  Horizon& horizon_;
  AntiEntropy& anti_entropy_;
  Contacts& contacts_;
  const TreeRefs& refs_;
  CloneWatch& clones_;
  Peers& peers_ = ring_.own_peers(this);
  std::map<NodeId, std::int64_t> dates_again_ms_;  // when that peer may get the table of dates again
};

}  // namespace kinfs::cluster
