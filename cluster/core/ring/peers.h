// The other members, and which of them this node believes to be healthy.
//
// Gossip goes to one random peer at a time. Seed nodes are always among the candidates, so that the ring cannot stay
// split (DeCandia et al. 2007, section 4.8).
//
// A peer is healthy while it answers the probes of *this* node, so that a cut in one direction counts as a cut. This
// steers requests and never changes ownership. A node that is slow itself suspects others later (Lifeguard, Dadgar et
// al. 2018, section IV-A). So does one whose line to a roaming host lags (line_lag.h).
//
// Every node probes every other, so none needs another to probe for it as in SWIM (Das et al. 2002, section 3.1). The
// answer to a probe names the nodes that its sender reaches: a suspected peer that others reach is cut off from here,
// and not lost.
//
// A node that works probes the peers whose answers are late or with which it exchanges much, and one other peer every
// two seconds. Only a node that watches or helps (rest.h) probes them all, at a rate that is bounded too.
//
// At rest probes and gossip are rarer still, and only the time after an unanswered probe counts as silence. That
// probe is repeated at the usual pace, so one lost message causes no suspicion. A node answers probes at once, at rest
// too: the pace is the asker's alone.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <random>
#include <set>
#include <vector>

#include "cluster/core/base/node_types.h"
#include "cluster/core/base/rest.h"
#include "cluster/core/message.h"
#include "cluster/core/ring/line_lag.h"
#include "cluster/core/ring/round_trip.h"

namespace kinfs::cluster {

class Peers {
 public:
  Peers(const NodeConfig& config);

  void start(Time now);
  bool healthy(NodeId node) const;
  bool is_member(NodeId node) const { return peers_.contains(node) || node == self_; }
  /// Whether a peer has not answered for `ms`.
  bool is_away_for(NodeId node, std::int64_t ms) const;
  /// Time::real_ms() of the last message of a peer; negative if none has come.
  std::int64_t heard_ms(NodeId node) const { return peers_.contains(node) ? peers_.at(node).heard_ms : -1; }
  /// Rows and blocks that the healthy peers have for this node, as they said last.
  std::uint64_t owed() const;
  /// The sum of Pong::owes of the healthy peers.
  std::uint64_t owed_to_near_hosts() const;
  /// As the peer said last.
  bool is_short_of_room(NodeId node) const;
  /// As the peer said last.
  bool is_full(NodeId node) const { return peers_.contains(node) && peers_.at(node).pong.full; }
  /// As the peer said last.
  bool lacks(NodeId node) const { return peers_.contains(node) && peers_.at(node).pong.lacks; }
  /// As the peer said last.
  bool grants_leases(NodeId node) const { return peers_.contains(node) && peers_.at(node).pong.grants_leases; }
  /// As the peer said last; kFormatNumber until it has said any.
  std::uint32_t format_of(NodeId node) const { return peers_.contains(node) ? peers_.at(node).format : kFormatNumber; }
  /// Pong::needs_stamp, as the peer said last; nullopt: it has sent no pong since this start.
  std::optional<std::uint32_t> needs_stamp(NodeId node) const {
    const auto it = peers_.find(node);
    return it == peers_.end() || it->second.pongs == 0 ? std::nullopt : std::optional(it->second.pong.needs_stamp);
  }

  /// It is 0 unless measure() was called for that peer.
  const LineLag& lag(NodeId node) const;
  /// See RoundTrip::ms().
  std::int64_t round_trip_ms(NodeId node) const;

  /// Two round trips to a peer that is so far away that the usual time limits are too short; else 0.
  std::uint32_t distance_ms(NodeId node) const;
  /// See Node::knows_peers.
  bool is_up_to_date() const;

  struct Probe {
    NodeId to{};
    bool gossip = false;      // else a ping
    bool introduces = false;  // the ping must describe this node
  };
  /// Returns the probes to send now. After a tick that is very late the peers get the time back. Asks `rest` for the
  /// ticks that an unanswered probe needs.
  std::vector<Probe> tick(Time now, Rest& rest, std::mt19937_64& random);
  /// `node` has answered a question of this node. Returns whether it was suspected until now.
  bool answered(NodeId node, Time now);
  /// A question goes to `node`, which is probed if it does not answer soon.
  void awaits(NodeId node, Time now);
  /// The last pong of `node` may be out of date.
  void probe_soon(NodeId node);
  /// `node` has sent any message.
  void heard(NodeId node, Time now);
  /// A message of `node` has named this format.
  void has_format(NodeId node, std::uint32_t format);
  /// `node` has started anew: its disk may be another one, until its next pong says that nothing is missing.
  void started(NodeId node);
  /// A ping that describes this node was sent under this id.
  void introduced(NodeId node, std::uint64_t id);
  /// A ping was sent under this id.
  void pinged(NodeId node, std::uint64_t id, Time now);
  /// A ping was sent under this id, and its round trip counts for lag().
  void measure(NodeId node, std::uint64_t id, Time now);
  /// Neither this node nor `node` roams, or not any more.
  void forget_lag(NodeId node);
  /// See LineLag::loaded. Does nothing for a suspected peer.
  void loaded(NodeId node, Time now);
  /// `node` has answered the ping with that id.
  void ponged(NodeId node, std::uint64_t id, Pong pong, Time now);
  /// The peers that answered lately, within half of the time after which a peer is suspected.
  std::vector<NodeId> reached() const;
  /// The peers that say that they reach `node`.
  std::vector<NodeId> reached_by(NodeId node) const;
  /// All members that this node knows, itself and former members included, for other nodes.
  std::vector<Member> members() const;
  const Member& own() const { return own_; }
  /// Takes over descriptions of peers with a greater incarnation. Returns whether there was one.
  bool merge(const std::vector<Member>& members);
  /// Gives this node a greater incarnation than `incarnation`, so that its description of itself wins.
  void say_after(std::uint64_t incarnation);
  /// Looks for a wrong description of this node with an incarnation that wins over its own, as after a start with the
  /// clock ahead. Returns true when there was one: this node has a greater incarnation now, and must tell all.
  bool defend(const std::vector<Member>& members);
  /// Makes `hosts` the members; `members` describes them and the former members in `gone`. A new host counts as healthy
  /// until it does not answer. A former member is answered, since it may not know of the change yet, and is not probed
  /// once it is silent.
  void set_members(const std::vector<Member>& members, const std::set<NodeId>& hosts, const std::set<NodeId>& gone,
                   std::int64_t now_ms);
  /// The present peers, for Node::peers.
  std::vector<PeerView> view() const;
  /// The present members, with this node.
  std::vector<Member> members_now() const;
  /// The peers that may answer.
  std::vector<NodeId> ids() const;

 private:
  struct Peer {
    Member member;
    bool seed = false;
    bool suspected = false;
    bool gone = false;
    bool silent() const { return gone && suspected; }
    std::int64_t answered_ms = 0;
    std::int64_t heard_ms = -1;
    std::int64_t really_answered_ms = -1;  // answered_ms is moved by the start and by gaps
    std::int64_t probed_ms = 0;
    bool is_asked = false;                        // a ping was sent after its last answer
    bool has_called = false;                      // it is suspected, and has sent something after the last ping
    bool is_due = false;                          // see probe_soon()
    std::optional<std::int64_t> awaited_ms = {};  // of the first question since its last answer
    std::optional<std::int64_t> unknown_ms = {};  // when this node began to probe all, until its next pong
    LineLag lag;
    RoundTrip round_trip;
    Pong pong;  // the last one
    std::uint64_t pongs = 0;
    std::uint32_t format = kFormatNumber;
    std::optional<std::int64_t> clock_ahead_ms;  // the lesser of the last two differences
    std::optional<std::int64_t> last_ahead_ms;
    bool knows_us = false;         // has answered a ping that described this node, since its last start
    std::uint64_t introduced = 0;  // the id of the first such ping; 0: none yet
  };
  std::int64_t distance_ms(const Peer& peer) const;
  std::int64_t probe_every_ms(const Peer& peer) const;
  void judge(Peer& peer, Rest& rest) const;
  void note_lateness(bool is_late, std::int64_t now_ms);
  std::optional<NodeId> gossip_partner(std::int64_t now_ms, std::mt19937_64& random);

  const NodeId self_;
  const std::uint32_t probe_interval_ms_;
  const std::uint32_t suspect_after_ms_;
  const std::int64_t rest_probe_ms_;
  const std::int64_t rest_gossip_ms_;
  bool rests_ = false, probes_all_ = true;  // in the last tick
  std::int64_t slept_ms_ = 0;
  Member own_;
  std::map<NodeId, Peer> peers_;
  std::int64_t last_tick_ms_ = 0;
  std::int64_t last_gossip_ms_ = 0;
  std::int64_t last_late_ms_ = 0;
  int slowness_ = 0;
};

}  // namespace kinfs::cluster
