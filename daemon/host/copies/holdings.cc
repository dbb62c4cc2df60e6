#include "daemon/host/copies/holdings.h"

#include "cluster/core/planted_bug.h"
#include "cluster/core/upkeep/tree_shape.h"

namespace kinfs::daemon {
namespace {

constexpr std::size_t kMostWholeSpans = 16'384;
constexpr std::size_t kIndexEntriesAtOnce = 32;  // the history may have many more between those of one version

Bytes prefix_of_span(const BlockKey& key) {
  auto out = block_key_bytes(key);
  out.resize(out.size() - key.hash.size());
  return out;
}

}  // namespace

BlockKey FilePart::key() const { return {kVolumeHome, file_id, cluster::span_of(level, index), hash}; }

std::vector<FilePart> FilePart::children(const Bytes& node) const {
  std::vector<FilePart> out;
  for (const auto& one : cluster::children({level, index, hash}, node))
    out.push_back({file_id, one.level, one.index, one.hash});
  return out;
}

bool Holdings::has_all(BlockKey span, const std::set<Digest256>& hashes) const {
  const auto partition = partition_of(span.volume, block_partition_key(span));
  const auto prefix = prefix_of_span(span);
  std::vector<Item> page;
  auto left = hashes.size();
  for (const auto& hash : hashes) {
    const auto at = Bytes(prefix).append(bytes_view(hash));
    if (page.empty() || page.back().key < at) {
      const auto before = ByteView(at).substr(0, at.size() - 1);
      page = store_.items(ItemKind::kBlock, partition, before, std::min(left, kIndexEntriesAtOnce))
                 .value_or(ItemPage())
                 .items;
    }
    if (!std::ranges::binary_search(page, at, {}, &Item::key)) return false;
    span.hash = hash;
    if (store_.is_damaged(span) && bug_ != cluster::PlantedBug::kCountDamaged) return false;
    --left;
  }
  return true;
}

bool Holdings::has_span(const FilePart& part, const Bytes& node) const {
  const auto key = part.key();
  const auto now = part.index == 0 ? kNoSum : sum(partition_of(key.volume, block_partition_key(key)));
  if (const auto known = whole_spans_.find(part); known != whole_spans_.end() && known->second == now) return true;
  std::set<Digest256> below;
  for (const auto& child : cluster::children({part.level, part.index, part.hash}, node)) below.insert(child.hash);
  if (!has_all(key, below)) return false;
  if (whole_spans_.size() == kMostWholeSpans) whole_spans_.clear();
  if (now != kNoSum) whole_spans_[part] = now;
  return true;
}

Result<bool> has_any_block(const Reader& store, const BlockKey& span) {
  const auto prefix = prefix_of_span(span);
  auto page = store.items(ItemKind::kBlock, partition_of(span.volume, block_partition_key(span)), prefix, 1);
  if (!page) return pass(std::move(page));
  return !page->items.empty() && page->items.front().key.starts_with(prefix);
}

Holding Holdings::of(const Wanted& wanted) const {
  using enum Holding::Extent;
  if (!wanted.row.empty()) {
    const auto row = parse_row_key(wanted.row).and_then([this](const RowKey& key) { return store_.get(key); });
    return {row && row->context.has_seen({wanted.dot, wanted.event}) ? kWhole : kNothing};
  }
  const auto& part = wanted.part;
  const auto key = part.key();
  if (part.level == 0 || bug_ == cluster::PlantedBug::kCountRootsAlone) {
    if (has_all(key, {part.hash})) return {kWhole};
    return {store_.has_block(key).value_or(true) ? kUnreadable : kNothing};
  }
  const auto node = store_.get_block(key);
  if (!node || (*node)->size() > BlockTree::kFanOut * sizeof(Digest256))
    return {part.level > 1 || has_any_block(store_, key).value_or(false) ? kBelow : kNothing};
  return {part.level == 1 && has_span(part, **node) ? kWhole : kTop, wanted.wants_node ? **node : Bytes()};
}

std::uint64_t Holdings::sum(Shard shard) const {
  const bool is_of_blocks = shard < kPartitions;
  if (is_of_blocks ? store_.has_damage_in(shard) : node_.rows_waiting() != 0) return kNoSum;
  const auto kept = store_.sum(is_of_blocks ? ItemKind::kBlock : ItemKind::kRow, shard);
  return kept.items == 0 ? kEmptySum : read_be64(bytes_view(kept.digest));
}

std::vector<std::uint64_t> Holdings::sums() const {
  std::vector<std::uint64_t> out(kShards);
  for (Shard shard = 0; shard < kShards; ++shard) out[shard] = sum(shard);
  return out;
}

}  // namespace kinfs::daemon
