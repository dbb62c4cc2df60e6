#include "storage/model/block_patch.h"

#include <algorithm>

namespace kinfs {
namespace {

constexpr std::size_t kPatchHeadBytes = sizeof(Digest256) + 4;
constexpr std::size_t kEditHeadBytes = 8;
constexpr std::size_t kSmallPatchBytes = 256;  // pays even for a small block: the store has one file less to sync

/// Whether the block has at most `length` bytes from `at` on as the base has them, which goes on with zeros.
bool is_unchanged(ByteView base, ByteView block, std::size_t at, std::size_t length) {
  const auto now = block.substr(at, length);
  const auto before = base.substr(std::min(at, base.size()), now.size());
  return now.starts_with(before) && now.find_first_not_of('\0', before.size()) == ByteView::npos;
}

}  // namespace

SharedBytes make_patch(const Digest256& base_hash, ByteView base, ByteView block) {
  constexpr std::size_t kLongStep = 1024, kShortStep = 16;
  const auto most = std::max(block.size() / 3, kSmallPatchBytes);
  Bytes out(bytes_view(base_hash));
  append_be32(out, static_cast<std::uint32_t>(block.size()));
  for (std::size_t at = 0;;) {
    for (const auto step : {kLongStep, kShortStep, std::size_t{1}}) {
      while (at < block.size() && is_unchanged(base, block, at, step)) at += step;
    }
    if (at >= block.size()) return share(std::move(out));
    const auto from = at;
    while (at < block.size() && at - from <= most && !is_unchanged(base, block, at, kShortStep)) at += kShortStep;
    const auto edit = block.substr(from, at - from);
    if (out.size() + kEditHeadBytes + edit.size() > most) return nullptr;
    append_be32(out, static_cast<std::uint32_t>(from));
    append_be32(out, static_cast<std::uint32_t>(edit.size()));
    out.append(edit);
  }
}

Result<BlockPatch> BlockPatch::parse(ByteView bytes) {
  if (bytes.size() < kPatchHeadBytes) return corrupt("the patch of a block names no base");
  BlockPatch out;
  std::copy_n(bytes.begin(), out.base_.size(), out.base_.begin());
  out.size_ = read_be32(bytes, out.base_.size());
  out.edits_ = bytes.substr(kPatchHeadBytes);
  if (out.size_ > kMaxBlockBytes) return corrupt("a patch describes a block that is over the limit");
  for (auto rest = out.edits_; !rest.empty();) {
    if (rest.size() < kEditHeadBytes) return corrupt("the patch of a block is cut short");
    const std::uint64_t offset = read_be32(rest, 0), length = read_be32(rest, 4);
    if (length > rest.size() - kEditHeadBytes) return corrupt("the patch of a block is cut short");
    if (offset + length > out.size_) return corrupt("a patch writes beyond the end of its block");
    rest.remove_prefix(kEditHeadBytes + length);
  }
  return out;
}

std::vector<BlockRange> BlockPatch::edits() const {
  std::vector<BlockRange> out;
  for (auto rest = edits_; !rest.empty(); rest.remove_prefix(kEditHeadBytes + out.back().length))
    out.push_back({read_be32(rest, 0), read_be32(rest, 4)});
  return out;
}

void BlockPatch::apply(Bytes& bytes, BlockRange range) const {
  range = range.within(size_);
  bytes.resize(range.length);
  for (auto rest = edits_; !rest.empty();) {
    const auto offset = read_be32(rest, 0), length = read_be32(rest, 4);
    const auto from = std::max(offset, range.offset), to = std::min(offset + length, range.offset + range.length);
    if (from < to) rest.copy(bytes.data() + (from - range.offset), to - from, kEditHeadBytes + (from - offset));
    rest.remove_prefix(kEditHeadBytes + length);
  }
}

}  // namespace kinfs
