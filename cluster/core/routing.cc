#include "cluster/core/routing.h"

#include <utility>
#include <variant>

namespace kinfs::cluster {
namespace {

template <class... F>
struct Overloaded : F... {
  using F::operator()...;
};

void take_forwarded(NodeParts& node, const Message& message, Request request) {
  if (!node.forwards_taken.first_time(message.from, message.id) && !node.run.bug(PlantedBug::kForwardTwice)) return;
  const Asker asker{false, 0, message.from, message.id, node.run.now.mono_ms + message.ttl_ms};
  auto* put = std::get_if<PutRequest>(&request);
  auto* get = std::get_if<GetRequest>(&request);
  auto* lock = std::get_if<LockCall>(&request);
  const bool is_of_lock =
      (get != nullptr && get->volume == kVolumeHome) || (lock != nullptr && lock->verb <= LockCall::Verb::kAsk);
  if (put != nullptr ? put->has_blocks() : !is_of_lock || node.ring.roams()) {
    return node.net.answer(node.run.new_id(), asker, Error{Errc::kUnsupported, "this request cannot be forwarded"});
  }
  if (auto error = put != nullptr ? node.admission.refusal_of_forwarded() : node.admission.refusal(request)) {
    return node.net.answer(node.run.new_id(), asker, std::move(*error));
  }
  if (put != nullptr) node.puts.put(asker, std::move(*put));
  if (get != nullptr) node.reads.get(asker, std::move(*get));
  if (lock != nullptr) node.locks.ask(asker, std::move(*lock));
}

void route_lock(NodeParts& node, const Asker& asker, LockCall call) {
  if (call.verb == LockCall::Verb::kListen) return node.recalls.listen(asker);
  if (call.verb == LockCall::Verb::kDeliver) return node.laptop_locks.deliver(asker, std::move(call));
  node.ring.roams() ? node.laptop_locks.ask(asker, std::move(call)) : node.locks.ask(asker, std::move(call));
}

/// The coordinator and one more are a majority of three owners. So an exclusive put that an owner coordinates is taken
/// by none, or stands. A put that another host coordinates could lose after an owner has shown it to readers.
bool coordinates(const Core& node, const PutRequest& put) {
  if (node.backlog.withholding.covers(put, /*is_own=*/true)) return true;
  const auto shard = shard_of(put.volume, put.partition_key);
  const bool needs_owner = put.options.exclusive && !node.ring.roams() && !node.ring.placement.history().changing() &&
                           !node.run.bug(PlantedBug::kContestWithoutVote);
  if (needs_owner && put.is_contested) {
    for (const auto owner : node.ring.placement.head().owners(shard)) {
      if (node.ring.peers.healthy(owner)) return owner == node.run.config.self;
    }
  }
  // A full disk may refuse the row at any moment.
  const auto has_room = [&](NodeId owner) { return node.ring.peers.healthy(owner) && !node.ring.is_full(owner); };
  if (node.ring.is_full(node.run.config.self) && !node.ring.roams() && !node.disk.works_alone(shard) &&
      std::ranges::any_of(node.ring.placement.head().owners(shard), has_room))
    return false;
  return needs_owner ? node.ring.placement.owns(node.run.config.self, shard) : node.ring.keeps(ItemKind::kRow, shard);
}

void route_put(NodeParts& node, const Asker& asker, PutRequest put) {
  // Its lent dots are used up, also if another owner makes the versions.
  for (const auto& row : put.rows) {
    for (const auto& version : row.add) (void)node.disk.dots.use_lent(version.dot);
  }
  if (coordinates(node, put)) return node.puts.put(asker, std::move(put));
  node.forwarder.put(asker, std::move(put));
}

/// Refuses live rows whose guards are missing, since a later round might save them. Returns whether it has done so.
bool refuses_unguarded(NodeParts& node, const Message& message, const std::vector<std::pair<Bytes, Row>>& rows) {
  auto obstacle = node.guards.obstacle();
  if (!obstacle || std::ranges::none_of(rows, [](const auto& row) { return row.second.is_live(); })) return false;
  node.replica.refuse(node.run.new_id(), {message.from, message.id}, std::move(*obstacle));
  return true;
}

void take(NodeParts& node, const Message& message, HandOver& rows) {
  if (std::ranges::any_of(rows.writes, [&](const auto& one) { return refuses_unguarded(node, message, one.rows); }))
    return;
  if (rows.relay) return node.relay.take(message, std::move(rows));
  if (rows.carry) return node.carrier.take(message, std::move(rows));
  node.replica.take_over(message, rows);
  node.journal.spared().arrived(rows.writes);
  if (!node.ring.placement.head().roams(message.from)) node.journal.left().arrived(rows.writes);
}

/// A laptop may be stolen, and its thief must not get other bytes stored under the hash of a block.
void distrust_far(const Ring& ring, const Message& message, Checksum& checksum) {
  if (ring.is_far(message.from)) checksum = {};
}

void take(NodeParts& node, const Message& message, WriteRows& write) {
  if (refuses_unguarded(node, message, write.rows)) return;
  for (auto& block : write.blocks) distrust_far(node.ring, message, block.checksum);
  if (!write.blocks.empty()) node.contacts.sent_block(message.from, 0);
  if (node.replica.unpack(message, write)) node.replica.write_rows(message, write);
}

void take(NodeParts& node, const Message& message, WriteBlock& block) {
  distrust_far(node.ring, message, block.checksum);
  node.contacts.sent_block(message.from, block.age_ms);
  if (!node.replica.unpack(message, block)) return;
  if (block.carry) return node.carrier.take(message, std::move(block));
  node.replica.write_block(message, block);
}

/// The daemon holds a recall back until the puts of its queue are done (daemon/host/queue_reader.h).
void take(NodeParts& node, const Message& message, const AskLease& ask) {
  if (ask.recalls) node.leases.give_writes_back();
  auto grant = ask.recalls ? LeaseGrant{} : node.gate.grant(message, ask);
  if (!grant) return;
  grant->has_writes = ask.wants_writes && !node.feed.has_leases() &&
                      node.lender.lend(message.from, /*is_idle=*/node.admission.under_way() == 0);
  node.net.send(node.run.new_id(), message.from, message.id, kReadLeaseMs, *grant);
}

/// Bytes that are still to come are counted only while a write waits.
bool may_get_space(const NodeParts& node) {
  return node.reclaimer.may_make_space() ||
         (node.shedding.duty().lacking_bytes && node.reclaimer.view().coming_bytes != 0);
}

}  // namespace

void route(NodeParts& node, Message& message) {
  if (auto error = node.admission.refusal(message))
    return node.replica.refuse(node.run.new_id(), {message.from, message.id}, std::move(*error));
  node.guards.openings.heard(message);
  auto guards = node.guards.take(message);
  if (guards.empty()) return serve(node, message);
  const auto origin = node.run.new_id();
  node.effects.on_save_failure(origin, [&node](const Error& error) { node.guards.save_failed(error); });
  node.effects.save(origin, std::move(guards));
}

void serve(NodeParts& node, Message& message) {
  std::visit(Overloaded{
                 [&](Ping& b) { node.heartbeat.heard(message, b); },
                 [&](Pong& b) { node.heartbeat.heard(message, std::move(b)); },
                 [&](Gossip& b) {
                   node.heartbeat.heard(message, b);
                   node.bans.look_at_layouts();
                   node.deferred.look_again();
                 },
                 [&](ReadRow& b) { node.replica.read_row(message, b); },
                 [&](ReadPage& b) { node.replica.read_page(message, b); },
                 [&](WriteRows& b) { take(node, message, b); },
                 [&](HandOver& b) { take(node, message, b); },
                 [&](WriteBlock& b) { take(node, message, b); },
                 [&](ReadBlock& b) {
                   if (!b.with_age) node.journal.spared().was_read(b.key);
                   node.replica.read_block(message, b);
                 },
                 [&](SyncBlocks& b) {
                   node.shedding.vouch_for(b.blocks);
                   b.carry ? node.carrier.take(message, b) : node.replica.sync_blocks(message, b);
                 },
                 [&](SyncStore& b) {
                   node.reaper.given(message, b);
                   node.replica.sync_store(message);
                 },
                 [&](Forward& b) { take_forwarded(node, message, std::move(b.request)); },
                 [&](ComparePartitions& b) { node.anti_entropy.compare_partitions(message, b); },
                 [&](CompareItems& b) { node.anti_entropy.compare_items(message, b); },
                 [&](Reap& b) { node.reaper.reap(message, b); },
                 [&](ListTrees& b) { node.reclaimer.list_trees(message, b); },
                 [&](Reclaim& b) { node.reclaimer.reclaim(message, b); },
                 [&](ListNeeds& b) { node.inventory.list_needs(message, b); },
                 [&](AskLease& b) { take(node, message, b); },
                 [&](CheckOpenings& b) { node.opening_check.answer(message, b); },
                 [&](LockCall& b) { node.locks.vote(message.from, message.id, b); },
                 [&](LockRecall& b) { node.recalls.pass(node.run.config.self, b); },
                 [&](WriteRowsReply& b) {
                   if (b.is_taken()) node.gate.confirmed(message.id, message.from);
                   node.net.calls.deliver(message);
                 },
                 [&]<class T>(T&) {
                   static_assert(!IsQuestion<T>, "each question needs a part that answers it");
                   node.net.calls.deliver(message);
                 },
             },
             message.body);
}

void route(NodeParts& node, const Asker& asker, Request request) {
  const auto answer = [&](Answer what) { node.net.answer(node.run.new_id(), asker, std::move(what)); };
  std::visit(Overloaded{
                 [&](GetRequest& r) {
                   if (r.wants_lease) node.leases.want();
                   node.reads.get(asker, std::move(r));
                 },
                 [&](ScanRequest& r) { node.reads.scan(asker, std::move(r)); },
                 [&](PutRequest& r) { route_put(node, asker, std::move(r)); },
                 [&](PutBlockRequest& r) {
                   if (r.is_seed) return node.room.seed(asker, r);
                   if (auto busy = node.room.admit(r.key, may_get_space(node))) return answer(std::move(*busy));
                   node.blocks.put(asker, std::move(r));
                 },
                 [&](GetBlockRequest& r) { node.blocks.get(asker, r); },
                 [&](SyncBlocksRequest& r) { node.blocks.sync(asker, r.blocks); },
                 [&](HoldTreesRequest& r) { node.tree_refs.hold(asker, std::move(r)); },
                 [&](ChangesRequest& r) {
                   node.feed.ask(asker, r);
                   node.gate.mount_has_asked();
                 },
                 [&](FlushRequest&) { node.stream.flush(asker); },
                 [&](LockCall& r) { route_lock(node, asker, std::move(r)); },
                 [&](AdmitRequest& r) { node.membership.admit(asker, std::move(r)); },
                 [&](ChangeMemberRequest& r) {
                   using enum ChangeMemberRequest::Change;
                   if (r.change == kBan || r.change == kRemove) return node.bans.ban(asker, r);
                   node.membership.change(asker, r);
                 },
                 [&](VolumesRequest& r) { node.volumes.ask(asker, r); },
                 [&](UsageRequest&) { answer(node.room.usage_for_programs(node.reclaimer.ready_bytes())); },
                 [&](AdminRequest& r) {
                   answer(Error{Errc::kUnsupported, "'" + r.command + "' is not known here"});
                 },
             },
             request);
}

}  // namespace kinfs::cluster
