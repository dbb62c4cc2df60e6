// Reads and changes a FileContent.
#include "fs/content/file_content.h"

#include <algorithm>

#include "fs/content/content_tree.h"

namespace kinfs::fs {
namespace {

/// Copies the bytes of a block from `from` on. Beyond the end of the block, `out` stays as it is.
Unit copy_piece(const Bytes& block, std::size_t from, std::span<char> out) {
  if (from < block.size()) block.copy(out.data(), out.size(), from);
  return {};
}

}  // namespace

Result<FileContent::Impl::Node> FileContent::Impl::decode_node(const Bytes& bytes) {
  if (bytes.empty() || bytes.size() % kHashBytes != 0 || bytes.size() > kFanOut * kHashBytes) {
    return fail(Errc::kCorrupt, "a node of a file's tree has " + std::to_string(bytes.size()) + " bytes");
  }
  Node node;
  for (std::size_t i = 0; i * kHashBytes < bytes.size(); ++i) {
    std::copy_n(bytes.begin() + static_cast<std::ptrdiff_t>(i * kHashBytes), kHashBytes, node.children[i].begin());
  }
  return node;
}

// --- reading ---

SharedBytes FileContent::Impl::in_memory(const BlockName& name) {
  const auto sent = sending.find(name);
  return sent != sending.end() ? sent->second.bytes : cache.find(name.second);
}

Task<Result<SharedBytes>> FileContent::Impl::fetch(Self self, BlockName name, BlockUse use) {
  auto cached = self->in_memory(name);
  if (cached != nullptr) co_return cached;
  const auto under_way = self->fetching.find(name);
  if (under_way != self->fetching.end()) {
    Promise<Result<SharedBytes>> mine;
    under_way->second.push_back(mine);
    auto shared = co_await mine;
    co_return shared;
  }
  self->fetching.emplace(name, FetchWaiters{});
  auto got = co_await self->cache.get_block(self->client, self->key_of(name));
  if (got && (*got == nullptr || (*got)->size() > kBlockBytes)) {
    got = fail(Errc::kCorrupt, "block " + to_hex(bytes_view(name.second)) + " is larger than blocks are");
  }
  if (got) self->cache.insert(name.second, *got, use);
  const auto at = self->fetching.find(name);
  const FetchWaiters waiters = std::move(at->second);
  self->fetching.erase(at);
  for (const auto& waiter : waiters) waiter.set(got);
  co_return got;
}

/// Loads a node. nodes[name] exists afterwards, until the caller awaits something.
Task<Result<Unit>> FileContent::Impl::ensure_node(Self self, NodeName name) {
  for (;;) {
    const auto at = self->nodes.find(name);
    if (at != self->nodes.end()) {
      at->second.used = ++self->clock;
      co_return Unit{};
    }
    auto hash = co_await hash_of(self, name);
    if (!hash) co_return pass(std::move(hash));
    Node node;
    if (*hash != kHole) {
      auto bytes = co_await fetch(self, BlockName{span_of(name.first, name.second), *hash});
      if (!bytes) co_return pass(std::move(bytes));
      auto decoded = decode_node(**bytes);
      if (!decoded) co_return pass(std::move(decoded));
      node = std::move(*decoded);
      node.stored = *bytes;
      // A write or truncate may have changed the tree meanwhile.
      auto now = co_await hash_of(self, name);
      if (!now) co_return pass(std::move(now));
      if (*now != *hash) continue;
    }
    self->nodes.try_emplace(name, std::move(node));
    self->drop_clean_nodes(name);
  }
}

/// Returns the hash that the parent has for `name`; a hole outside of the tree.
Task<Result<Digest256>> FileContent::Impl::hash_of(Self self, NodeName name) {
  if (name.first > self->height) co_return kHole;
  if (name.first == self->height) co_return name.second == 0 ? self->root : kHole;
  const NodeName parent{static_cast<std::uint8_t>(name.first + 1), name.second / kFanOut};
  auto ok = co_await ensure_node(self, parent);
  if (!ok) co_return pass(std::move(ok));
  co_return self->nodes.at(parent).children[name.second % kFanOut];
}

void FileContent::Impl::drop_clean_nodes(const NodeName& keep) {
  while (nodes.size() > kMaxNodes) {
    auto oldest = nodes.end();
    for (auto it = nodes.begin(); it != nodes.end(); ++it) {
      if (it->second.dirty || it->first == keep) continue;
      if (oldest == nodes.end() || it->second.used < oldest->second.used) oldest = it;
    }
    if (oldest == nodes.end()) return;
    nodes.erase(oldest);
  }
}

/// Fills `out`, which has zeros and lies within one block. `as_range`: the rest of the block is hardly needed.
Task<Result<Unit>> FileContent::Impl::read_piece(Self self, std::uint64_t offset, std::span<char> out, bool as_range) {
  const auto block = offset / kBlockBytes;
  const std::size_t from = offset % kBlockBytes;
  // While the stored bytes are awaited, the edits may go into a buffer, or on into a new block.
  for (auto hash = kHole;;) {
    if (const auto buffer = self->buffers.find(block); buffer != self->buffers.end()) {
      if (hash != kHole) std::ranges::fill(out, '\0');
      co_return copy_piece(buffer->second.bytes, from, out);
    }
    auto now = co_await hash_of(self, NodeName{0, block});
    if (!now) co_return pass(std::move(now));
    if (self->buffers.contains(block)) continue;
    if (*now == hash) break;
    if (std::exchange(hash, *now) != kHole) std::ranges::fill(out, '\0');
    if (hash == kHole) continue;
    auto got = co_await read_stored(self, BlockName{span_of(0, block), hash}, from, out, as_range);
    if (!got) co_return got;
  }
  self->edits.overlay(block, from, out);
  co_return Unit{};
}

Task<Result<Unit>> FileContent::Impl::read_stored(Self self, BlockName name, std::size_t from, std::span<char> out,
                                                  bool as_range) {
  if (as_range && !self->in_memory(name) && !self->fetching.contains(name) && self->ranged.insert(name).second) {
    const BlockRange range{static_cast<std::uint32_t>(from), static_cast<std::uint32_t>(out.size())};
    auto part = co_await self->client.get_range(self->key_of(name), range);
    self->ranged.erase(name);
    // After a timeout, fetch() knows how long to wait on a thin line.
    if (!part && part.error().code != Errc::kTimeout) co_return pass(std::move(part));
    if (part && part->is_range) co_return copy_piece(*part->bytes, 0, out);
    if (part && part->bytes && part->bytes->size() <= kBlockBytes) {
      self->cache.insert(name.second, part->bytes, BlockUse::kKept);
      co_return copy_piece(*part->bytes, from, out);
    }
  }
  auto bytes = co_await fetch(self, name);
  if (!bytes) co_return pass(std::move(bytes));
  co_return copy_piece(**bytes, from, out);
}

Task<Result<Bytes>> FileContent::Impl::read(Self self, std::uint64_t offset, std::size_t length) {
  if (offset >= self->size) co_return Bytes{};
  const std::uint64_t end = offset + std::min<std::uint64_t>(length, self->size - offset);
  const bool is_sequential = self->start_read_ahead(self, offset, end);
  const bool as_range = !is_sequential && offset > 0 && end - offset <= kMaxRangeBytes;
  Bytes out(end - offset, '\0');
  while (offset < end) {
    std::vector<Task<Result<Unit>>> pieces;
    while (offset < end && pieces.size() < kBlocksInFlight) {
      const std::size_t from = offset % kBlockBytes;
      const auto take = std::min<std::uint64_t>(kBlockBytes - from, end - offset);
      pieces.push_back(read_piece(self, offset, std::span(out).last(end - offset).first(take), as_range));
      offset += take;
    }
    auto got = co_await when_all(std::move(pieces));
    for (auto& piece : got) {
      if (!piece) co_return pass(std::move(piece));
    }
  }
  co_return out;
}

/// Returns whether the read continues earlier ones.
bool FileContent::Impl::start_read_ahead(const Self& self, std::uint64_t offset, std::uint64_t end) {
  // When the kernel reads ahead itself, it sends several requests at once, and they come in any order.
  const auto near = kReadersAtOnce * (end - offset);
  const bool sequential = offset > 0 && next_read > 0 && offset <= next_read + near && next_read <= end + near;
  next_read = sequential ? std::max(next_read, end) : end;
  if (!sequential) {
    fetched_ahead = 0;
    return false;
  }
  const auto after = blocks_in(next_read);
  const auto from = std::max(after, fetched_ahead);
  const auto to = std::min(after + kReadAheadBlocks, blocks_in(size));
  // Waits until half of the read-ahead is used up, so that a reader of small pieces does not start one block at a
  // time.
  if (from >= to || (from > after && to - from < kReadAheadBlocks / 2 && to != blocks_in(size))) return true;
  fetched_ahead = to;
  spawn(read_ahead(self, from, to));
  return true;
}

Task<Unit> FileContent::Impl::read_ahead(Self self, std::uint64_t from, std::uint64_t to) {
  for (auto block = from; block < to; ++block) {
    if (self->buffers.contains(block)) continue;
    const auto hash = co_await hash_of(self, NodeName{0, block});
    if (!hash) break;  // the read of this block returns the error
    if (*hash != kHole) spawn(fetch(self, BlockName{span_of(0, block), *hash}, BlockUse::kStreamed));
  }
  co_return Unit{};
}

// --- writing ---

void FileContent::Impl::grow_tree(std::uint64_t to) {
  const auto level = tree_level(to);
  while (height < level) {
    ++height;
    if (root == kHole) continue;
    Node& top = nodes[NodeName{height, 0}];
    top.children[0] = root;
    top.dirty = true;
    top.used = ++clock;
    root = kHole;
  }
}

Task<Result<Unit>> FileContent::Impl::load_buffer(Self self, std::uint64_t block) {
  Bytes bytes;
  auto hash = co_await hash_of(self, NodeName{0, block});
  if (!hash) co_return pass(std::move(hash));
  if (*hash != kHole) {
    auto stored = co_await fetch(self, BlockName{span_of(0, block), *hash});
    if (!stored) co_return pass(std::move(stored));
    bytes = **stored;
  }
  auto& buffer = self->buffers[block] = Buffer{std::move(bytes), ++self->clock, true};
  if (*hash != kHole) buffer.changed.emplace();
  for (const auto& edit : self->edits.take(block)) buffer.write(edit.offset, edit.bytes);
  co_return Unit{};
}

void FileContent::Impl::Buffer::write(std::size_t offset, ByteView data) {
  if (bytes.size() < offset) bytes.resize(offset);
  bytes.replace(offset, data.size(), data);
  if (changed) changed->add({.after = offset, .last = offset + data.size()});
}

/// Keeps only the written bytes of a buffer, if these are few. Returns whether the buffer has gone.
bool FileContent::Impl::shrink_to_edits(std::uint64_t block) {
  const auto& buffer = buffers.at(block);
  if (!buffer.changed) return false;
  std::size_t bytes = 0;
  for (const auto& range : buffer.changed->entries()) bytes += range.last - range.after + BlockEdits::kOverheadBytes;
  if (bytes > kMaxEditsOfBlock / 2) return false;
  for (const auto& range : buffer.changed->entries())
    edits.add(block, range.after, ByteView(buffer.bytes).substr(range.after, range.last - range.after));
  buffers.erase(block);
  return true;
}

/// Fetches what a write from `offset` up to `end` needs. Changes no byte.
Task<Result<Unit>> FileContent::Impl::prepare_write(Self self, std::uint64_t offset, std::uint64_t end) {
  for (auto block = offset / kBlockBytes; offset < end && block < blocks_in(end); ++block) {
    if (self->buffers.contains(block)) continue;
    const auto start = block * kBlockBytes;
    const bool replaces_all = offset <= start && end >= std::min(start + kBlockBytes, self->size);
    const auto edited = self->edits.bytes_of(block);
    if (edited != 0 && edited + (end - offset) <= kMaxEditsOfBlock) continue;
    if (start < self->size && !replaces_all) {
      auto loaded = co_await load_buffer(self, block);
      if (!loaded) co_return loaded;
    } else if (self->height > 0) {
      // The block cannot be published without its parent. Many programs would not look at an error of close(2).
      auto parent = co_await ensure_node(self, NodeName{1, block / kFanOut});
      if (!parent) co_return parent;
    }
  }
  co_return Unit{};
}

Task<Unit> FileContent::Impl::write_piece(Self self, std::uint64_t offset, ByteView data) {
  const auto block = offset / kBlockBytes;
  const std::size_t from = offset % kBlockBytes;
  const auto end = offset + data.size();
  const bool replaces_all = from == 0 && end >= std::min(offset + kBlockBytes, self->size);
  if (replaces_all) self->edits.take(block);
  self->dirty = true;
  if (end > self->size) {
    self->grow_tree(end);
    self->size = end;
  }
  if (self->edits.bytes_of(block) != 0) {
    self->edits.add(block, from, data);
    co_return Unit{};
  }
  auto& buffer = self->buffers[block];
  buffer.write(from, data);
  buffer.used = ++self->clock;
  // A sequential writer has left this block; a single write may end there by chance. After an error it stays a buffer.
  const bool is_single = ++buffer.writes == 1 && buffer.loaded;
  if (from + data.size() == kBlockBytes && !is_single) (void)co_await send_buffer(self, block);
  co_return Unit{};
}

Task<Result<Unit>> FileContent::Impl::write(Self self, std::uint64_t offset, Bytes data) {
  if (offset > kMaxFileBytes || data.size() > kMaxFileBytes - offset) {
    co_return fail(Errc::kTooLarge, "a file has at most " + std::to_string(kMaxFileBytes) + " bytes");
  }
  if (self->failed() >= kBlocksInFlight) {
    co_await send_waiting(self);
    if (self->failed() >= kBlocksInFlight) co_return tl::unexpected<Error>(*self->send_error);
  }
  auto ready = co_await relieve(self);
  if (ready) ready = co_await prepare_write(self, offset, offset + data.size());
  if (!ready) co_return ready;
  for (std::size_t at = 0; at < data.size();) {
    const auto take = std::min<std::size_t>(kBlockBytes - (offset + at) % kBlockBytes, data.size() - at);
    co_await write_piece(self, offset + at, ByteView(data).substr(at, take));
    at += take;
  }
  co_return Unit{};
}

/// Sends buffers and nodes until the bounds on them hold.
Task<Result<Unit>> FileContent::Impl::relieve(Self self) {
  while (self->buffers.size() > kMaxBuffers) {
    const auto oldest = std::min_element(self->buffers.begin(), self->buffers.end(),
                                         [](const auto& a, const auto& b) { return a.second.used < b.second.used; });
    if (self->shrink_to_edits(oldest->first)) continue;
    auto sent = co_await send_buffer(self, oldest->first);
    if (sent) continue;
    if (self->buffers.size() > 2 * kMaxBuffers) co_return sent;
    break;  // the block's parent cannot be read now: seal() tries again
  }
  while (self->edits.bytes() > kMaxEditBytes) {
    const auto size_of = [](const auto& entry) { return entry.second.bytes; };
    auto sent = co_await send_buffer(self, std::ranges::max_element(self->edits.blocks(), {}, size_of)->first);
    if (!sent) co_return sent;
  }
  if (self->has_many_dirty_nodes()) {
    auto sent = co_await send_nodes(self);
    if (!sent) co_return sent;
  }
  co_return Unit{};
}

/// Loads all nodes above `last_block`. They stay in memory until the caller awaits something.
Task<Result<Unit>> FileContent::Impl::ensure_path(Self self, std::uint64_t last_block) {
  for (bool all_there = false; !all_there;) {
    all_there = true;
    std::uint64_t index = last_block;
    for (std::uint8_t level = 1; level <= self->height; ++level) {
      index /= kFanOut;
      all_there = all_there && self->nodes.contains(NodeName{level, index});
      auto ok = co_await ensure_node(self, NodeName{level, index});
      if (!ok) co_return ok;
    }
  }
  co_return Unit{};
}

Task<Result<Unit>> FileContent::Impl::truncate(Self self, std::uint64_t to) {
  if (to > kMaxFileBytes) {
    co_return fail(Errc::kTooLarge, "a file has at most " + std::to_string(kMaxFileBytes) + " bytes");
  }
  if (to == self->size) co_return Unit{};
  if (to > self->size) {
    self->grow_tree(to);
  } else if (to == 0) {
    self->nodes.clear();
    self->buffers.clear();
    self->edits = {};
    self->unsynced.clear();  // no tree names these blocks any more
    std::erase_if(self->sending, [](const auto& s) { return s.second.state != Sending::kUnderWay; });
    self->root = kHole;
    self->height = 0;
    self->stored = 0;
  } else {
    const auto last = (to - 1) / kBlockBytes;
    const std::size_t rest = to % kBlockBytes;
    if (rest != 0 && !self->buffers.contains(last)) {
      auto loaded = co_await load_buffer(self, last);
      if (!loaded) co_return loaded;
    }
    const auto stored = co_await stored_before(self, last + 1);
    auto path = co_await ensure_path(self, last);
    if (!path) co_return path;
    const auto buffer = self->buffers.find(last);
    if (rest != 0 && buffer->second.bytes.size() > rest) {
      buffer->second.bytes.resize(rest);
      buffer->second.changed.reset();
    }
    self->cut_tree(to);
    self->stored = stored;
  }
  self->size = to;
  self->dirty = true;
  co_return Unit{};
}

/// Makes holes of all blocks from `to` on. The path to the last remaining block must be in memory.
void FileContent::Impl::cut_tree(std::uint64_t to) {
  std::uint64_t index = (to - 1) / kBlockBytes;
  buffers.erase(buffers.upper_bound(index), buffers.end());
  edits.erase_from(index + 1);
  for (std::uint8_t level = 1; level <= height; ++level) {
    const auto last_child = index % kFanOut;
    index /= kFanOut;
    Node& node = nodes.at(NodeName{level, index});
    for (auto child = last_child + 1; child < kFanOut; ++child) {
      if (node.children[child] == kHole) continue;
      node.children[child] = kHole;
      node.dirty = true;
    }
    nodes.erase(nodes.upper_bound(NodeName{level, index}), nodes.lower_bound(NodeName{level + 1, 0}));
  }
  for (const auto level = tree_level(to); height > level; --height) {
    const auto top = nodes.find(NodeName{height, 0});
    root = top->second.children[0];
    nodes.erase(top);
  }
}

// --- the handle ---

FileContent::FileContent(Client& client, BlockCache& cache, VolumeId volume, const Entry& entry)
    : impl_(std::make_shared<Impl>(client, cache, volume)) {
  impl_->file_id = Bytes(bytes_view(entry.file_id));
  impl_->size = entry.size;
  impl_->sealed_root = impl_->stored_root = entry.root;
  if (entry.root) {
    impl_->height = entry.root->level;
    impl_->root = entry.root->hash;
    impl_->stored = Impl::blocks_in(used_bytes(entry.size, entry.holes));
    impl_->unsynced_below = !entry.blocks_synced;
  } else if (!entry.content.empty()) {
    impl_->buffers[0] = Impl::Buffer{entry.content, 0};
  }
}

FileContent::~FileContent() = default;

std::uint64_t FileContent::size() const { return impl_->size; }
bool FileContent::dirty() const { return impl_->dirty; }

Task<Result<Bytes>> FileContent::read(std::uint64_t offset, std::size_t length) {
  return Impl::read(impl_, offset, length);
}
Task<Result<Unit>> FileContent::write(std::uint64_t offset, Bytes data) {
  return Impl::write(impl_, offset, std::move(data));
}
Task<Result<Unit>> FileContent::truncate(std::uint64_t size) { return Impl::truncate(impl_, size); }
Task<Result<Unit>> FileContent::seal(Entry& entry, SyncedBlocks synced) { return Impl::seal(impl_, &entry, synced); }

Task<Result<Unit>> FileContent::put_again(const Entry* live) {
  impl_->puts_again = true;
  return put_missing(live);
}

Task<Result<Unit>> FileContent::put_missing(const Entry* live) {
  if (live != nullptr) impl_->live = FileContent(impl_->client, impl_->cache, impl_->volume, *live).impl_;
  return Impl::put_again(impl_);
}

Task<Result<Unit>> FileContent::send_written() {
  if (impl_->size <= kInlineBytes) co_return Unit{};
  co_return co_await Impl::send_buffers(impl_);
}

std::size_t FileContent::written_bytes() const {
  std::size_t written = impl_->edits.bytes();
  for (const auto& buffer : impl_->buffers) written += buffer.second.bytes.capacity();
  return written;
}

std::size_t FileContent::held_bytes() const {
  std::size_t held = written_bytes() + impl_->nodes.size() * 2 * kFanOut * Impl::kHashBytes;
  for (const auto& block : impl_->sending) held += block.second.bytes->size();
  return held;
}

std::vector<Digest256> FileContent::unsynced_blocks() const {
  std::vector<Digest256> out;
  out.reserve(impl_->unsynced.size());
  for (const auto& [span, hash] : impl_->unsynced) out.push_back(hash);
  return out;
}

}  // namespace kinfs::fs
