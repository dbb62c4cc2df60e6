// All parts of one node, each built with those that it uses. Private to node.cc and routing.cc.
#pragma once

#include <cstdint>
#include <utility>

#include "cluster/core/admission/admission.h"
#include "cluster/core/admission/deferred_messages.h"
#include "cluster/core/core.h"
#include "cluster/core/effects/background_sync.h"
#include "cluster/core/effects/dot_reservation.h"
#include "cluster/core/leases/change_feed.h"
#include "cluster/core/leases/write_gate.h"
#include "cluster/core/locks/lock_coordinator.h"
#include "cluster/core/members/bans.h"
#include "cluster/core/members/heartbeat.h"
#include "cluster/core/members/membership.h"
#include "cluster/core/members/transition.h"
#include "cluster/core/members/volume_table.h"
#include "cluster/core/rows/blocks.h"
#include "cluster/core/rows/carrier.h"
#include "cluster/core/rows/claims.h"
#include "cluster/core/rows/forward.h"
#include "cluster/core/rows/hints.h"
#include "cluster/core/rows/journal.h"
#include "cluster/core/rows/opening_check.h"
#include "cluster/core/rows/outbox.h"
#include "cluster/core/rows/put.h"
#include "cluster/core/rows/read.h"
#include "cluster/core/rows/relay.h"
#include "cluster/core/rows/replica.h"
#include "cluster/core/rows/replication.h"
#include "cluster/core/upkeep/anti_entropy.h"
#include "cluster/core/upkeep/contacts.h"
#include "cluster/core/upkeep/horizon.h"
#include "cluster/core/upkeep/inventory.h"
#include "cluster/core/upkeep/offline_eviction.h"
#include "cluster/core/upkeep/partition_sums.h"
#include "cluster/core/upkeep/reaper.h"
#include "cluster/core/upkeep/reclaimer.h"
#include "cluster/core/upkeep/room.h"
#include "cluster/core/upkeep/scrub.h"
#include "cluster/core/upkeep/tree_refs.h"

namespace kinfs::cluster {

struct NodeParts {
  NodeParts(NodeConfig config, const Reader& store, std::uint64_t seed) : core(std::move(config), store, seed) {}
  NodeParts(const NodeParts&) = delete;
  NodeParts& operator=(const NodeParts&) = delete;

  Core core;
  Horizon horizon{core};
  PartitionSums sums{core};
  Shedding shedding{core};
  AntiEntropy anti_entropy{core, sums, horizon, shedding};
  LeaseHolder leases{core, anti_entropy};
  ChangeFeed feed{core, leases};
  WriteGate gate{core, feed};
  Claims claims;
  SaveWatch saves;
  Outbox outbox{core, saves};
  Replica replica{core, claims, gate};
  Replication replication{core, outbox, gate};
  Journal journal{core, saves};
  Carrier carrier{core, replica, journal, [this] { return room.lacks_room(); }};
  PutCoordinator puts{core, replication, claims, horizon, journal, saves, [this](const Asker& asker, PutRequest r) {
                        forwarder.put(asker, std::move(r));
                      }};
  Forwarder forwarder{core, anti_entropy,
                      [this](const Asker& asker, PutRequest r) { puts.put(asker, std::move(r), true); }};
  ReadCoordinator reads{core, horizon, leases, forwarder};
  BlockCoordinator blocks{core,
                          replication,
                          {[this](const BlockKey& key) { return room.may_keep(key); },
                           [this](const BlockKey& key) { room.was_read(key); }}};
  HintReplay hints{core};
  OpeningCheck opening_check{core, anti_entropy, leases};
  Relay relay{core, outbox, gate};
  Reaper reaper{core, sums, horizon};
  Scrub scrub{core, horizon, sums};
  Contacts contacts{core};
  TreeRefs tree_refs{core, contacts};
  Inventory inventory{core, contacts, tree_refs};
  Reclaimer reclaimer{core, contacts, tree_refs, shedding};
  Room room{core, anti_entropy, tree_refs};
  OfflineEviction offline_eviction{core, room, tree_refs};
  Membership membership{core,
                        {[this] { anti_entropy.members_changed(); }, [this](Gossip& out) { horizon.add_to(out); }}};
  BanKeeper bans{core, membership};
  VolumeTable volumes{core};
  Heartbeat heartbeat{core, membership, volumes, horizon, anti_entropy, contacts, tree_refs};
  Transition transition{core, membership, anti_entropy, replication, reads, blocks, gate};
  ForwardsTaken forwards_taken;
  Admission admission{core, membership, replication, reads, blocks, forwarder};
  DeferredMessages deferred{core, admission};
  DotReservation reservation{core};
  BackgroundSync background_sync{core};
  LockVoter lock_voter{core};
  LockCoordinator locks{core, lock_voter};
  bool has_resumed = false;  // by Node::resume()
};

}  // namespace kinfs::cluster
