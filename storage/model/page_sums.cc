#include "storage/model/page_sums.h"

#include <algorithm>

namespace kinfs {
namespace {

constexpr std::size_t kSumBytes = 4;

std::size_t place_of_sum(std::size_t offset) { return kSumBytes * (1 + offset / PageSums::kPageBytes); }

Bytes sums_of_pages(ByteView pages) {
  Bytes out;
  for (std::size_t at = 0; at < pages.size(); at += PageSums::kPageBytes)
    append_be32(out, static_cast<std::uint32_t>(checksum_of(pages.substr(at, PageSums::kPageBytes))));
  return out;
}

}  // namespace

PageSums::PageSums(std::uint32_t size) : size_(size) {
  append_be32(bytes_, size);
  bytes_.resize(place_of_sum(std::size_t{size} + kPageBytes - 1));
}

void PageSums::set(std::uint32_t offset, ByteView pages) {
  const auto sums = sums_of_pages(pages);
  bytes_.replace(place_of_sum(offset), sums.size(), sums);
}

PageSums PageSums::of(ByteView block) {
  PageSums out(static_cast<std::uint32_t>(block.size()));
  out.set(0, block);
  return out;
}

std::optional<PageSums> PageSums::decode(ByteView bytes) {
  if (bytes.size() < 2 * kSumBytes) return std::nullopt;
  const auto size = read_be64(bytes) >> 32;
  if (size > kMaxBlockBytes) return std::nullopt;
  PageSums out(static_cast<std::uint32_t>(size));
  if (out.bytes_.size() != bytes.size()) return std::nullopt;
  out.bytes_ = bytes;
  return out;
}

BlockRange PageSums::pages_of(BlockRange range) const {
  range = range.within(size_);
  const auto from = range.offset / kPageBytes * kPageBytes;
  const auto to = (range.offset + range.length + kPageBytes - 1) / kPageBytes * kPageBytes;
  return BlockRange{from, to - from}.within(size_);
}

bool PageSums::match(BlockRange pages, ByteView bytes) const {
  return bytes.size() == pages.length &&
         ByteView(bytes_).substr(place_of_sum(pages.offset)).starts_with(sums_of_pages(bytes));
}

Result<PageSums> PageSums::after(const BlockPatch& patch, const ReadRange& read) const {
  constexpr std::size_t kMostReads = 8;  // each may pass all earlier patches of the block
  PageSums out(patch.size());
  bytes_.copy(out.bytes_.data() + kSumBytes, out.bytes_.size() - kSumBytes, kSumBytes);
  const auto edits = patch.edits();
  auto changed = edits;
  if (size_ != out.size_) changed.push_back({std::min(size_, out.size_)});
  std::vector<BlockRange> runs;
  for (const auto range : changed) {
    const auto pages = out.pages_of(range);
    const bool goes_on =
        !runs.empty() && runs.back().offset <= pages.offset && pages.offset <= runs.back().offset + runs.back().length;
    if (!goes_on) runs.push_back(pages);
    runs.back().length = std::max(runs.back().length, pages.offset + pages.length - runs.back().offset);
  }
  if (runs.size() > kMostReads) runs = {{0, out.size_}};
  for (const auto pages : runs) {
    const auto replaces_all = [pages](BlockRange edit) {
      return edit.offset <= pages.offset && edit.offset + edit.length >= pages.offset + pages.length;
    };
    auto bytes = pages.offset >= size_ || std::ranges::any_of(edits, replaces_all) ? Bytes() : read(pages);
    if (!bytes) return pass(std::move(bytes));
    patch.apply(*bytes, pages);
    out.set(pages.offset, *bytes);
  }
  return out;
}

bool has_hash(ByteView block, const Digest256& hash, Checksum checksum) {
  if (checksum == Checksum{}) return sha256(block) == hash;
  return PageSums::of(block).checksum(hash) == checksum;
}

}  // namespace kinfs
