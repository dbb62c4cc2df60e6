#include "daemon/find/last_seen.h"

#include <algorithm>
#include <cstdlib>

namespace kinfs::daemon {

LastSeen::LastSeen(const std::vector<Sighting>& stored, cluster::Time now) : started_ms_(now.real_ms()) {
  for (const auto& one : stored) seen_ms_[one.node] = one.wall_ms;
  stored_ms_ = seen_ms_;
}

void LastSeen::look(const std::vector<cluster::PeerView>& peers, cluster::Time now) {
  if (peers.empty()) return;  // the node may not know the members yet
  std::map<NodeId, std::int64_t> next;
  for (const auto& peer : peers) {
    const auto node = peer.member.node;
    if (peer.last_heard_ms >= 0) {
      // Counted back from now each time, so that it follows a clock that is set right.
      next[node] = now.wall_ms - (now.real_ms() - peer.last_heard_ms);
    } else {
      next.insert(seen_ms_.extract(node));
    }
  }
  seen_ms_ = std::move(next);
}

bool LastSeen::lags(std::int64_t lag_ms) const {
  return std::ranges::any_of(seen_ms_, [&](const auto& one) {
    const auto stored = stored_ms_.find(one.first);
    return stored == stored_ms_.end() || std::abs(one.second - stored->second) > lag_ms;
  });
}

std::vector<Sighting> LastSeen::to_store() {
  stored_ms_ = seen_ms_;
  std::vector<Sighting> out;
  out.reserve(seen_ms_.size());
  for (const auto& [node, wall_ms] : seen_ms_) out.push_back({node, wall_ms});
  return out;
}

void LastSeen::complete(NodeId node, cluster::Time now, Status::Host& shown) const {
  constexpr std::int64_t kEarliestMs = 1'577'836'800'000;  // 2020; a clock without a battery begins earlier
  const auto seen = seen_ms_.find(node);
  if (shown.last_seen || seen == seen_ms_.end()) return;
  const auto seen_ms = seen->second;
  const bool is_possible = seen_ms >= kEarliestMs && seen_ms <= now.wall_ms;
  shown.last_seen = utc_time(is_possible ? seen_ms : now.wall_ms - (now.real_ms() - started_ms_));
  if (is_possible) shown.last_seen_age_s = (now.wall_ms - seen_ms) / 1000;
}

}  // namespace kinfs::daemon
