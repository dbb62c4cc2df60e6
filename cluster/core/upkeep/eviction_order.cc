#include "cluster/core/upkeep/eviction_order.h"

#include <algorithm>
#include <bit>

#include "cluster/core/upkeep/partition_sums.h"
#include "cluster/core/upkeep/tree_shape.h"
#include "storage/model/record_codec.h"

namespace kinfs::cluster {
namespace {

/// Looks at the middle of the file, which a search for types and tags leaves out.
bool seems_whole(const OwnDisk& disk, const TreeRef& ref) {
  const auto& tree = ref.tree;
  const BlockKey root{ref.row.volume, tree.file_id, 0, tree.root};
  if (tree.level == 0) return disk.has_block(root);
  const auto bytes = disk.store.read_block(root, {});
  const auto below = bytes ? children({tree.level, 0, tree.root}, **bytes) : std::vector<Subtree>();
  if (below.empty()) return false;
  const auto& middle = below[below.size() / 2];
  return disk.has_block({root.volume, tree.file_id, span_of(middle.level, middle.index), middle.hash});
}

}  // namespace

std::optional<std::vector<TreeRef>> refs_of_file(const Reader& store, const BlockKey& block) {
  auto page = store.tree_refs(tree_ref_prefix(block.volume, block.file_id), {}, SIZE_MAX);
  return page ? std::optional(std::move(page->refs)) : std::nullopt;
}

EvictionOrder::File EvictionOrder::look_at(const Run& run, const OwnDisk& disk, const BlockKey& block) {
  const auto refs = refs_of_file(disk.store, block).value_or(std::vector<TreeRef>());
  const auto is_here = [&](const TreeRef& ref) {
    return ref.holder.empty() && ref.unused_since == 0 && seems_whole(disk, ref);
  };
  // The history of another host may keep old blocks of any file from being reclaimed.
  return {.has_past = run.config.reclaim_after_ms != 0 || std::ranges::any_of(refs, is_of_past),
          .is_fragment = std::ranges::none_of(refs, is_here)};
}

bool EvictionOrder::survey_some(const Run& run, const OwnDisk& disk) {
  const auto& store = disk.store;
  for (std::size_t items = 0; partition_ < kPartitions && items < kPageItems;) {
    const bool is_empty = store.sum(ItemKind::kBlock, partition_).items == 0;
    const auto page =
        is_empty ? ItemPage{} : store.items(ItemKind::kBlock, partition_, after_, kPageItems).value_or(ItemPage{});
    items += page.items.size();
    for (const auto& item : page.items) {
      auto key = parse_block_key(item.key);
      if (!key) continue;
      const auto [it, is_new] = files_.try_emplace(key->file_id);
      auto& file = it->second;
      if (is_new) file = look_at(run, disk, *key);
      file.put_at = std::max(file.put_at, item.put_at);
      file.bytes += item.bytes;
      if (spans_.empty() || !spans_.back().second.has(*key))
        spans_.emplace_back(&file, EvictedSpan{std::move(*key), partition_});
    }
    after_ = page.complete ? Bytes() : page.last;
    if (page.complete) ++partition_;
  }
  return partition_ == kPartitions;
}

std::deque<EvictedSpan> EvictionOrder::take(const FileRanks& in_use, std::uint64_t room_bytes) {
  using enum EvictedSpan::Part;
  enum Turn { kFragment, kWhole, kNewest, kUsed };
  std::vector<File*> spare;
  for (auto& [id, file] : files_) {
    const auto rank = in_use.find(id);
    if (rank == in_use.end()) spare.push_back(&file);
    if (rank != in_use.end()) file.turn = {kUsed, -static_cast<std::int64_t>(rank->second), 0};
  }
  std::ranges::stable_sort(spare, std::greater(), &File::put_at);
  std::uint64_t newer_bytes = 0;
  for (auto* file : spare) {
    newer_bytes += file->bytes;
    const auto turn = newer_bytes <= room_bytes / 4 ? kNewest : file->is_fragment ? kFragment : kWhole;
    file->turn = {turn, turn == kWhole ? std::countl_zero(file->bytes) : 0, file->put_at};
  }
  std::ranges::sort(spans_, {}, [](const auto& one) { return std::tie(one.first->turn, one.second.first); });
  std::deque<EvictedSpan> out;
  for (const auto part : {kPast, kSpare, kReplaced, kInUse}) {
    for (const auto& [file, span] : spans_) {
      const bool is_spare = std::get<0>(file->turn) != kUsed;
      if (part == kPast ? file->has_past : is_spare == (part == kSpare))
        out.push_back({span.first, span.partition, part});
    }
  }
  return out;
}

}  // namespace kinfs::cluster
