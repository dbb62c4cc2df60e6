#include "cluster/core/network/sender.h"

#include <algorithm>

#include "storage/model/record_codec.h"

namespace kinfs::cluster {
namespace {

/// Whether the message, or its answer, takes a noticeable time on a thin line.
bool loads_line(const Body& body) {
  constexpr std::size_t kLargeBytes = 32 << 10;
  std::size_t bytes = 0;
  if (const auto* write = std::get_if<WriteBlock>(&body)) bytes = write->payload()->size();
  if (const auto* found = std::get_if<ReadBlockReply>(&body); found != nullptr && found->bytes)
    bytes = found->bytes->size();
  if (const auto* batch = std::get_if<HandOver>(&body)) {
    for (const auto& write : batch->writes) {
      for (const auto& [sort_key, row] : write.rows) bytes += scan_weight(sort_key, row);
    }
  }
  return bytes >= kLargeBytes || std::holds_alternative<ReadBlock>(body);
}

}  // namespace

void Sender::note_traffic(NodeId peer, const Body& body) {
  // The next pong tells whether the line lags, whether the peer has room, and whom it reaches.
  const auto* batch = std::get_if<HandOver>(&body);
  if (loads_line(body) || is_one_of<WriteBlock, CompareItems, Refusal>(body) || (batch != nullptr && batch->sync))
    peers_.probe_soon(peer);
  // A host compares as soon as it has room again.
  if (is_one_of<ComparePartitions>(body) && peers_.is_full(peer)) peers_.probe_soon(peer);
  const auto* forward = std::get_if<Forward>(&body);
  if (is_one_of<ReadRow, ReadPage, WriteRows, HandOver, WriteBlock, ReadBlock, SyncBlocks, CompareItems>(body) ||
      (forward != nullptr && !std::holds_alternative<LockCall>(forward->request))) {
    run_.rest.work(run_.now.mono_ms);
  } else if (!is_one_of<Ping, Pong, Gossip>(body)) {
    run_.tick_soon();
  }
}

void Sender::send(std::uint64_t origin, NodeId to, std::uint64_t id, std::uint32_t ttl_ms, Body body, LayoutId layout,
                  const Body* asked) {
  if (ring_.bans.has(to)) return;
  run_.count(&Counters::messages_out);
  note_traffic(to, body);
  // On a long line TCP often holds a message back for a whole round trip. These do no harm if they are late.
  if (is_answer(body) || is_one_of<Ping, Gossip>(body)) ttl_ms += peers_.distance_ms(to);
  if (ring_.is_far(to) && loads_line(body)) {
    peers_.loaded(to, run_.now);
    ttl_ms = std::max(ttl_ms, ring_.patience_ms(to));
  }
  auto message = stamped({run_.config.self, to, id, layout, ttl_ms, run_.clock.last(), std::move(body)});
  guards_.add_to(message, asked);
  effects_.add_output(this, origin, Send{std::move(message)}, run_.now.mono_ms + ttl_ms);
}

Message Sender::stamped(Message message) {
  const bool is_question = !is_answer(message.body) && !is_one_of<Ping, Reap, Reclaim, LockRecall>(message.body);
  if (is_question && !run_.bug(PlantedBug::kAwaitSilently)) peers_.awaits(message.to, run_.now);
  ring_.bans.stamp(message);
  // The other messages stay plain, so that each release finds the format in them.
  const bool has_contents =
      is_one_of<WriteRows, HandOver, ReadRowReply, ReadPageReply, WriteBlock, ReadBlockReply>(message.body);
  message.is_compressed = has_contents && ring_.is_far(message.to);
  // If the configuration lists the hosts, a new or older disk may look like one after a power cut.
  message.lacks_rows = run_.config.members_grow ? disk_.dots.lacks_any() : disk_.dots.lacks_blocks();
  message.lacks_rows |= disk_.dots.not_compared().contains(message.to);
  return message;
}

void Sender::answer(std::uint64_t origin, const Asker& asker, Answer answer) {
  if (asker.deadline_ms <= run_.now.mono_ms) {
    run_.count(&Counters::dropped_late);
    return;
  }
  if (asker.tried_before) answer = leave_open(std::move(answer));
  if (asker.local) {
    effects_.add_output(this, origin, Reply{asker.client, std::move(answer)}, asker.deadline_ms);
    return;
  }
  const auto ttl_ms = static_cast<std::uint32_t>(asker.deadline_ms - run_.now.mono_ms);
  send(origin, asker.node, asker.id, ttl_ms, ForwardReply{std::move(answer)});
}

}  // namespace kinfs::cluster
