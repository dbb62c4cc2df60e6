#include "storage/model/block_marks.h"

#include <algorithm>
#include <array>

namespace kinfs {
namespace {

constexpr std::size_t kAnchorBytes = 64;  // that the hash remembers
constexpr std::uint64_t kAnchorsBelow = 1ULL << (64 - 11);
constexpr std::size_t kLeastAnchoredBytes = 16 << 10;  // no node of a tree is that large
constexpr std::size_t kAnchorStepBytes = 2 << 10;
constexpr std::size_t kAnchorReachBytes = 32 << 10;  // from each end
constexpr std::size_t kMostAnchors = 256;

/// A random number for each value of a byte, from SplitMix64.
constexpr auto kGears = [] {
  std::array<std::uint64_t, 256> out{};
  std::uint64_t state = 0;
  for (auto& gear : out) {
    gear = state += 0x9E3779B97F4A7C15;
    gear = (gear ^ gear >> 30) * 0xBF58476D1CE4E5B9;
    gear = (gear ^ gear >> 27) * 0x94D049BB133111EB;
    gear ^= gear >> 31;
  }
  return out;
}();

/// Returns the anchors that begin in the step at `from`.
std::vector<BlockMark> anchors_of_step(ByteView block, std::size_t from) {
  const auto bytes = block.substr(from, kAnchorStepBytes + kAnchorBytes - 1);
  std::vector<BlockMark> out;
  std::uint64_t hash = 0;
  for (std::size_t i = 0; i < bytes.size(); ++i) {
    hash = 2 * hash + kGears[static_cast<unsigned char>(bytes[i])];
    if (hash >= kAnchorsBelow || i + 1 < kAnchorBytes) [[likely]]
      continue;
    if (out.empty() || out.back() != BlockMark{hash}) out.push_back(BlockMark{hash});
  }
  return out;
}

}  // namespace

std::vector<BlockMark> outer_anchors(ByteView block) {
  if (block.size() < kLeastAnchoredBytes) return {};
  const auto reach = std::min(block.size(), kAnchorReachBytes);
  std::vector<BlockMark> first, last, out;
  for (std::size_t far = kAnchorStepBytes; far <= reach; far += kAnchorStepBytes) {
    if (first.empty()) first = anchors_of_step(block, far - kAnchorStepBytes);
    if (last.empty()) last = anchors_of_step(block, block.size() - far);
  }
  if (!first.empty()) out.push_back(first.front());
  if (!last.empty() && (first.empty() || first.front() != last.back())) out.push_back(last.back());
  return out;
}

std::vector<BlockMark> all_anchors(ByteView block) {
  if (block.size() < kLeastAnchoredBytes) return {};
  std::vector<BlockMark> out;
  const auto add = [&out](BlockMark anchor) {
    if (std::ranges::find(out, anchor) == out.end()) out.push_back(anchor);
  };
  for (std::size_t from = 0; from < block.size() && out.size() < kMostAnchors; from += kAnchorStepBytes)
    std::ranges::for_each(anchors_of_step(block, from), add);
  out.resize(std::min(out.size(), kMostAnchors));
  std::ranges::for_each(outer_anchors(block), add);
  return out;
}

}  // namespace kinfs
