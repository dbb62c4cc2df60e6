#include "fs/content/block_edits.h"

#include <algorithm>
#include <utility>

namespace kinfs::fs {

void BlockEdits::add(std::uint64_t block, std::size_t offset, ByteView bytes) {
  auto& of_block = blocks_[block];
  of_block.edits.push_back({offset, Bytes(bytes)});
  of_block.bytes += bytes.size() + kOverheadBytes;
  bytes_ += bytes.size() + kOverheadBytes;
}

std::vector<BlockEdits::Edit> BlockEdits::take(std::uint64_t block) {
  auto taken = blocks_.extract(block);
  if (!taken) return {};
  bytes_ -= taken.mapped().bytes;
  return std::move(taken.mapped().edits);
}

void BlockEdits::erase_from(std::uint64_t block) {
  while (!blocks_.empty() && blocks_.rbegin()->first >= block) take(blocks_.rbegin()->first);
}

void BlockEdits::overlay(std::uint64_t block, std::size_t from, std::span<char> out) const {
  const auto found = blocks_.find(block);
  if (found == blocks_.end()) return;
  for (const auto& [offset, bytes] : found->second.edits) {
    const auto first = std::max(offset, from), end = std::min(offset + bytes.size(), from + out.size());
    if (first < end) bytes.copy(&out[first - from], end - first, first - offset);
  }
}

std::size_t BlockEdits::bytes_of(std::uint64_t block) const {
  const auto found = blocks_.find(block);
  return found == blocks_.end() ? 0 : found->second.bytes;
}

}  // namespace kinfs::fs
