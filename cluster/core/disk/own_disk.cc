#include "cluster/core/disk/own_disk.h"

#include <algorithm>

#include "storage/model/record_codec.h"

namespace kinfs::cluster {

Result<Row> OwnDisk::row(const RowKey& key) const {
  constexpr std::size_t kMostDamaged = 1000;  // more are met again
  const auto it = saved_now_.find(key);
  if (it != saved_now_.end()) return it->second;
  auto out = store.get(key);
  if (!out && out.error().code == Errc::kCorrupt && damaged_.size() < kMostDamaged) damaged_.insert(key);
  return out;
}

Result<Row> OwnDisk::row_for_round(const RowKey& key) {
  auto out = row(key);
  if (out) saved_now_.try_emplace(key, *out);
  return out;
}

std::uint64_t OwnDisk::put_at(const BlockKey& key) const {
  const auto bytes = block_key_bytes(key);
  const auto partition = partition_of(key.volume, block_partition_key(key));
  // The first one after all but its last byte.
  const auto page = store.items(ItemKind::kBlock, partition, ByteView(bytes).substr(0, bytes.size() - 1), 1);
  return page && !page->items.empty() && page->items.front().key == bytes ? page->items.front().put_at : 0;
}

std::uint64_t OwnDisk::age_of(const BlockKey& key) const {
  const auto put_at = this->put_at(key);
  return put_at == 0 || put_at >= age_ms() ? 0 : age_ms() - put_at;
}

void OwnDisk::observe(const Row& row) {
  const auto own = row.context.counter_of(run_.config.self);
  const bool is_unknown = dots.observe(own);
  run_.count(&Counters::unknown_own_dots, is_unknown);
  if (is_unknown || dots.is_of_lost_start(own)) has_older_disk();
}

void OwnDisk::has_older_disk() {
  // Without anti-entropy nothing would ever say that all is here again.
  if (run_.config.compare_interval_ms != 0) dots.lacks_all();
}

/// A stolen host of a fixed list stays a member, and never answers.
bool OwnDisk::may_give(NodeId node) const {
  return node != run_.config.self && ring_.placement.history().waits_for(node) && !ring_.bans.has(node);
}

std::set<NodeId> OwnDisk::not_compared() const {
  auto out = dots.not_compared();
  std::erase_if(out, [this](NodeId node) { return !may_give(node); });
  return out;
}

NodeMeta OwnDisk::leave_out(const std::set<NodeId>& nodes) {
  auto all = not_compared();
  if (!ring_.roams()) all.insert(nodes.begin(), nodes.end());  // a roaming host decides on nothing that is forgotten
  return dots.with_not_compared(this, std::move(all));
}

bool OwnDisk::has_taken_rows(Shard shard) const {
  const auto& placement = ring_.placement;
  const auto is_done = [&](NodeId node) { return compared_.contains(node) || !may_give(node); };
  if (std::ranges::all_of(placement.keepers(ItemKind::kRow, shard), is_done)) return true;
  if (run_.bug(ring_.roams() ? PlantedBug::kLaptopsFillEachOther : PlantedBug::kRefillFromAll)) return false;
  const auto is_spare = [&](NodeId node) { return is_done(node) || placement.history().can_go_without(node); };
  return from_complete_[shard] && std::ranges::all_of(placement.others_with(shard, run_.config.self), is_spare);
}

std::optional<NodeMeta> OwnDisk::has_what_they_have(const std::map<NodeId, Shards>& nodes) {
  if (!dots.lacks_any()) return std::nullopt;
  for (const auto& [node, complete] : nodes) {
    compared_.insert(node);
    for (Shard shard = 0; shard < kShards; ++shard) {
      if (!complete[shard] && !complete[partition_of(shard)]) continue;
      from_complete_.set(shard);
      if (ring_.placement.owns(node, shard)) from_owner_.set(shard);
    }
  }
  Bytes left;
  bool needs_laptops = false;
  for (const auto shard : ring_.placement.shards()) {
    if (!dots.lacks(shard) || !ring_.keeps(ItemKind::kRow, shard)) continue;
    if (has_taken_rows(shard)) {
      needs_laptops |= !from_owner_[shard];
    } else {
      name_partition(left, partition_of(shard));
    }
  }
  std::set<NodeId> laptops;
  for (const auto node : ring_.placement.hosts()) {
    if (needs_laptops && ring_.placement.history().can_go_without(node) && !blocks_compared_.contains(node))
      laptops.insert(node);
  }
  (void)leave_out(laptops);
  return dots.with_incomplete(this, left);
}

std::optional<NodeMeta> OwnDisk::has_their_blocks(const std::set<NodeId>& nodes) {
  std::optional<NodeMeta> out;
  auto left = not_compared();
  std::erase_if(left, [&](NodeId node) { return nodes.contains(node); });
  if (left != dots.not_compared()) out = dots.with_not_compared(this, left);
  if (!dots.lacks_blocks()) return out;
  blocks_compared_.insert(nodes.begin(), nodes.end());
  const auto& history = ring_.placement.history();
  // Roaming hosts count only if they have the only other copies. Then those in reach do, and at least one after a loss.
  const bool needs_laptops = !ring_.roams() && (ring_.placement.head().replicas() == 1 || !left.empty());
  const bool needs_absent = (dots.is_refilling() && blocks_compared_.empty()) || run_.bug(PlantedBug::kAlarmAfterBoot);
  const auto is_due = [&](NodeId node) {
    if (blocks_compared_.contains(node) || !may_give(node)) return false;
    return !history.can_go_without(node) || (needs_laptops && (needs_absent || ring_.peers.healthy(node)));
  };
  if (dots.lacks_any() || std::ranges::any_of(ring_.placement.hosts(), is_due)) return out;
  return dots.with_all_blocks(this);
}

bool OwnDisk::has_what_is_in_reach(std::uint16_t partition) const {
  bool some = false;
  for (const auto node : ring_.placement.others_with(partition, run_.config.self)) {
    if (!ring_.peers.healthy(node)) continue;
    if (!compared_.contains(node)) return false;
    some = true;
  }
  return some && from_complete_[partition];
}

}  // namespace kinfs::cluster
