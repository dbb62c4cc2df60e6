#include "daemon/host/past/owners.h"

#include <algorithm>

#include "cluster/core/upkeep/tree_shape.h"

namespace kinfs::daemon {
namespace {

bool has_more_room(const PastOwner& a, const PastOwner& b) {
  return std::tuple(a.room.bytes, !a.is_full, a.id) > std::tuple(b.room.bytes, !b.is_full, b.id);
}

}  // namespace

void PastOwners::set_layout(NodeId self, bool roams, std::vector<std::vector<NodeId>> owners) {
  own_.id = self;
  roams_ = roams;
  by_partition_ = std::move(owners);
  for (auto& group : by_partition_) std::ranges::sort(group);
  groups_ = {by_partition_.begin(), by_partition_.end()};
}

void PastOwners::set_others(std::vector<PastOwner> others) {
  others_ = std::move(others);
  std::ranges::sort(others_, has_more_room);
}

std::vector<PastOwner> PastOwners::roomier() const {
  auto out = others_;
  if (!roams_) std::erase_if(out, std::bind_front(has_more_room, own_));
  return out;
}

PastRoom PastOwners::greatest() const {
  auto out = roams_ && !others_.empty() ? others_.front().room : own_.room;
  for (const auto& other : others_) {
    const auto& [bytes, full_bytes, block_bytes, term] = other.room;
    out = {std::max(out.bytes, bytes), std::max(out.full_bytes, full_bytes), std::max(out.block_bytes, block_bytes)};
  }
  return out;
}

PastOwner PastOwners::least() const {
  PastOwner out;
  for (const auto& one : others_) {
    if (!one.is_up) continue;
    out.room = {std::min(out.room.bytes, one.room.bytes), std::min(out.room.full_bytes, one.room.full_bytes)};
    out.is_full |= one.is_full;
  }
  return out;
}

PastOwner PastOwners::weakest_among(const std::set<std::vector<NodeId>>& groups) const {
  const PastOwner* out = nullptr;
  for (const auto& group : groups) {
    const auto may_bear = [&](const PastOwner& one) { return one.is_up && std::ranges::binary_search(group, one.id); };
    const auto other = std::ranges::find_if(others_, may_bear);
    const auto& bearer = other == others_.end() || (may_bear(own_) && has_more_room(own_, *other)) ? own_ : *other;
    if (out == nullptr || has_more_room(*out, bearer)) out = &bearer;
  }
  return out != nullptr ? *out : own_;
}

PastOwner PastOwners::weakest_bearer() const { return weakest_among(groups_); }

PastOwner PastOwners::weakest_bearer(const Bytes& file_id, std::uint64_t size) const {
  std::set<std::vector<NodeId>> groups;
  for (const auto partition : cluster::partitions_of_file(file_id, size)) groups.insert(by_partition_[partition]);
  return weakest_among(groups);
}

}  // namespace kinfs::daemon
