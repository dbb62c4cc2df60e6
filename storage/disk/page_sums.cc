#include "storage/disk/page_sums.h"

#include <utility>

#include "storage/base/checksum.h"

namespace kinfs {
namespace {

constexpr std::uint32_t kSummedPageBytes = 4096;
constexpr std::size_t kLeastSummedBytes = 16 << 10;
constexpr std::size_t kBlocksOfGeneration = 16 << 10;

std::uint32_t sum_of_page(ByteView bytes, std::size_t at) {
  return static_cast<std::uint32_t>(checksum_of(bytes.substr(at, kSummedPageBytes)));
}

}  // namespace

BlockRange PageSums::OfBlock::pages_of(BlockRange range) const {
  range = range.within(size);
  const auto from = range.offset / kSummedPageBytes * kSummedPageBytes;
  const auto to = (range.offset + range.length + kSummedPageBytes - 1) / kSummedPageBytes * kSummedPageBytes;
  return BlockRange{from, to - from}.within(size);
}

bool PageSums::OfBlock::match(BlockRange pages, ByteView bytes) const {
  if (bytes.size() != pages.length) return false;
  for (std::size_t at = 0; at < bytes.size(); at += kSummedPageBytes) {
    if (sum_of_page(bytes, at) != sums[(pages.offset + at) / kSummedPageBytes]) return false;
  }
  return true;
}

void PageSums::remember(const Digest256& hash, ByteView block) {
  if (block.size() < kLeastSummedBytes) return;
  OfBlock made{static_cast<std::uint32_t>(block.size()), {}};
  for (std::size_t at = 0; at < block.size(); at += kSummedPageBytes) made.sums.push_back(sum_of_page(block, at));
  const std::lock_guard lock(mutex_);
  insert(hash, std::move(made));
}

PageSums::OfBlock PageSums::find(const Digest256& hash) {
  const std::lock_guard lock(mutex_);
  if (const auto it = newer_.find(hash); it != newer_.end()) return it->second;
  const auto old = older_.extract(hash);
  if (!old) return {};
  insert(hash, old.mapped());
  return old.mapped();
}

void PageSums::forget() {
  const std::lock_guard lock(mutex_);
  newer_.clear();
  older_.clear();
}

/// Called with mutex_ held.
void PageSums::insert(const Digest256& hash, OfBlock sums) {
  if (newer_.size() >= kBlocksOfGeneration) older_ = std::exchange(newer_, {});
  newer_.insert_or_assign(hash, std::move(sums));
}

}  // namespace kinfs
