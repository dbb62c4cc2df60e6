#include "cluster/core/rows/passing_files.h"

#include <algorithm>
#include <iterator>

#include "cluster/core/backlog/backlog.h"
#include "cluster/core/upkeep/tree_shape.h"

namespace kinfs::cluster {

std::optional<std::vector<BlockHint>> journal_entries_of(const Reader& store, VolumeId volume, const Row& row,
                                                         std::size_t& looks) {
  std::map<std::uint64_t, BlockKey> found;
  for (const auto& version : row.versions) {
    if (!version.tree || version.tree->root == kHole) continue;
    const auto& tree = *version.tree;
    if (tree.level > 1) return std::nullopt;
    std::vector<Subtree> parts{{tree.level, 0, tree.root}};
    if (tree.level == 1) {
      const auto node = store.get_block({volume, tree.file_id, 0, tree.root});
      if (!node) return std::nullopt;
      std::ranges::copy(children(parts.front(), **node), std::back_inserter(parts));
    }
    looks += parts.size();
    for (const auto& part : parts) {
      BlockKey key{volume, tree.file_id, 0, part.hash};
      const auto sequence = store.hint_sequence(kJournal, key);
      if (!sequence) return std::nullopt;
      if (*sequence != 0) found.emplace(*sequence, std::move(key));
    }
  }
  std::vector<BlockHint> out;
  out.reserve(found.size());
  for (auto& [sequence, key] : found) out.push_back({kJournal, sequence, std::move(key)});
  return out;
}

std::size_t most_passing_blocks(const std::vector<BlockHint>& waiting) {
  constexpr std::size_t kTimes = 8, kDocumentBlocks = 4;
  const auto is_of_first = [&](const BlockHint& one) { return one.key.file_id == waiting.front().key.file_id; };
  const auto of_first = static_cast<std::size_t>(std::ranges::count_if(waiting, is_of_first));
  // A document also passes a long row of photos.
  return std::max(of_first / kTimes, std::min(waiting.size() / kTimes, kDocumentBlocks));
}

void PassingFiles::add(Put put, std::vector<BlockHint> blocks) {
  constexpr std::size_t kMostFiles = 1024;
  files_.try_emplace(put.first, File{put, std::move(blocks)});
  const auto rank = [](const auto& entry) { return std::pair(entry.second.blocks.size(), entry.first); };
  if (files_.size() > kMostFiles) files_.erase(std::ranges::max_element(files_, {}, rank));
}

std::optional<BlockHint> PassingFiles::take_block() {
  constexpr std::uint32_t kTurns = 4;
  if (++turns_ % kTurns == 0) return std::nullopt;
  File* next = nullptr;
  for (auto& [first, file] : files_) {
    if (file.taken < file.blocks.size() && (next == nullptr || file.blocks.size() < next->blocks.size())) next = &file;
  }
  return next != nullptr ? std::optional(next->blocks[next->taken++]) : std::nullopt;
}

std::optional<PassingFiles::Put> PassingFiles::take_put(const std::function<bool(const BlockHint&)>& is_under_way) {
  const auto done = std::ranges::find_if(files_, [&](const auto& entry) {
    const auto& file = entry.second;
    return file.taken == file.blocks.size() && std::ranges::none_of(file.blocks, is_under_way);
  });
  return done != files_.end() ? std::optional(files_.extract(done).mapped().put) : std::nullopt;
}

}  // namespace kinfs::cluster
