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
  auto& core = node.core;
  if (!node.forwards_taken.first_time(message.from, message.id) && !core.bug(PlantedBug::kForwardTwice)) return;
  auto* put = std::get_if<PutRequest>(&request);
  const Asker asker{false, 0, message.from, message.id, core.now.mono_ms + message.ttl_ms};
  if (put == nullptr || put->has_blocks()) {
    return core.answer(core.new_id(), asker, Error{Errc::kUnsupported, "only puts are forwarded"});
  }
  if (auto error = node.admission.refusal_of_forwarded()) {
    return core.answer(core.new_id(), asker, std::move(*error));
  }
  node.puts.put(asker, std::move(*put));
}

/// The coordinator and one more are a majority of three owners. So an exclusive put that an owner coordinates is taken
/// by none, or stands. A put that another host coordinates could lose after an owner has shown it to readers.
bool coordinates(const Core& core, const PutRequest& put) {
  if (core.withholds(put)) return true;
  const auto shard = shard_of(put.volume, put.partition_key);
  const bool needs_owner = put.options.exclusive && !core.roams() && !core.placement.history().changing() &&
                           !core.bug(PlantedBug::kContestWithoutVote);
  if (needs_owner && put.is_contested) {
    for (const auto owner : core.placement.head().owners(shard)) {
      if (core.peers.healthy(owner)) return owner == core.config.self;
    }
  }
  return needs_owner ? core.placement.owns(core.config.self, shard) : core.keeps(ItemKind::kRow, shard);
}

void take(NodeParts& node, const Message& message, HandOver& rows) {
  if (rows.relay) return node.relay.take(message, std::move(rows));
  if (rows.carry) return node.carrier.take(message, std::move(rows));
  node.replica.take_over(message, rows);
}

/// A laptop may be stolen, and its thief must not get other bytes stored under the hash of a block.
void distrust_far(const Core& core, const Message& message, Checksum& checksum) {
  if (core.is_far(message.from)) checksum = {};
}

void take(NodeParts& node, const Message& message, WriteRows& write) {
  for (auto& block : write.blocks) distrust_far(node.core, message, block.checksum);
  if (!write.blocks.empty()) node.contacts.sent_block(message.from, 0);
  if (node.replica.unpack(message, write)) node.replica.write_rows(message, write);
}

void take(NodeParts& node, const Message& message, WriteBlock& block) {
  distrust_far(node.core, message, block.checksum);
  node.contacts.sent_block(message.from, block.age_ms);
  if (!node.replica.unpack(message, block)) return;
  if (block.carry) return node.carrier.take(message, std::move(block));
  node.replica.write_block(message, block);
}

// Several parts send questions that are answered alike. Each knows the ids of its own, and ignores others.

void deliver_confirmation(NodeParts& node, std::uint64_t id, NodeId from,
                          const std::vector<std::uint32_t>& withheld = {}) {
  node.gate.confirmed(id, from);
  node.core.block_sender.confirmed(id, from);
  node.replication.confirmed(id, from);
  node.hints.confirmed(id, from);
  node.journal.confirmed(id, from, withheld);
  node.relay.confirmed(id, from);
  node.outbox.confirmed(id, from);
  node.anti_entropy.confirmed(id, from);
}

void deliver_block(NodeParts& node, std::uint64_t id, NodeId from, ReadBlockReply& reply) {
  if (!node.core.block_sender.unpack(reply)) {
    node.anti_entropy.ask_for_whole(id, from);
    return node.blocks.ask_for_whole(id, from);
  }
  if (node.anti_entropy.replied(id, from, reply) || node.scrub.replied(id, from, reply)) return;
  if (!node.reclaimer.replied(id, from, reply)) node.blocks.replied(id, from, reply);
}

void deliver_refusal(NodeParts& node, std::uint64_t id, NodeId from, const Error& error) {
  if (node.core.block_sender.refused(id, from, error)) return;
  if (error.code == Errc::kNotFound && node.replication.send_whole(id, from)) return;
  node.replication.refused(id, from);
  node.reads.refused(id, from);
  node.blocks.refused(id, from);
  node.hints.refused(id, from);
  node.journal.refused(id, from, error);
  node.relay.refused(id, from);
  node.outbox.refused(id, from);
  node.anti_entropy.refused(id, from, error);
  node.reaper.refused(id, from);
  node.scrub.refused(id, from, error);
  node.reclaimer.refused(id, from);
  node.inventory.refused(id, from);
  node.forwarder.refused(id, from);
}

}  // namespace

void route(NodeParts& node, Message& message) {
  const auto from = message.from;
  const auto id = message.id;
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
                 [&](ReadBlock& b) { node.replica.read_block(message, b); },
                 [&](SyncBlocks& b) { b.carry ? node.carrier.take(message, b) : node.replica.sync_blocks(message, b); },
                 [&](SyncStore& b) {
                   node.reaper.given(message, b);
                   node.replica.sync_store(message);
                 },
                 [&](ReadRowReply& b) {
                   if (node.anti_entropy.replied(id, from, b) || node.scrub.replied(id, from, b)) return;
                   node.reads.replied(id, from, std::move(b));
                 },
                 [&](ReadPageReply& b) { node.reads.replied(id, from, std::move(b)); },
                 [&](WriteRowsReply& b) {
                   if (!b.is_taken()) return node.replication.kept_out(id, from, std::move(b));
                   deliver_confirmation(node, id, from, b.withheld);
                 },
                 [&](WriteBlockReply&) { deliver_confirmation(node, id, from); },
                 [&](ReadBlockReply& b) { deliver_block(node, id, from, b); },
                 [&](SyncBlocksReply& b) {
                   node.blocks.synced(id, from, b.all);
                   node.room.synced(id, from, b.all);
                   node.journal.offer_answered(id, from, b.all);
                 },
                 [&](SyncStoreReply& b) {
                   if (node.relay.replied(id, from, b) || node.reaper.replied(id, from, b)) return;
                   node.anti_entropy.replied(id, from, b);
                 },
                 [&](Forward& b) { take_forwarded(node, message, std::move(b.request)); },
                 [&](ForwardReply& b) { node.forwarder.replied(id, from, std::move(b)); },
                 [&](Refusal& b) { deliver_refusal(node, id, from, b.error); },
                 [&](ComparePartitions& b) { node.anti_entropy.compare_partitions(message, b); },
                 [&](ComparePartitionsReply& b) {
                   if (!node.reaper.replied(id, from, b)) node.anti_entropy.replied(id, from, b);
                 },
                 [&](CompareItems& b) { node.anti_entropy.compare_items(message, b); },
                 [&](CompareItemsReply& b) { node.anti_entropy.replied(id, from, std::move(b)); },
                 [&](Reap& b) { node.reaper.reap(message, b); },
                 [&](ListTrees& b) { node.reclaimer.list_trees(message, b); },
                 [&](ListTreesReply& b) { node.reclaimer.replied(id, from, b); },
                 [&](Reclaim& b) { node.reclaimer.reclaim(message, b); },
                 [&](ListNeeds& b) { node.inventory.list_needs(message, b); },
                 [&](ListNeedsReply& b) { node.inventory.replied(message, b); },
                 [&](AskLease& b) { node.gate.grant(message, b); },
                 [&](LeaseGrant& b) { node.leases.granted(message, b); },
                 [&](LockCall& b) { node.locks.vote(from, id, b); },
                 [&](LockVote& b) { node.locks.voted(id, from, std::move(b)); },
             },
             message.body);
}

void route(NodeParts& node, const Asker& asker, Request request) {
  auto& core = node.core;
  std::visit(
      Overloaded{
          [&](GetRequest& r) {
            if (r.wants_lease) node.leases.want();
            node.reads.get(asker, std::move(r));
          },
          [&](ScanRequest& r) { node.reads.scan(asker, std::move(r)); },
          [&](PutRequest& r) {
            if (coordinates(core, r)) return node.puts.put(asker, std::move(r));
            node.forwarder.put(asker, std::move(r));
          },
          [&](PutBlockRequest& r) { r.is_seed ? node.room.seed(asker, r) : node.blocks.put(asker, std::move(r)); },
          [&](GetBlockRequest& r) { node.blocks.get(asker, r); },
          [&](SyncBlocksRequest& r) { node.blocks.sync(asker, r.blocks); },
          [&](HoldTreesRequest& r) { node.tree_refs.hold(asker, std::move(r)); },
          [&](ChangesRequest& r) {
            node.feed.ask(asker, r);
            node.gate.mount_has_asked();
          },
          [&](LockCall& r) { node.locks.ask(asker, std::move(r)); },
          [&](AdmitRequest& r) { node.membership.admit(asker, std::move(r)); },
          [&](ChangeMemberRequest& r) {
            if (r.change == ChangeMemberRequest::Change::kBan) return node.bans.ban(asker, r.host);
            node.membership.change(asker, r);
          },
          [&](VolumesRequest& r) { node.volumes.ask(asker, r); },
          [&](UsageRequest&) { core.answer(core.new_id(), asker, core.store.usage()); },
          [&](AdminRequest& r) {
            core.answer(core.new_id(), asker, Error{Errc::kUnsupported, "'" + r.command + "' is not known here"});
          },
      },
      request);
}

}  // namespace kinfs::cluster
