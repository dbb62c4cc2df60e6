// All parts of one node, each built with those that it uses. Private to node.cc and routing.cc.
#pragma once

#include <cstdint>

#include "cluster/core/admission.h"
#include "cluster/core/background_sync.h"
#include "cluster/core/core.h"
#include "cluster/core/deferred_messages.h"
#include "cluster/core/dot_reservation.h"
#include "cluster/core/heartbeat.h"
#include "cluster/core/leases/change_feed.h"
#include "cluster/core/leases/write_gate.h"
#include "cluster/core/locks/lock_coordinator.h"
#include "cluster/core/members/bans.h"
#include "cluster/core/members/level_keeper.h"
#include "cluster/core/members/membership.h"
#include "cluster/core/members/volume_table.h"
#include "cluster/core/rows/blocks.h"
#include "cluster/core/rows/claims.h"
#include "cluster/core/rows/forward.h"
#include "cluster/core/rows/hints.h"
#include "cluster/core/rows/journal.h"
#include "cluster/core/rows/outbox.h"
#include "cluster/core/rows/put.h"
#include "cluster/core/rows/read.h"
#include "cluster/core/rows/relay.h"
#include "cluster/core/rows/replica.h"
#include "cluster/core/rows/replication.h"
#include "cluster/core/transition.h"
#include "cluster/core/upkeep/anti_entropy.h"
#include "cluster/core/upkeep/contacts.h"
#include "cluster/core/upkeep/horizon.h"
#include "cluster/core/upkeep/inventory.h"
#include "cluster/core/upkeep/partition_sums.h"
#include "cluster/core/upkeep/reaper.h"
#include "cluster/core/upkeep/reclaimer.h"
#include "cluster/core/upkeep/room.h"
#include "cluster/core/upkeep/scrub.h"
#include "cluster/core/upkeep/tree_refs.h"

namespace kinfs::cluster {

struct NodeParts {
  NodeParts(NodeConfig config, const Reader& store, std::uint64_t seed);
  NodeParts(const NodeParts&) = delete;
  NodeParts& operator=(const NodeParts&) = delete;

  Core core;
  LevelKeeper levels{core};
  Horizon horizon;
  PartitionSums sums;
  AntiEntropy anti_entropy;
  LeaseHolder leases{core, anti_entropy};
  ChangeFeed feed{core, leases};
  WriteGate gate{core, feed};
  Claims claims;
  SaveWatch saves;
  Outbox outbox;
  Replica replica;
  Replication replication;
  Journal journal;
  PutCoordinator puts;
  ReadCoordinator reads;
  BlockCoordinator blocks;
  HintReplay hints;
  Relay relay;
  Reaper reaper;
  Scrub scrub;
  Contacts contacts;
  TreeRefs tree_refs;
  Inventory inventory;
  Reclaimer reclaimer;
  Room room;
  Membership membership;
  BanKeeper bans;
  VolumeTable volumes;
  Heartbeat heartbeat;
  Transition transition;
  Forwarder forwarder;
  ForwardsTaken forwards_taken;
  Admission admission;
  DeferredMessages deferred;
  DotReservation reservation;
  BackgroundSync background_sync{core};
  LockVoter lock_voter{core};
  LockCoordinator locks{core, lock_voter};
};

}  // namespace kinfs::cluster
