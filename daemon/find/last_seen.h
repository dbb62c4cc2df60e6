// Remembers when each member was last heard of, also across restarts. PeerFinder stores the times. No I/O.
//
// Threading: none.
#pragma once

#include <cstdint>
#include <map>
#include <tuple>
#include <vector>

#include "cluster/core/base/node_types.h"
#include "daemon/base/status.h"

namespace kinfs::daemon {

struct Sighting {
  NodeId node{};
  std::int64_t wall_ms = 0;
  static auto fields(auto& v) { return std::tie(v.node, v.wall_ms); }
};

class LastSeen {
 public:
  /// A stored time may lag by this much, so that an idle disk can sleep.
  static constexpr std::int64_t kSaveAfterMs = 3'600'000;

  /// `stored` is what an earlier run got from to_store(). `now` is the start of this run.
  LastSeen(const std::vector<Sighting>& stored, cluster::Time now);
  /// Takes the present peers, and forgets all other hosts. Without any peer it changes nothing.
  void look(const std::vector<cluster::PeerView>& peers, cluster::Time now);
  /// Whether a time differs from the stored one by more than `lag_ms`, or is not stored at all.
  bool lags(std::int64_t lag_ms) const;
  /// Returns the times, and takes them for stored.
  std::vector<Sighting> to_store();
  /// Gives `shown` the stored time of `node`, unless it was heard of in this run. A time that cannot be true becomes
  /// that of the start, without an age.
  void complete(NodeId node, cluster::Time now, Status::Host& shown) const;

 private:
  std::map<NodeId, std::int64_t> seen_ms_, stored_ms_;
  std::int64_t started_ms_;  // Time::real_ms()
};

}  // namespace kinfs::daemon
