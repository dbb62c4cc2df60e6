#include "cluster/core/ring/placement.h"

#include <algorithm>
#include <numeric>
#include <utility>

namespace kinfs::cluster {
namespace {

/// Those of `nodes` that are not in it yet.
void add(std::vector<NodeId>& to, std::span<const NodeId> nodes) {
  if (to.empty()) return to.assign(nodes.begin(), nodes.end());
  const std::set<NodeId> known(to.begin(), to.end());
  for (const auto node : nodes) {
    if (!known.contains(node)) to.push_back(node);
  }
}

}  // namespace

bool OwnerQuorum::met_by(const std::vector<NodeId>& confirmed) const {
  const auto count = std::count_if(owners.begin(), owners.end(), [&](NodeId n) { return contains(confirmed, n); });
  return static_cast<std::uint32_t>(count) >= quorum;
}

bool met_by(const OwnerQuorums& quorums, const std::vector<NodeId>& confirmed) {
  return std::all_of(quorums.begin(), quorums.end(), [&](const auto& q) { return q.met_by(confirmed); });
}

bool votes(const OwnerQuorums& quorums, NodeId node) {
  return std::any_of(quorums.begin(), quorums.end(), [node](const auto& q) { return contains(q.owners, node); });
}

void raise_to_majority(OwnerQuorums& quorums) {
  for (auto& q : quorums) q.quorum = std::max(q.quorum, static_cast<std::uint32_t>(q.owners.size() / 2 + 1));
}

std::shared_ptr<const Layout> Placement::make(const LayoutRecord& record) const {
  return config_.layout_source ? config_.layout_source(record) : std::make_shared<const Layout>(record);
}

void Placement::set(LayoutHistory history) {
  history_ = std::move(history);
  hosts_.clear();
  std::map<LayoutId, std::shared_ptr<const Layout>> layouts;
  for (const auto* record : history_.active()) {
    auto known = layouts_.extract(record->id);
    if (history_.is_vacant(*record)) {  // its owners change with the base
      layouts.emplace(record->id, std::make_shared<const Layout>(history_.with_former_owners(*record)));
    } else if (known) {
      layouts.insert(std::move(known));
    } else {
      layouts.emplace(record->id, make(*record));
    }
    for (const auto& [node, role] : record->roles) {
      if (role.part == Role::Part::kMember) hosts_.insert(node);
    }
  }
  layouts_ = std::move(layouts);
  head_ = layouts_.at(history_.head().id).get();
  reading_ = layouts_.at(history_.reading(config_.self).id).get();
}

std::span<const Shard> Placement::shards() const {
  static constexpr auto kAll = [] {
    std::array<Shard, kShards> out{};
    std::iota(out.begin(), out.end(), Shard{0});
    return out;
  }();
  return head_->splits_rows() ? std::span(kAll).subspan(kPartitions) : std::span(kAll).first(kPartitions);
}

bool Placement::owns(NodeId node, std::uint16_t partition) const {
  return std::any_of(layouts_.begin(), layouts_.end(), [&](const auto& l) { return l.second->owns(node, partition); });
}

std::vector<NodeId> Placement::owners(std::uint16_t partition) const {
  std::vector<NodeId> out;
  add(out, head_->owners(partition));
  if (layouts_.size() == 1) return out;
  for (const auto& [id, layout] : layouts_) add(out, layout->owners(partition));
  return out;
}

bool Placement::keeps(NodeId node, ItemKind kind, std::uint16_t partition) const {
  return std::any_of(layouts_.begin(), layouts_.end(),
                     [&](const auto& l) { return l.second->keeps(node, kind, partition); });
}

std::vector<NodeId> Placement::keepers(ItemKind kind, std::uint16_t partition) const {
  std::vector<NodeId> out;
  if (layouts_.size() > 1) out = owners(partition);
  for (const auto& [id, layout] : layouts_) add(out, layout->keepers(kind, partition));
  return out;
}

std::vector<NodeId> Placement::others_with(std::uint16_t partition, NodeId node) const {
  auto out = owners(partition);
  if (out == std::vector{node}) out = keepers(ItemKind::kRow, partition);
  std::erase(out, node);
  return out;
}

Placement::Preference Placement::preference(ItemKind kind, std::uint16_t partition) const {
  Preference out;
  if (layouts_.size() > 1) out.nodes = keepers(kind, partition);
  out.keepers = layouts_.size() > 1 ? out.nodes.size() : head_->keepers(kind, partition).size();
  add(out.nodes, head_->preference(partition));
  return out;
}

OwnerQuorums Placement::write_quorums(std::uint16_t partition) const {
  OwnerQuorums out;
  for (const auto& [id, layout] : layouts_) {
    const auto owners = layout->owners(partition);
    out.push_back({{owners.begin(), owners.end()}, quorum_of(config_.quorum.w, *layout)});
  }
  return out;
}

std::uint32_t Placement::quorum_of(std::uint32_t asked, const Layout& layout) {
  return asked == 0 ? layout.replicas() / 2 + 1 : std::min(asked, layout.replicas());
}

}  // namespace kinfs::cluster
