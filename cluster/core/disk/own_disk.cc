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

std::optional<NodeMeta> OwnDisk::has_what_they_have(const std::set<NodeId>& nodes) {
  if (!dots.lacks_any()) return std::nullopt;
  compared_.insert(nodes.begin(), nodes.end());
  Bytes left;
  for (const auto p : ring_.placement.shards()) {
    if (!dots.lacks(p) || !ring_.keeps(ItemKind::kRow, p)) continue;
    const auto others = ring_.placement.others_with(p, run_.config.self);
    // A stolen host of a fixed list stays an owner, and never answers.
    const auto is_done = [&](NodeId node) { return compared_.contains(node) || ring_.bans.has(node); };
    if (!std::ranges::all_of(others, is_done)) name_partition(left, partition_of(p));
  }
  return dots.with_incomplete(this, left);
}

std::optional<NodeMeta> OwnDisk::has_their_blocks(const std::set<NodeId>& nodes) {
  if (!dots.lacks_blocks()) return std::nullopt;
  blocks_compared_.insert(nodes.begin(), nodes.end());
  const auto& hosts = ring_.placement.hosts();
  // Roaming hosts are often away. They count only if they have the only other copies.
  const bool needs_roaming =
      ring_.placement.history().changing() || (ring_.placement.head().replicas() == 1 && !ring_.roams());
  const bool all = std::all_of(hosts.begin(), hosts.end(), [&](NodeId node) {
    return node == run_.config.self || blocks_compared_.contains(node) ||
           (!needs_roaming && ring_.placement.head().roams(node));
  });
  if (!all || dots.lacks_any()) return std::nullopt;
  return dots.with_all_blocks(this);
}

bool OwnDisk::has_what_is_in_reach(std::uint16_t partition) const {
  bool some = false;
  for (const auto node : ring_.placement.others_with(partition, run_.config.self)) {
    if (!ring_.peers.healthy(node)) continue;
    if (!compared_.contains(node)) return false;
    some = true;
  }
  return some;
}

}  // namespace kinfs::cluster
