#include "storage/disk/sum_trees.h"

#include <algorithm>
#include <functional>
#include <utility>

namespace kinfs {
namespace {

constexpr std::size_t kKeyBytes = 4;
constexpr std::size_t kValueBytes = 8 + sizeof(Digest128);

std::size_t index_of(ItemKind kind, std::uint16_t partition) {
  if (is_key_shard(partition)) return partition;
  return std::size_t{partition} * 2 + (kind == ItemKind::kBlock ? 1 : 0);
}

}  // namespace

void ItemSum::add(const Digest128& item) {
  for (std::size_t i = 0; i < digest.size(); ++i) digest[i] = static_cast<std::uint8_t>(digest[i] ^ item[i]);
}

ItemSum ItemSum::operator-(const ItemSum& other) const {
  ItemSum out = *this;
  out.add(other.digest);
  out.items -= other.items;
  return out;
}

/// Hashes with FNV-1a, and takes the upper bits after one more round. Hosts compare by this hash and disks hold it,
/// so it must never change.
std::uint8_t leaf_of(ByteView item_key) {
  std::uint64_t hash = 0xcbf29ce484222325u;
  for (const char c : item_key) hash = (hash ^ static_cast<std::uint8_t>(c)) * 0x100000001b3u;
  return static_cast<std::uint8_t>((hash ^ hash >> 32) * 0x9e3779b97f4a7c15u >> 57);
}

/// All keys begin with their partition.
LeafId leaf_id(ItemKind kind, ByteView item_key) {
  const auto partition = read_be16(item_key, 0);
  if (kind == ItemKind::kBlock) return {kind, partition, leaf_of(item_key)};
  const bool is_key = item_key >= ShardRange(key_shard(partition)).begin;
  return {kind, is_key ? key_shard(partition) : file_shard(partition), leaf_of(item_key)};
}

const std::optional<Digest128>* SumChanges::noted(ItemKind kind, const Bytes& item_key) const {
  if (items_.empty()) return nullptr;
  const auto it = items_.find({kind, item_key});
  return it == items_.end() ? nullptr : &it->second;
}

void SumChanges::note(ItemKind kind, Bytes item_key, const std::optional<Digest128>& before,
                      const std::optional<Digest128>& after) {
  if (before != after) {
    ItemSum leaf;
    if (before) {
      leaf.add(*before);
      --leaf.items;
    }
    if (after) {
      leaf.add(*after);
      ++leaf.items;
    }
    add(leaf_id(kind, item_key), leaf);
  }
  items_.insert_or_assign({kind, std::move(item_key)}, after);
}

void SumChanges::add(const LeafId& leaf, const ItemSum& more) {
  const auto add_to = [&](Shard shard) {
    auto& sum = leaves_[{leaf.kind, shard, leaf.leaf}];
    sum.add(more.digest);
    sum.items += more.items;
  };
  add_to(partition_of(leaf.partition));
  if (is_key_shard(leaf.partition)) add_to(leaf.partition);
}

const SumTrees::Tree& SumTrees::tree(ItemKind kind, std::uint16_t partition) const {
  return trees_[index_of(kind, partition)];
}

ItemSum SumTrees::root(ItemKind kind, std::uint16_t partition) const {
  if (const auto whole = partition_of(partition); is_file_shard(partition))
    return root(kind, whole) - root(kind, key_shard(whole));
  const auto& found = tree(kind, partition);
  return found.empty() ? ItemSum{} : found.back();
}

LeafSums SumTrees::leaves(ItemKind kind, std::uint16_t partition) const {
  LeafSums out{};
  if (const auto whole = partition_of(partition); is_file_shard(partition)) {
    std::ranges::transform(leaves(kind, whole), leaves(kind, key_shard(whole)), out.begin(), std::minus());
    return out;
  }
  const auto& found = tree(kind, partition);
  if (!found.empty()) std::copy_n(found.begin(), kLeaves, out.begin());
  return out;
}

SumTrees::Leaves SumTrees::with(const SumChanges& changes) const {
  Leaves out;
  for (const auto& [id, more] : changes.leaves_) {
    const auto& found = tree(id.kind, id.partition);
    auto sum = found.empty() ? ItemSum{} : found[id.leaf];
    sum.add(more.digest);
    sum.items += more.items;
    out.emplace_back(id, sum);
  }
  return out;
}

SumTrees::Leaves SumTrees::set(const Leaves& leaves) {
  Leaves before;
  for (const auto& [id, sum] : leaves) {
    auto& changed = trees_[index_of(id.kind, id.partition)];
    if (changed.empty()) changed.resize(kLeaves + 1);
    auto& leaf = changed[id.leaf];
    auto& root = changed.back();
    root.add(leaf.digest);
    root.add(sum.digest);
    root.items += sum.items - leaf.items;
    before.emplace_back(id, std::exchange(leaf, sum));
  }
  return before;
}

Bytes leaf_key(const LeafId& id) {
  return {static_cast<char>(id.kind), static_cast<char>(id.partition >> 8), static_cast<char>(id.partition & 0xff),
          static_cast<char>(id.leaf)};
}

Bytes encode_leaf(const ItemSum& sum) {
  Bytes out;
  out.reserve(kValueBytes);
  append_be64(out, sum.items);
  out.append(bytes_view(sum.digest));
  return out;
}

Result<std::pair<LeafId, ItemSum>> decode_leaf(ByteView key, ByteView value) {
  const bool sized = key.size() == kKeyBytes && value.size() == kValueBytes;
  const bool known =
      sized && (key[0] == static_cast<char>(ItemKind::kRow) || key[0] == static_cast<char>(ItemKind::kBlock));
  if (!known || (read_be16(key, 1) >= kPartitions && !is_key_shard(read_be16(key, 1))) ||
      static_cast<std::uint8_t>(key[3]) >= kLeaves)
    return fail(Errc::kCorrupt, "a stored sum of items is malformed");
  const LeafId id{static_cast<ItemKind>(key[0]), read_be16(key, 1), static_cast<std::uint8_t>(key[3])};
  ItemSum sum{read_be64(value), {}};
  std::copy_n(value.begin() + 8, sum.digest.size(), sum.digest.begin());
  return std::pair{id, sum};
}

}  // namespace kinfs
