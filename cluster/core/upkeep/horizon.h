// Horizons: clocks up to which no version is on its way any more. They make it safe to forget removals (reaper.h).
//
// With its horizon a node promises, for ever: each version that I coordinated, or took in an owner's place, and that
// has a clock up to this one, is at the owners of its row and nowhere else. The horizon rises in three steps:
//   1. The node sets a new limit, some time behind the clocks of all members as far as it knows them. From now on a
//      put with a clock up to the limit gets a new clock here, such as a put that was retried for long.
//   2. The limit is on the disk, so that it holds for later starts. It covers the limits that other nodes have sent.
//   3. A look at all partitions, which began after that, found no row so old that this node does not own (AntiEntropy,
//      surrender). Where each host owns everything, there are no such rows. The journal was empty when it began.
// Gossip spreads the horizons. A version at or below the horizons of all members is at its owners, or nowhere. The
// horizon of a host that is away stays as it is until the host is back or excused. The other horizons stay too, since
// they go by that host's clock.
//
// An idle disk must be able to sleep. So the limit rises step by step only beside other saves. After the last one it
// rises once more, when it can pass that save, and then only for the reaper, or to follow the limits of other nodes.
//
// The promise has one exception: a put that is sent again may reach a stand-in whose horizon has passed it. The owners
// have that version already, unless they have lost it (Reaper::waits_for_stand_in).
//
// After a start, a node cannot tell whether its disk and its clock are of today. So its puts are undated (Dot) until
// its limit is known to be above all floors. Then it gives them a date above that limit (DotDates).
//
// The paper has no such thing: Dynamo forgets removals after some time, and a version that was away for longer comes
// back (so do Cassandra's gc_grace_seconds and Riak's delete_mode).
//
// Threading: none.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "cluster/core/effects/effects.h"

namespace kinfs::cluster {

class Horizon : Uses<Run, const Ring, OwnDisk, Effects> {
 public:
  explicit Horizon(Uses shared) : Uses(shared) {}
  void start();
  /// Puts with a clock up to the limit get a new clock.
  Hlc limit() const { return std::max(known_limit(), guess_); }
  /// The same without the guess of a start. It stands still while a member is away.
  Hlc known_limit() const { return std::max(disk_.dots.horizon(), learned_); }
  /// Whether limit() is above all floors: since its start, this node has heard each member, or one for which this held
  /// and whose clock is not far ahead. Once true, it stays so.
  bool can_date() const { return can_date_; }
  /// Brings can_date() up to date, and then gives a date to each range of this node that has none.
  void give_dates();
  /// Returns a floor that another node has sent, or 0 when it is above the limit here, and so cannot be true.
  Hlc believed(Hlc floor) const { return floor <= limit() ? floor : Hlc{}; }
  /// `node` has sent a message with that clock.
  void clock_of(NodeId node, Hlc clock);
  /// Returns the time by this host's clock. When that is more than HlcClock::kMaxAheadMs ahead of most members' clocks,
  /// returns their time instead, which goes on while they cannot be heard.
  std::int64_t time_ms() const;
  void tick();
  /// Another part waits for the horizons to pass the present time.
  void await_rise() {
    if (to_pass_ <= durable_) to_pass_ = Hlc::from_ms(run_.now.wall_ms);
  }
  /// A look at the rows that this node does not own begins.
  void look_begins();
  /// The look has found rows, the oldest with this clock; 0 when the clock cannot be read.
  void look_found(Hlc oldest);
  /// The look has ended; `to_the_end`: it has covered all partitions.
  void look_ended(bool to_the_end);

  /// Takes over the horizons, the limit and the dates that `from` has sent. Ignores horizons above that node's `clock`.
  void heard(NodeId from, const Gossip& gossip, Hlc clock);
  /// Enters the known horizons of all members, with this node's, and the limit for other nodes, whose own limits
  /// must not be below it. Floors may be above all horizons, since a start lowers these when the clock was set back.
  void add_to(Gossip& gossip) const;
  /// The lowest horizon of all members; 0 while one is unknown.
  Hlc least() const;
  /// Whether the horizon of `node` has risen since this start and since forget_rises(). Gossip through other nodes may
  /// be old, so the rise counts from a horizon that `node` has told itself.
  bool has_risen(NodeId node) const;
  void forget_rises() { first_told_.clear(); }

 private:
  Hlc behind(Hlc clock) const;
  Hlc candidate() const;
  Hlc to_reach() const;
  void raise_limit(Hlc limit);
  bool is_ahead() const;
  void reached(Hlc clock);

  struct Heard {
    Hlc clock;
    std::int64_t real_ms = 0;  // when it was heard
  };
  std::map<NodeId, Heard> clocks_;
  std::map<NodeId, Hlc> horizons_;
  std::map<NodeId, Hlc> first_told_;  // see has_risen()
  std::int64_t next_ms_ = 0;
  std::uint64_t looked_in_ = 0;            // the round of the last tick
  std::int64_t saved_ms_ = 0;              // when another part saved last
  Hlc to_pass_;                            // the clock at that time, or at await_rise()
  std::int64_t raised_ms_ = -(1LL << 60);  // when the limit was saved last
  Hlc durable_;  // limit that is on the disk
  // Upper bounds for all floors (reaper.h), for a disk that is new or may be an older one: the highest limit that other
  // nodes have sent, and a guess by the wall clock until they have.
  Hlc learned_, guess_;
  std::set<NodeId> limits_from_{run_.config.self};  // learned_ covers the floors of these
  bool can_date_ = false;
  std::uint64_t dated_sum_ = 0;  // DotDates::sum() after the last give_dates()
  std::optional<Hlc> look_from_;
};

}  // namespace kinfs::cluster
