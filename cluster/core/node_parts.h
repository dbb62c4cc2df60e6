// All parts of one node, each built with the shared state and the parts that it uses. Private to Node.
#pragma once

#include <utility>

#include "cluster/core/admission/admission.h"
#include "cluster/core/admission/deferred_messages.h"
#include "cluster/core/core.h"
#include "cluster/core/effects/background_sync.h"
#include "cluster/core/effects/dot_reservation.h"
#include "cluster/core/leases/change_feed.h"
#include "cluster/core/leases/write_gate.h"
#include "cluster/core/leases/write_lender.h"
#include "cluster/core/locks/lock_coordinator.h"
#include "cluster/core/locks/recalls.h"
#include "cluster/core/members/bans.h"
#include "cluster/core/members/heartbeat.h"
#include "cluster/core/members/inviter.h"
#include "cluster/core/members/membership.h"
#include "cluster/core/members/old_shares.h"
#include "cluster/core/members/transition.h"
#include "cluster/core/members/volume_table.h"
#include "cluster/core/rows/blocks.h"
#include "cluster/core/rows/carrier.h"
#include "cluster/core/rows/claims.h"
#include "cluster/core/rows/forward.h"
#include "cluster/core/rows/hints.h"
#include "cluster/core/rows/journal.h"
#include "cluster/core/rows/laptop_locks.h"
#include "cluster/core/rows/opening_check.h"
#include "cluster/core/rows/outbox.h"
#include "cluster/core/rows/put.h"
#include "cluster/core/rows/read.h"
#include "cluster/core/rows/relay.h"
#include "cluster/core/rows/replica.h"
#include "cluster/core/rows/replication.h"
#include "cluster/core/upkeep/anti_entropy.h"
#include "cluster/core/upkeep/clones.h"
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

struct NodeParts : Core {
  using Core::Core;
  NodeParts(const NodeParts&) = delete;
  NodeParts& operator=(const NodeParts&) = delete;

  Horizon horizon{{run, ring, disk, effects}};
  PartitionSums sums{{run, ring, disk, effects}};
  Shedding shedding{{run, ring, disk, effects, net}};
  AntiEntropy anti_entropy{{run, ring, disk, backlog, effects, net}, sums, horizon, shedding};
  LeaseHolder leases{{run, ring, disk, net}, anti_entropy};
  ChangeFeed feed{{run, ring, disk, net}, leases};
  WriteGate gate{{run, ring, disk, net}, feed};
  WriteLender lender{{run, ring, net}};
  Claims claims;
  SaveWatch saves;
  Outbox outbox{{run, ring, backlog, effects, net}, saves};
  Replica replica{{run, ring, disk, backlog, effects, net}, claims, gate};
  Replication replication{{run, ring, disk, effects, net}, outbox, gate};
  Journal journal{{run, ring, disk, backlog, effects, net}, saves};
  Carrier carrier{{run, ring, disk, backlog, effects}, replica, journal, [this] { return room.lacks_room(); }};
  Stream stream{{run, ring, backlog, effects, net}, replication};
  PutCoordinator puts{{run, ring, disk, backlog, guards, effects, net},
                      replication,
                      claims,
                      horizon,
                      journal,
                      saves,
                      stream,
                      [this](const Asker& asker, PutRequest r) { forwarder.put(asker, std::move(r)); }};
  Forwarder forwarder{{run, ring, net}, anti_entropy, [this](const Asker& asker, PutRequest r) {
                        puts.put(asker, std::move(r), true);
                      }};
  ReadCoordinator reads{{run, ring, disk, backlog, guards, effects, net}, horizon, leases, forwarder};
  BlockCoordinator blocks{{run, ring, disk, backlog, effects, net},
                          replication,
                          {[this](const BlockKey& key) { return room.may_keep(key); },
                           [this](const BlockKey& key) { room.was_read(key); }}};
  HintReplay hints{{run, ring, disk, backlog, effects, net}};
  OpeningCheck opening_check{{run, ring, disk, guards, effects, net}, anti_entropy, leases};
  Relay relay{{run, ring, disk, backlog, effects, net}, outbox, gate};
  Reaper reaper{{run, ring, disk, effects, net}, sums, horizon};
  Scrub scrub{{run, ring, disk, effects, net}, horizon, sums};
  Contacts contacts{{run, ring, disk, effects}};
  TreeRefs tree_refs{{run, disk, effects, net}, contacts};
  Inventory inventory{{run, ring, disk, net}, contacts, tree_refs};
  Reclaimer reclaimer{{run, ring, disk, effects, net}, contacts, tree_refs, shedding};
  Room room{{run, ring, disk, backlog, effects, net}, anti_entropy, tree_refs};
  OfflineEviction offline_eviction{{run, ring, disk, effects}, room, tree_refs};
  Membership membership{{run, ring, disk, effects, net},
                        {[this] { anti_entropy.members_changed(); }, [this](Gossip& out) { horizon.add_to(out); }}};
  OldShares old_shares{{run, ring, disk, effects}};
  BanKeeper bans{{run, ring, disk, effects, net}, membership};
  Inviter inviter{{run, ring, net}, membership, bans};
  VolumeTable volumes{{run, ring, disk, effects, net}};
  CloneWatch clones{{run, ring, disk}};
  Heartbeat heartbeat{
      {run, ring, disk, backlog, guards, net}, membership, volumes, horizon, anti_entropy, contacts, tree_refs, clones};
  Transition transition{{run, ring, disk}, membership, anti_entropy, replication, reads, blocks, gate};
  ForwardsTaken forwards_taken;
  Admission admission{{run, ring, disk}, membership, replication, reads, blocks, forwarder};
  DeferredMessages deferred{{run}, admission};
  DotReservation reservation{{run, disk, effects}};
  BackgroundSync background_sync{{run, effects}};
  LockVoter lock_voter{{run, ring}};
  Recalls recalls{{run, net}};
  LockCoordinator locks{{run, ring, net}, lock_voter, recalls};
  LaptopLocks laptop_locks{{run, ring, disk, backlog, guards, effects, net}, journal};
  bool has_resumed = false;  // by Node::resume()
};

}  // namespace kinfs::cluster
