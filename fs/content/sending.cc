// Sends and syncs the blocks of a FileContent.
#include <algorithm>
#include <iterator>

#include "fs/content/content_tree.h"
#include "storage/model/page_sums.h"

namespace kinfs::fs {
namespace {

void trim_zeros(Bytes& bytes) { bytes.resize(bytes.find_last_not_of('\0') + 1); }  // npos + 1 is 0

}  // namespace

Bytes FileContent::Impl::encode_node(const Node& node) {
  std::size_t count = kFanOut;
  while (count > 0 && node.children[count - 1] == kHole) --count;
  Bytes out;
  out.reserve(count * kHashBytes);
  for (std::size_t i = 0; i < count; ++i) out.append(bytes_view(node.children[i]));
  return out;
}

std::size_t FileContent::Impl::count(Sending::State state) const {
  return static_cast<std::size_t>(
      std::ranges::count_if(sending, [state](const auto& s) { return s.second.state == state; }));
}

void FileContent::Impl::note_unsynced(const BlockName& name) {
  unsynced.insert(name);
  if (unsynced.size() <= kMaxUnsynced) return;
  unsynced.clear();
  unsynced_below = true;
}

void FileContent::Impl::confirm(const NewBlock& block, bool is_synced) {
  const BlockName name{block.key.span, block.key.hash};
  const auto sent = sending.extract(name);
  cache.insert(name.second, block.bytes, sent ? sent.mapped().use : BlockUse::kKept);
  if (!is_synced) return note_unsynced(name);
  unsynced.erase(name);
}

Task<Unit> FileContent::Impl::put_one(Self self, NewBlock block, bool sync) {
  auto done = co_await self->client.put_new_block(block, PutOptions{sync});
  // A host that makes room may keep the block waiting for longer than one call lasts.
  constexpr int kMostTries = 6;
  for (int tries = 1; !done && done.error().code == Errc::kBusy && tries < kMostTries; ++tries)
    done = co_await self->client.put_new_block(block, PutOptions{sync});
  if (done) {
    self->confirm(block, sync);
  } else {
    self->send_error = done.error();
    const auto at = self->sending.find({block.key.span, block.key.hash});
    if (at != self->sending.end()) at->second.state = Sending::kFailed;
  }
  self->cache.slots.release();
  self->slots.release();
  co_return Unit{};
}

/// Starts sending a block, and returns once a slot was free. The caller has put the hash into the tree.
Task<Unit> FileContent::Impl::send(Self self, BlockName name, Sending block) {
  const auto at = self->sending.find(name);
  if (at != self->sending.end() && at->second.state == Sending::kUnderWay) co_return Unit{};
  block.state = self->keeps_for_row ? Sending::kForRow : Sending::kUnderWay;
  self->sending[name] = block;
  if (self->keeps_for_row) co_return Unit{};
  co_await self->slots.acquire();
  co_await self->cache.slots.acquire();
  spawn(put_one(self, {self->key_of(name), block.bytes, block.patch, block.checksum}, self->send_synced));
  co_return Unit{};
}

Task<Result<Unit>> FileContent::Impl::send_buffer(Self self, std::uint64_t block) {
  const NodeName parent{1, block / kFanOut};
  if (self->edits.bytes_of(block) != 0) {
    // Failed blocks stay in memory, and take far more of it than their edits.
    if (self->failed() >= kBlocksInFlight && self->send_error) co_return tl::unexpected<Error>(*self->send_error);
    auto loaded = co_await load_buffer(self, block);
    if (!loaded) co_return loaded;
  }
  if (self->height > 0) {
    auto ok = co_await ensure_node(self, parent);
    if (!ok) co_return ok;
  }
  const auto at = self->buffers.find(block);
  if (at == self->buffers.end()) co_return Unit{};
  Bytes bytes = std::move(at->second.bytes);
  const bool whole = !at->second.loaded && bytes.size() == kBlockBytes;
  const auto use = whole ? BlockUse::kStreamed : BlockUse::kKept;
  self->buffers.erase(at);
  trim_zeros(bytes);
  if (bytes.size() < bytes.capacity() / 2) bytes.shrink_to_fit();  // the cache counts the size, not the capacity
  const Digest256 hash = bytes.empty() ? kHole : sha256(bytes);
  const auto checksum = PageSums::of(bytes).checksum(hash);
  const auto& old = self->height == 0 ? self->root : self->nodes.at(parent).children[block % kFanOut];
  const BlockName replaced{span_of(0, block), old};
  const auto base = self->in_memory(replaced);
  const auto patch = base ? make_patch(old, *base, bytes) : nullptr;
  if (!self->unsynced.contains(replaced)) self->cache.forget(old);
  if (hash != kHole) ++self->stored;
  if (old != kHole) --self->stored;
  if (self->height == 0) {
    self->root = hash;
  } else {
    Node& node = self->nodes.at(parent);
    node.dirty = node.dirty || node.children[block % kFanOut] != hash;
    node.children[block % kFanOut] = hash;
  }
  const Sending made{share(std::move(bytes)), use, patch, checksum};
  if (hash != kHole) co_await send(self, BlockName{span_of(0, block), hash}, made);
  co_return Unit{};
}

Task<Result<Unit>> FileContent::Impl::send_buffers(Self self) {
  std::vector<std::uint64_t> blocks;
  for (const auto& buffer : self->buffers) blocks.push_back(buffer.first);
  for (const auto& edited : self->edits.blocks()) blocks.push_back(edited.first);
  for (const auto block : blocks) {
    auto sent = co_await send_buffer(self, block);
    if (sent && self->has_many_dirty_nodes()) sent = co_await send_nodes(self);
    if (!sent) co_return sent;
  }
  co_return Unit{};
}

/// Dirty nodes are never dropped, so they must leave room for the path to any block.
bool FileContent::Impl::has_many_dirty_nodes() const {
  const auto count = std::ranges::count_if(nodes, [](const auto& node) { return node.second.dirty; });
  return static_cast<std::size_t>(count) > kMaxDirtyNodes;
}

/// Sends dirty nodes from the bottom up: each node's hash goes into its parent, the top's into `root`.
Task<Result<Unit>> FileContent::Impl::send_nodes(Self self) {
  for (std::uint8_t level = 1; level <= self->height; ++level) {
    std::vector<std::uint64_t> indexes;
    for (auto it = self->nodes.lower_bound(NodeName{level, 0}); it != self->nodes.end() && it->first.first == level;
         ++it) {
      if (it->second.dirty) indexes.push_back(it->first.second);
    }
    for (const auto index : indexes) {
      const NodeName name{level, index};
      const NodeName parent{static_cast<std::uint8_t>(level + 1), index / kFanOut};
      if (level < self->height) {
        auto ok = co_await ensure_node(self, parent);
        if (!ok) co_return ok;
      }
      Node& node = self->nodes.at(name);  // dirty nodes are never dropped
      const auto bytes = share(encode_node(node));
      const Digest256 hash = bytes->empty() ? kHole : sha256(*bytes);
      const auto& old = level == self->height ? self->root : self->nodes.at(parent).children[index % kFanOut];
      const auto base = std::exchange(node.stored, bytes);
      const auto patch = base && old != kHole ? make_patch(old, *base, *bytes) : nullptr;
      node.dirty = false;
      if (level == self->height) {
        self->root = hash;
      } else {
        Node& above = self->nodes.at(parent);
        above.dirty = above.dirty || above.children[index % kFanOut] != hash;
        above.children[index % kFanOut] = hash;
      }
      const Sending made{bytes, BlockUse::kKept, patch, PageSums::of(*bytes).checksum(hash)};
      if (hash != kHole) co_await send(self, BlockName{span_of(level, index), hash}, made);
    }
  }
  co_return Unit{};
}

/// Sends the blocks that have failed or were kept for a row, and waits for all blocks on their way.
Task<Unit> FileContent::Impl::send_waiting(Self self) {
  self->send_error.reset();
  auto waiting = self->sending;
  std::erase_if(waiting, [](const auto& s) { return s.second.state == Sending::kUnderWay; });
  for (const auto& [name, block] : waiting) co_await send(self, name, block);
  co_await self->slots.drained();
  co_return Unit{};
}

/// Sends all buffers and dirty nodes, or keeps all of them for the row if they are small.
Task<Result<Unit>> FileContent::Impl::send_changes(Self self, bool may_keep_for_row) {
  self->keeps_for_row = may_keep_for_row && self->buffers.size() + self->edits.blocks().size() < kMaxBlocksOfCommit;
  auto sent = co_await send_buffers(self);
  if (sent) sent = co_await send_nodes(self);
  if (!std::exchange(self->keeps_for_row, false) || !sent) co_return sent;
  std::size_t bytes = 0;
  for (const auto& [name, block] : self->sending) bytes += (block.patch ? block.patch : block.bytes)->size();
  const bool has_root = self->sending.contains({0, self->root});
  if (!has_root || self->sending.size() > kMaxBlocksOfCommit || bytes > kMaxCommitBytes) co_await send_waiting(self);
  co_return Unit{};
}

/// Syncs blocks on the hosts that have them. If it is not certain that these have them all, sends the blocks again.
Task<Result<Unit>> FileContent::Impl::sync_set(Self self, BlockSet blocks) {
  Result<bool> synced = false;
  if (!self->puts_again) synced = co_await self->client.sync_blocks(blocks);
  if (!synced) co_return tl::unexpected<Error>(synced.error());
  for (const auto& hash : blocks.hashes) {
    const BlockName name{blocks.span, hash};
    if (*synced) {
      self->unsynced.erase(name);
      continue;
    }
    auto bytes = co_await fetch(self, name);
    if (!bytes) co_return pass(std::move(bytes));
    const Sending block{*bytes};
    co_await send(self, name, block);
    // Failed blocks stay in memory. Stop here, or they might become the whole file.
    if (self->failed() > 0) co_return tl::unexpected<Error>(*self->send_error);
  }
  co_return Unit{};
}

Task<Result<Unit>> FileContent::Impl::sync_blocks(Self self) {
  std::vector<Task<Result<Unit>>> tasks;
  BlockSet set{self->volume, self->file_id, 0, {}};
  for (auto it = self->unsynced.begin(); it != self->unsynced.end();) {
    set.span = it->first;
    set.hashes.push_back(it->second);
    ++it;
    const bool last = it == self->unsynced.end() || it->first != set.span || set.hashes.size() == kMaxBlocksOfSet;
    if (!last) continue;
    tasks.push_back(sync_set(self, set));
    set.hashes.clear();
  }
  auto results = co_await when_all(std::move(tasks));
  co_await self->slots.drained();
  for (auto& result : results) {
    if (!result) co_return pass(std::move(result));
  }
  co_return Unit{};
}

/// Syncs the whole tree below `at`. Needed when another host wrote it without fsync: nobody knows which replicas
/// have it.
Task<Result<Unit>> FileContent::Impl::sync_tree(Self self, NodeName at, Digest256 hash) {
  if (hash == kHole) co_return Unit{};
  if (self->live) {
    const auto theirs = co_await hash_of(self->live, at);
    if (theirs && *theirs == hash) co_return Unit{};
  }
  const BlockName name{span_of(at.first, at.second), hash};
  BlockSet set{self->volume, self->file_id, name.first, {hash}};
  std::vector<Digest256> children;
  if (at.first > 0) {
    auto bytes = co_await fetch(self, name);
    if (!bytes) co_return pass(std::move(bytes));
    auto node = decode_node(**bytes);
    if (!node) co_return pass(std::move(node));
    children = std::move(node->children);
  }
  if (at.first == 1) {  // leaves have the span of their node
    for (std::size_t i = 0; self->live && i < children.size(); ++i) {
      const NodeName leaf{0, at.second * kFanOut + i};
      const auto theirs = co_await hash_of(self->live, leaf);
      if (!theirs) break;
      if (*theirs == children[i]) children[i] = kHole;
    }
    std::copy_if(children.begin(), children.end(), std::back_inserter(set.hashes),
                 [](const Digest256& h) { return h != kHole; });
    children.clear();
  }
  auto synced = co_await sync_set(self, std::move(set));
  if (!synced) co_return synced;
  for (std::size_t i = 0; i < children.size(); ++i) {
    const NodeName child{static_cast<std::uint8_t>(at.first - 1), at.second * kFanOut + i};
    auto below = co_await sync_tree(self, child, children[i]);
    if (!below) co_return below;
  }
  co_return Unit{};
}

Task<Result<Unit>> FileContent::Impl::seal_tree(Self self, Entry* entry, SyncedBlocks wanted) {
  bool syncs_below = wanted >= SyncedBlocks::kAll;
  co_await send_waiting(self);
  const bool is_rest_synced = self->sending.empty() && self->unsynced.empty() && !self->unsynced_below;
  const bool has_commits = wanted == SyncedBlocks::kWithRow;
  auto sent = co_await send_changes(self, has_commits && is_rest_synced);
  if (!sent) co_return sent;
  co_await self->slots.drained();
  if (self->failed() > 0) co_return tl::unexpected<Error>(*self->send_error);
  if (self->send_synced) {
    if (self->unsynced_below && syncs_below) {
      auto below = co_await sync_tree(self, NodeName{self->height, 0}, self->root);
      if (!below) co_return below;
    }
    auto synced = co_await sync_blocks(self);
    const auto code = synced ? Errc::kInternal : synced.error().code;
    if (code == Errc::kCorrupt || code == Errc::kNotFound || code == Errc::kUnavailable) {
      // Some of these blocks may have been replaced hours ago and reclaimed since, which cannot be told while a
      // host is away. Only the blocks that the tree names count.
      self->unsynced.clear();
      self->unsynced_below = syncs_below = true;
      synced = co_await sync_tree(self, NodeName{self->height, 0}, self->root);
      co_await self->slots.drained();
    }
    if (!synced) co_return synced;
    if (self->failed() > 0) co_return tl::unexpected<Error>(*self->send_error);
    if (syncs_below) self->unsynced_below = false;
  }
  entry->blocks_synced = self->send_synced && !self->unsynced_below;
  entry->content.clear();
  entry->root = TreeRoot{self->height, self->root};
  co_return Unit{};
}

Task<Result<Unit>> FileContent::Impl::seal_inline(Self self, Entry* entry) {
  Bytes content(self->size, '\0');
  auto filled = co_await read_piece(self, 0, content, false);
  if (!filled) co_return filled;
  // No tree names the blocks that were sent before the file became small: it does not matter whether they arrived.
  co_await self->slots.drained();
  std::erase_if(self->sending,
                [&](const auto& s) { return s.second.state != Sending::kUnderWay && s.first.second != self->root; });
  entry->content = std::move(content);
  entry->root.reset();
  entry->blocks_synced = false;
  co_return Unit{};
}

Task<Result<Unit>> FileContent::Impl::put_again(Self self) {
  self->send_synced = true;
  auto put = co_await sync_tree(self, NodeName{self->height, 0}, self->root);
  co_await self->slots.drained();
  self->puts_again = self->send_synced = false;
  self->live.reset();
  if (put && self->failed() > 0) co_return tl::unexpected<Error>(*self->send_error);
  co_return put;
}

Task<Result<Unit>> FileContent::Impl::seal(Self self, Entry* entry, SyncedBlocks synced) {
  const bool is_inline = self->size <= kInlineBytes;
  // Blocks sent from here on are synced at once. Blocks streamed earlier are synced in sets afterwards.
  self->send_synced = synced != SyncedBlocks::kNone;
  auto sealing = is_inline ? seal_inline(self, entry) : seal_tree(self, entry, synced);
  auto sealed = co_await sealing;
  self->send_synced = false;
  if (!sealed) co_return sealed;
  self->sealed_root = entry->root;
  if (self->count(Sending::kForRow) == 0) self->stored_root = entry->root;
  entry->size = self->size;
  const auto blocks = blocks_in(self->size);
  entry->holes = is_inline ? 0 : blocks - std::min(blocks, self->stored);
  self->dirty = false;
  co_return Unit{};
}

std::vector<NewBlock> FileContent::blocks_for_row() const {
  std::vector<NewBlock> out;
  for (const auto& [name, block] : impl_->sending) {
    if (block.state == Impl::Sending::kForRow)
      out.push_back({impl_->key_of(name), block.bytes, block.patch, block.checksum});
  }
  return out;
}

void FileContent::confirm_blocks(const std::vector<NewBlock>& blocks) {
  for (const auto& block : blocks) {
    if (block.key.file_id != impl_->file_id) continue;
    impl_->confirm(block, /*is_synced=*/true);
    if (impl_->sealed_root && impl_->sealed_root->hash == block.key.hash) impl_->stored_root = impl_->sealed_root;
  }
}

std::optional<TreeRoot> FileContent::stored_root() const { return impl_->stored_root; }

bool FileContent::needs_seal() const {
  return impl_->dirty || impl_->count(Impl::Sending::kForRow) + impl_->failed() != 0;
}

}  // namespace kinfs::fs
