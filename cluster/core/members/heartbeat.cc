#include "cluster/core/members/heartbeat.h"

#include <algorithm>
#include <utility>

namespace kinfs::cluster {
namespace {

/// Whether `laptop` hears from each near host in reach without this node: directly, or through a host with room.
bool has_other_ways(const Ring& ring, NodeId laptop) {
  const auto& layout = ring.placement.head();
  const auto direct = ring.peers.reached_by(laptop);
  const auto passes_on = [&](NodeId node) {
    return contains(direct, node) && !layout.roams(node) && !ring.is_full(node);
  };
  return std::ranges::all_of(ring.peers.reached(), [&](NodeId node) {
    return layout.roams(node) || contains(direct, node) || std::ranges::any_of(ring.peers.reached_by(node), passes_on);
  });
}

}  // namespace

void Heartbeat::tick() {
  const bool rests = !run_.rest.watches(run_.now.mono_ms);
  for (const auto& probe : peers_.tick(run_.now, run_.rest, run_.random)) {
    const auto id = run_.new_id();
    Body body = Ping{std::nullopt, rests};
    if (probe.gossip) body = gossip(false);
    if (probe.introduces) {
      body = Ping{peers_.own(), rests};
      peers_.introduced(probe.to, id);
    }
    const bool is_ping = std::holds_alternative<Ping>(body);
    if (is_ping) clones_.add_to(std::get<Ping>(body), probe.to);
    if (is_ping) peers_.pinged(probe.to, id, run_.now);
    if (!ring_.is_far(probe.to)) {
      peers_.forget_lag(probe.to);
    } else if (is_ping) {
      peers_.measure(probe.to, id, run_.now);
      if (disk_.awaits_copy()) peers_.loaded(probe.to, run_.now);
    }
    const auto ttl_ms = run_.config.suspect_after_ms;
    // A host that is away is dialled for as long as a message waits for it.
    const auto ping_ms =
        !run_.rest.works(run_.now.mono_ms) && !peers_.healthy(probe.to) ? ttl_ms : ring_.probe_ttl_ms(probe.to, ttl_ms);
    net_.send(id, probe.to, id, is_ping ? ping_ms : std::max(ttl_ms, ring_.patience_ms(probe.to)), std::move(body));
  }
}

bool Heartbeat::note_format(const Message& message) {
  peers_.has_format(message.from, message.format);
  return message.format == kFormatNumber;
}

void Heartbeat::note_sender(const Message& message) {
  peers_.heard(message.from, run_.now);
  run_.observe_clock(message.hlc);
  horizon_.clock_of(message.from, message.hlc);
  contacts_.heard(message.from, message.hlc);
  if (is_answer(message.body) && peers_.answered(message.from, run_.now)) {
    anti_entropy_.came_back(message.from);
    run_.rest.work_long(run_.now.mono_ms);
  }
  net_.note_traffic(message.from, message.body);
}

void Heartbeat::heard(const Message& message, Pong pong) {
  // That host may have compared already, and has missed the blocks that were put until this pong.
  if (peers_.is_full(message.from) && !pong.full) anti_entropy_.came_back(message.from);
  // That host can complete this one now.
  if (disk_.dots.lacks_any() && peers_.lacks(message.from) && !pong.lacks) anti_entropy_.came_back(message.from);
  clones_.heard(message.from, pong);
  peers_.ponged(message.from, message.id, std::move(pong), run_.now);
}

void Heartbeat::heard(const Message& message, const Ping& ping) {
  if (!ping.rests) run_.rest.help(run_.now.mono_ms);
  clones_.heard(message.from, ping);
  if (ping.from && ping.from->node == message.from) {
    peers_.started(message.from);
    guards_.forget(message.from);
    membership_.heard(message.from, Gossip{{*ping.from}, true});
  }
  net_.send(run_.new_id(), message.from, message.id, ring_.probe_ttl_ms(message.from, run_.config.request_timeout_ms),
            pong(message.from));
}

void Heartbeat::heard(const Message& message, const Gossip& gossip) {
  horizon_.heard(message.from, gossip, message.hlc);
  membership_.heard(message.from, gossip);
  horizon_.give_dates();  // with the members that this gossip has named
  volumes_.heard(gossip.volumes);
  const auto& dates = disk_.dots.dates();
  auto& again_ms = dates_again_ms_[message.from];
  const bool sends_dates = gossip.is_whole() && gossip.dates_sum != dates.sum() && run_.now.mono_ms >= again_ms;
  if (gossip.reply && !sends_dates) return;
  auto reply = this->gossip(true);
  if (sends_dates) {
    constexpr std::int64_t kRangeMs = 10;  // so that copies of a large table do not queue up on a thin line
    again_ms = run_.now.mono_ms + kRangeMs * std::ssize(dates.ranges());
    reply.dates = dates;
  }
  const auto id = gossip.reply ? run_.new_id() : message.id;
  net_.send(run_.new_id(), message.from, id, ring_.patience_ms(message.from), std::move(reply));
}

Pong Heartbeat::pong(NodeId to) const {
  Pong out{disk_.store.usage().full || ring_.is_full(run_.config.self), peers_.reached()};
  // A roaming host may not reach the hosts from which something is still to come here. A full disk may never take
  // that, so the host waits for it only if it has no other way.
  const bool passes_on = ring_.placement.head().roams(to) && !ring_.roams();
  out.owes_you = passes_on && !(out.full && has_other_ways(ring_, to)) ? peers_.owed() : 0;
  for (const auto target : disk_.store.hint_targets()) {
    if (target == kWithheld || target == kSpared || target == kShrunk) continue;
    // A journal that moves is no reason to worry, nor is a roaming host that is away.
    const bool counts = target == kJournal ? backlog_.journal_waits() : !ring_.placement.head().roams(target);
    if (counts) out.owes += disk_.store.hint_count(target);
    if (target == to || ring_.way_to(target) == to) out.owes_you += disk_.store.hint_count(target);
  }
  out.is_short_of_room = ring_.is_short_of_room();
  out.needs_stamp = refs_.needs_stamp();
  out.lacks = disk_.dots.lacks_any() || disk_.is_refilling();
  out.grants_leases = run_.config.leases;
  out.wall_ms = run_.now.wall_ms;
  clones_.add_to(out);
  return out;
}

Gossip Heartbeat::gossip(bool reply) const {
  auto out = membership_.gossip(reply);
  out.volumes = volumes_.on_disk();
  return out;
}

}  // namespace kinfs::cluster
