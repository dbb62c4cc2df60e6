#include "cluster/core/ring/ring.h"

namespace kinfs::cluster {

bool Ring::adopt(Only<Membership>, LayoutHistory history, const std::vector<Member>& members) {
  const auto before = peers.members();
  placement_.set(std::move(history));
  std::set<NodeId> gone;
  for (const auto& [node, role] : placement.history().head().roles) {
    if (!placement.hosts().contains(node)) gone.insert(node);
  }
  peers_.set_members(members, placement.hosts(), gone, run_.now.mono_ms);
  return peers.members() != before;
}

bool Ring::reaches_host_with_room() const {
  return std::ranges::any_of(placement.hosts(), [this](NodeId host) {
    return host != run_.config.self && !placement.head().roams(host) && peers.healthy(host) && !is_full(host);
  });
}

bool Ring::is_full(NodeId node) const {
  if (run_.config.compare_interval_ms == 0) return false;
  if (node == run_.config.self) return is_full_;
  return peers.is_full(node) && (!run_.bug(PlantedBug::kSendToFullHost) || placement.history().changing());
}

bool Ring::is_held(std::uint16_t partition, const std::vector<NodeId>& holders) const {
  const auto holds = [&](NodeId owner) { return contains(holders, owner); };
  const auto is_met = [&](const OwnerQuorum& one) {
    return one.met_by(holders) ||
           std::ranges::all_of(one.owners, [&](NodeId owner) { return holds(owner) || is_full(owner); });
  };
  return std::ranges::any_of(placement.head().owners(partition), holds) &&
         std::ranges::all_of(placement.write_quorums(partition), is_met);
}

std::optional<NodeId> Ring::way_to(NodeId target) const {
  if (peers.healthy(target)) return target;
  if (!placement.head().roams(target) || placement.history().changing()) return std::nullopt;
  for (const auto node : peers.reached_by(target)) {
    if (!placement.head().roams(node)) return node;
  }
  return std::nullopt;
}

/// The shortest round trip tells a long line, and the lag a thin one.
bool Ring::is_neighbour(NodeId node, NodeId near) const {
  constexpr std::int64_t kTimes = 4, kMarginMs = 10;
  if (!roams() || !placement.head().roams(node) || !peers.healthy(node) || lags(node)) return false;
  const auto length_ms = peers.round_trip_ms(node) != 0 ? peers.round_trip_ms(node) : peers.lag(node).ms();
  return std::max(peers.round_trip_ms(near), lags(near) ? peers.lag(near).ms() : 0) >= kTimes * length_ms + kMarginMs;
}

}  // namespace kinfs::cluster
