// Makes, finds and counts the holes of a FileContent. The work grows with the data, and not with the size of a hole.
#include <algorithm>

#include "fs/content/content_tree.h"

namespace kinfs::fs {
namespace {

std::uint64_t leaves_below(int level) {
  std::uint64_t out = 1;
  for (; level > 0; --level) out *= kFanOut;
  return out;
}

}  // namespace

/// The hash of `top` is out of date then.
bool FileContent::Impl::has_dirty_node_below(const NodeName& top) const {
  return std::any_of(nodes.begin(), nodes.lower_bound({top.first + 1, 0}), [&](const auto& node) {
    return node.second.dirty && node.first.second / leaves_below(top.first - node.first.first) == top.second;
  });
}

/// Returns the first leaf from `from` on that is data, or else a hole; `to` at most. Buffers are not looked at.
Task<Result<std::uint64_t>> FileContent::Impl::next_leaf(Self self, std::uint64_t from, std::uint64_t to, bool data) {
  for (int level = self->height; from < to;) {
    const NodeName at{level, from / leaves_below(level)};
    auto hash = co_await hash_of(self, at);
    if (!hash) co_return pass(std::move(hash));
    const bool has_data = *hash != kHole || self->has_dirty_node_below(at);
    if (has_data && level > 0) {
      --level;
      continue;
    }
    if (has_data == data) co_return from;
    from = (at.second + 1) * leaves_below(level);
    if ((at.second + 1) % kFanOut == 0) level = self->height;
  }
  co_return to;
}

/// Returns `stored` without the leaves from `block` on. Nodes that are out of reach must not prevent a truncation.
Task<std::uint64_t> FileContent::Impl::stored_before(Self self, std::uint64_t block) {
  const auto end = blocks_in(self->size);
  auto out = self->stored;
  for (auto at = block; self->stored < end && out > 0; --out) {
    const auto next = co_await next_leaf(self, at, end, true);
    if (!next || *next == end) break;
    at = *next + 1;
  }
  co_return std::min(out, block);
}

std::uint64_t FileContent::holes() const {
  const auto blocks = Impl::blocks_in(size());
  return size() <= kInlineBytes ? 0 : blocks - std::min<std::uint64_t>(blocks, impl_->stored + impl_->buffers.size());
}

Task<Result<std::uint64_t>> FileContent::seek(std::uint64_t from, bool data) {
  const auto self = impl_;
  if (self->size <= kInlineBytes) co_return data ? std::min(from, self->size) : self->size;
  for (auto block = from / kBlockBytes;;) {
    const auto buffer = self->buffers.lower_bound(block);
    const auto end = data && buffer != self->buffers.end() ? buffer->first : Impl::blocks_in(self->size);
    auto next = co_await Impl::next_leaf(self, block, end, data);
    if (!next) co_return next;
    if (data || !self->buffers.contains(*next)) co_return std::min(std::max(from, *next * kBlockBytes), self->size);
    block = *next + 1;
  }
}

Task<Result<Unit>> FileContent::punch(std::uint64_t from, std::uint64_t to) {
  const auto self = impl_;
  to = std::min(to, self->size);
  if (from >= to) co_return Unit{};
  // Only the first and the last block are read. Neither must fail once a byte has changed.
  auto ready = co_await Impl::prepare_write(self, std::max(from, to - to % kBlockBytes), to);
  if (!ready) co_return ready;
  while (from < to) {
    const auto block = from / kBlockBytes;
    if (!self->buffers.contains(block)) {
      const auto buffer = self->buffers.lower_bound(block);
      const auto end = std::min(Impl::blocks_in(to), buffer == self->buffers.end() ? to : buffer->first);
      auto next = co_await Impl::next_leaf(self, block, end, true);
      if (!next) co_return pass(std::move(next));
      from = std::max(from, *next * kBlockBytes);
      if (from >= to) break;
    }
    const auto length = std::min(to - from, kBlockBytes - from % kBlockBytes);
    Bytes zeros(length, '\0');
    auto written = co_await Impl::write(self, from, std::move(zeros));
    if (!written) co_return written;
    from += length;
  }
  co_return Unit{};
}

}  // namespace kinfs::fs
