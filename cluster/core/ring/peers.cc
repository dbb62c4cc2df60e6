#include "cluster/core/ring/peers.h"

#include <algorithm>
#include <cstdlib>

#include "cluster/core/planted_bug.h"

namespace kinfs::cluster {
namespace {
constexpr std::int64_t kGossipIntervalMs = 1000;
constexpr std::int64_t kWorkGossipMs = 5000;
constexpr std::int64_t kWorkProbeMs = 2000;  // between two probes, of all peers together
constexpr std::ptrdiff_t kProbesPerInterval = 8, kSuspectsPerInterval = 2;
constexpr std::int64_t kLateTickMs = 100;     // ten times what it should take
constexpr std::int64_t kForgetLateMs = 1000;  // without another one
constexpr int kMostSlowness = 4;              // then a peer may be silent for twice as long
constexpr std::ptrdiff_t kFewPeers = 2, kManyPeers = 6;
constexpr std::int64_t kRestGossipMs = 60'000;

/// Gossip spreads the horizons, which rise ten times in reap_after_ms (upkeep/horizon.h).
std::int64_t rest_gossip_ms(const NodeConfig& config) {
  if (config.reap_after_ms == 0) return kRestGossipMs;
  return std::clamp<std::int64_t>(config.reap_after_ms / 10, kGossipIntervalMs, kRestGossipMs);
}
}  // namespace

Peers::Peers(const NodeConfig& config)
    : self_(config.self),
      probe_interval_ms_(config.probe_interval_ms),
      suspect_after_ms_(config.suspect_after_ms),
      rest_probe_ms_(config.bug == PlantedBug::kTrustRestingPeers ? 0 : config.rest_probe_ms),
      rest_gossip_ms_(rest_gossip_ms(config)) {
  for (const auto& m : config.members) {
    if (m.node == self_) {
      own_ = m;
      continue;
    }
    Peer peer;
    peer.member = m;
    peer.seed = std::find(config.seeds.begin(), config.seeds.end(), m.node) != config.seeds.end();
    peers_.emplace(m.node, std::move(peer));
  }
}

void Peers::start(Time now) {
  last_tick_ms_ = last_gossip_ms_ = now.mono_ms;
  slept_ms_ = now.slept_ms;
  for (auto& [id, peer] : peers_) {
    peer.answered_ms = now.mono_ms;
    peer.probed_ms = now.mono_ms - probe_interval_ms_;
  }
}

bool Peers::healthy(NodeId node) const {
  if (node == self_) return true;
  const auto it = peers_.find(node);
  return it != peers_.end() && !it->second.suspected;
}

std::uint64_t Peers::owed_to_near_hosts() const {
  std::uint64_t out = 0;
  for (const auto& [id, peer] : peers_) out += peer.suspected ? 0 : peer.pong.owes;
  return out;
}

std::uint64_t Peers::owed() const {
  std::uint64_t out = 0;
  for (const auto& [id, peer] : peers_) out += peer.suspected ? 0 : peer.pong.owes_you;
  return out;
}

bool Peers::is_short_of_room(NodeId node) const {
  const auto it = peers_.find(node);
  return it != peers_.end() && it->second.pong.is_short_of_room;
}

const LineLag& Peers::lag(NodeId node) const {
  static const LineLag none;
  const auto it = peers_.find(node);
  return it == peers_.end() ? none : it->second.lag;
}

std::int64_t Peers::round_trip_ms(NodeId node) const {
  const auto it = peers_.find(node);
  return it == peers_.end() ? 0 : it->second.round_trip.ms();
}

void Peers::measure(NodeId node, std::uint64_t id, Time now) {
  const auto it = peers_.find(node);
  // A ping to a host that is away waits for its return.
  if (it != peers_.end() && !it->second.suspected) it->second.lag.asked(id, now.mono_ms);
}

void Peers::forget_lag(NodeId node) {
  const auto it = peers_.find(node);
  if (it != peers_.end()) it->second.lag = {};
}

void Peers::loaded(NodeId node, Time now) {
  const auto it = peers_.find(node);
  if (it != peers_.end() && !it->second.suspected) it->second.lag.loaded(now.mono_ms);
}

bool Peers::is_away_for(NodeId node, std::int64_t ms) const {
  const auto it = peers_.find(node);
  return it != peers_.end() && it->second.suspected && last_tick_ms_ - it->second.answered_ms >= ms;
}

/// Two round trips: TCP needs the second for a message that is larger than its window.
std::int64_t Peers::distance_ms(const Peer& peer) const {
  return peer.round_trip.ms() > suspect_after_ms_ / 2 ? 2 * peer.round_trip.ms() : 0;
}

std::uint32_t Peers::distance_ms(NodeId node) const {
  const auto it = peers_.find(node);
  return it == peers_.end() ? 0 : static_cast<std::uint32_t>(distance_ms(it->second));
}

/// A suspected peer that is back answers soon. Waiting longer for one would slow each command while a laptop is away.
bool Peers::is_up_to_date() const {
  return probes_all_ && std::all_of(peers_.begin(), peers_.end(), [this](const auto& entry) {
           const auto& peer = entry.second;
           return peer.gone || !peer.unknown_ms ||
                  (peer.suspected && last_tick_ms_ - *peer.unknown_ms > suspect_after_ms_ / 2);
         });
}

/// The pause grows with the number of peers, so that the cost for this host does not.
std::int64_t Peers::probe_every_ms(const Peer& peer) const {
  const std::int64_t interval_ms = probe_interval_ms_;
  const auto count = std::ssize(peers_);
  const auto at_rest_ms = rest_probe_ms_ * std::clamp(count, kFewPeers, kManyPeers);
  if (peer.has_called || peer.is_due) return interval_ms;
  if (peer.is_asked && !peer.suspected)
    return std::max(interval_ms, rests_ ? std::max(peer.lag.ms(), peer.round_trip.ms()) * 9 / 8 : 0);
  if (rests_) return at_rest_ms;
  const auto shared_ms = [&](std::ptrdiff_t at_once) { return interval_ms * ((count + at_once - 1) / at_once); };
  if (peer.suspected && !probes_all_) return shared_ms(kSuspectsPerInterval);
  if (probes_all_ || peer.pongs == 0 || peer.pong.lacks || peer.pong.owes_you > 0U)
    return shared_ms(kProbesPerInterval);
  return std::max(interval_ms, std::min(kWorkProbeMs * count, at_rest_ms));
}

/// Suspects a peer that has been silent for too long. Silence counts only after a question or a probe.
void Peers::judge(Peer& peer, Rest& rest) const {
  const auto now_ms = last_tick_ms_;
  if (peer.suspected) return;
  if (!peer.is_asked) {
    const bool is_late = !rests_ && now_ms - peer.awaited_ms.value_or(now_ms) >= probe_interval_ms_;
    peer.is_due |= is_late;
    const auto asked_ms = rests_ ? now_ms : now_ms - probe_interval_ms_;
    peer.answered_ms = std::max(peer.answered_ms, asked_ms);
    if (peer.really_answered_ms >= 0) peer.really_answered_ms = std::max(peer.really_answered_ms, asked_ms);
  }
  const auto usual_ms = std::int64_t{suspect_after_ms_} * (kMostSlowness + slowness_) / kMostSlowness;
  const auto silent_ms = now_ms - peer.answered_ms, patience_ms = peer.lag.patience_ms(usual_ms + distance_ms(peer));
  peer.suspected = silent_ms > patience_ms;
  // This host may be cut off from all, or the others may still reach that peer.
  if (silent_ms > patience_ms / 2 + peer.round_trip.ms() && rest.works(now_ms)) rest.watch(now_ms);
}

/// Answers may wait here, unread.
void Peers::note_lateness(bool is_late, std::int64_t now_ms) {
  if (is_late) {
    slowness_ = std::min(slowness_ + 1, kMostSlowness);
    last_late_ms_ = now_ms;
  } else if (slowness_ > 0 && now_ms - last_late_ms_ > kForgetLateMs) {
    --slowness_;
    last_late_ms_ = now_ms;
  }
}

/// Returns nullopt when no gossip is due.
std::optional<NodeId> Peers::gossip_partner(std::int64_t now_ms, std::mt19937_64& random) {
  const auto awake_ms = probes_all_ ? kGossipIntervalMs : std::min(kWorkGossipMs, rest_gossip_ms_);
  if (now_ms - last_gossip_ms_ < (rests_ ? rest_gossip_ms_ : awake_ms) || peers_.empty()) return std::nullopt;
  last_gossip_ms_ = now_ms;
  // Suspected peers stay candidates only as seeds: that heals a split without flooding the dead. At rest the rare
  // gossip goes to peers that answer.
  std::vector<NodeId> candidates;
  for (const auto& [id, peer] : peers_) {
    if (!peer.suspected || (peer.seed && !peer.gone && !rests_)) candidates.push_back(id);
  }
  if (candidates.empty()) return std::nullopt;
  return candidates[random() % candidates.size()];
}

std::vector<Peers::Probe> Peers::tick(Time now, Rest& rest, std::mt19937_64& random) {
  std::vector<Probe> out;
  last_tick_ms_ = now.mono_ms;
  const bool has_slept = std::exchange(slept_ms_, now.slept_ms) != now.slept_ms;
  const bool has_rested = std::exchange(rests_, !rest.is_awake(now.mono_ms));
  const bool knew_all = std::exchange(probes_all_, rest.probes_all(now.mono_ms)) && !has_slept;
  const bool stopped = rest.late_ms() > suspect_after_ms_ / 2;
  note_lateness(rest.late_ms() > kLateTickMs || has_slept, now.mono_ms);
  for (auto& [id, peer] : peers_) {
    if (peer.silent()) continue;
    if (stopped) peer.answered_ms += rest.late_ms();
    if (stopped || has_slept) peer.lag.forget_probes();
    if (has_rested && !peer.is_asked && !peer.suspected) peer.answered_ms = now.mono_ms;
    if (probes_all_ && !knew_all) {
      peer.unknown_ms = now.mono_ms;
      peer.is_due = true;
    }
    judge(peer, rest);
    if (peer.suspected) peer.lag.unloaded();
    if (now.mono_ms - peer.probed_ms >= probe_every_ms(peer) && !(rests_ && rest_probe_ms_ == 0)) {
      peer.probed_ms = now.mono_ms;
      peer.is_asked = true;
      peer.has_called = peer.is_due = false;
      out.push_back({id, false, !peer.knows_us});
    }
    if (peer.is_asked && !peer.suspected) rest.tick_by(now.mono_ms + probe_interval_ms_);
  }
  if (const auto partner = gossip_partner(now.mono_ms, random)) out.push_back({*partner, true});
  return out;
}

void Peers::pinged(NodeId node, std::uint64_t id, Time now) {
  const auto it = peers_.find(node);
  if (it != peers_.end()) it->second.round_trip.asked(id, now.mono_ms);
}

bool Peers::answered(NodeId node, Time now) {
  const auto it = peers_.find(node);
  if (it == peers_.end()) return false;
  it->second.answered_ms = it->second.really_answered_ms = now.mono_ms;
  it->second.is_asked = it->second.has_called = false;
  it->second.awaited_ms.reset();
  return std::exchange(it->second.suspected, false);
}

void Peers::awaits(NodeId node, Time now) {
  const auto it = peers_.find(node);
  if (it != peers_.end() && !it->second.awaited_ms) it->second.awaited_ms = now.mono_ms;
}

void Peers::probe_soon(NodeId node) {
  const auto it = peers_.find(node);
  if (it != peers_.end()) it->second.is_due = true;
}

void Peers::heard(NodeId node, Time now) {
  const auto it = peers_.find(node);
  if (it == peers_.end()) return;
  it->second.heard_ms = now.real_ms();
  it->second.has_called = it->second.suspected;
}

void Peers::has_format(NodeId node, std::uint32_t format) {
  if (const auto it = peers_.find(node); it != peers_.end()) it->second.format = format;
}

void Peers::started(NodeId node) {
  const auto it = peers_.find(node);
  if (it != peers_.end()) it->second.pong.lacks = true;
}

void Peers::introduced(NodeId node, std::uint64_t id) {
  const auto it = peers_.find(node);
  if (it != peers_.end() && it->second.introduced == 0) it->second.introduced = id;
}

void Peers::ponged(NodeId node, std::uint64_t id, Pong pong, Time now) {
  const auto it = peers_.find(node);
  if (it == peers_.end()) return;
  it->second.lag.answered(id, now.mono_ms);
  it->second.round_trip.answered(id, now.mono_ms);
  it->second.unknown_ms.reset();
  if (pong.wall_ms != 0) {
    // An answer that waited for long tells a wrong difference. The next one does not.
    const auto ahead_ms = pong.wall_ms - now.wall_ms;
    const auto before_ms = std::exchange(it->second.last_ahead_ms, ahead_ms);
    if (before_ms) it->second.clock_ahead_ms = std::abs(*before_ms) < std::abs(ahead_ms) ? *before_ms : ahead_ms;
  }
  it->second.pong = std::move(pong);
  ++it->second.pongs;
  if (it->second.introduced != 0 && id >= it->second.introduced) it->second.knows_us = true;
}

std::vector<NodeId> Peers::reached() const {
  std::vector<NodeId> out;
  for (const auto& [id, peer] : peers_) {
    const bool of_late =
        peer.really_answered_ms >= 0 &&
        last_tick_ms_ - peer.really_answered_ms <= peer.lag.patience_ms(suspect_after_ms_) / 2 + distance_ms(peer);
    if (of_late && !peer.suspected && !peer.gone && out.size() < kMaxReached) out.push_back(id);
  }
  return out;
}

std::vector<NodeId> Peers::reached_by(NodeId node) const {
  std::vector<NodeId> out;
  for (const auto& [id, peer] : peers_) {
    const auto& reaches = peer.pong.reaches;
    if (id == node || peer.suspected || peer.gone) continue;
    if (std::find(reaches.begin(), reaches.end(), node) != reaches.end()) out.push_back(id);
  }
  return out;
}

std::vector<Member> Peers::members() const {
  std::vector<Member> out{own_};
  for (const auto& [id, peer] : peers_) out.push_back(peer.member);
  return out;
}

bool Peers::merge(const std::vector<Member>& members) {
  bool changed = false;
  for (const auto& m : members) {
    const auto it = peers_.find(m.node);
    // A key we do not know is no member: joining is by an operator's word, not by gossip.
    if (it == peers_.end() || it->second.member.public_key != m.public_key) continue;
    if (m.incarnation <= it->second.member.incarnation) continue;
    it->second.member = m;
    // It was started anew, and may have forgotten.
    it->second.knows_us = false;
    it->second.introduced = 0;
    changed = true;
  }
  return changed;
}

void Peers::say_after(std::uint64_t incarnation) {
  own_.incarnation = std::max(own_.incarnation, std::min(incarnation, kMaxSequenceNumber - 1) + 1);
}

bool Peers::defend(const std::vector<Member>& members) {
  bool defends = false;
  for (const auto& m : members) {
    if (m.node != self_ || m.public_key != own_.public_key || m.incarnation < own_.incarnation) continue;
    if (m.name == own_.name && m.address == own_.address && m.client_key == own_.client_key) continue;
    const auto before = own_.incarnation;
    say_after(m.incarnation);
    defends |= own_.incarnation != before;  // beyond the greatest there is nothing to say
  }
  return defends;
}

void Peers::set_members(const std::vector<Member>& members, const std::set<NodeId>& hosts, const std::set<NodeId>& gone,
                        std::int64_t now_ms) {
  for (const auto& m : members) {
    if (m.node == self_) {
      if (own_.node != self_) own_ = m;
      continue;
    }
    if (!hosts.contains(m.node) && !gone.contains(m.node)) continue;
    const auto [it, is_new] = peers_.try_emplace(m.node);
    if (!is_new) continue;
    it->second.member = m;
    it->second.answered_ms = now_ms;
    it->second.probed_ms = now_ms - probe_interval_ms_;
    it->second.suspected = gone.contains(m.node);
  }
  merge(members);
  for (auto& [id, peer] : peers_) peer.gone = !hosts.contains(id);
}

std::vector<PeerView> Peers::view() const {
  std::vector<PeerView> out;
  for (const auto& [id, peer] : peers_) {
    if (peer.gone) continue;
    const auto& said = peer.pong;
    out.push_back({peer.member,
                   peer.suspected,
                   peer.heard_ms,
                   0,
                   peer.really_answered_ms,
                   said.full,
                   {},
                   said.owes,
                   said.lacks,
                   peer.clock_ahead_ms,
                   peer.pongs,
                   said.owes_you,
                   rests_ && !peer.is_asked,
                   peer.format,
                   peer.round_trip.ms()});
    out.back().reached_by = reached_by(id);
  }
  return out;
}

std::vector<NodeId> Peers::ids() const {
  std::vector<NodeId> out;
  for (const auto& [id, peer] : peers_) {
    if (!peer.silent()) out.push_back(id);
  }
  return out;
}

std::vector<Member> Peers::members_now() const {
  std::vector<Member> out{own_};
  for (const auto& [id, peer] : peers_) {
    if (!peer.gone) out.push_back(peer.member);
  }
  return out;
}

}  // namespace kinfs::cluster
