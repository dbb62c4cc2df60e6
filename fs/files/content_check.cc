#include "fs/files/content_check.h"

#include <algorithm>

#include "fs/content/file_content.h"

namespace kinfs::fs {

tl::unexpected<Error> unreadable_content(const Error& of_block) {
  if (of_block.code == Errc::kCorrupt) return corrupt("a part of that version is damaged or lost; choose another one");
  return fail(of_block.code, "no host in reach has all of its content; `kinfs status` shows which hosts are away");
}

ContentCheck::ContentCheck(Client& client, BlockCache& cache, VolumeId volume, const BlockTree& tree, Proof proof)
    : client_(client), cache_(cache), volume_(volume), file_id_(tree.file_id), proof_(proof) {
  if (tree.root != Digest256{}) left_.push_back({tree.level, 0, tree.root});
}

BlockKey ContentCheck::key_of(const Block& block) const {
  return {volume_, file_id_, block.first_leaf / kFanOut, block.hash};
}

Task<Result<std::uint64_t>> ContentCheck::open_node() {
  const auto node = left_.back();
  left_.pop_back();
  const auto key = key_of(node);
  const auto bytes = co_await cache_.get_block(client_, key);
  if (!bytes) co_return unreadable_content(bytes.error());
  std::uint64_t leaves_of_child = 1;
  for (int level = 1; level < node.level; ++level) leaves_of_child *= kFanOut;
  BlockSet below{volume_, file_id_, key.span};
  for (auto i = (*bytes)->size() / sizeof(Digest256); i-- > 0;) {
    Block child{node.level - 1, node.first_leaf + i * leaves_of_child};
    std::copy_n((*bytes)->data() + i * child.hash.size(), child.hash.size(), child.hash.begin());
    if (child.hash != Digest256{}) below.hashes.push_back(left_.emplace_back(child).hash);
  }
  if (node.level > 1 || proof_ == Proof::kRead) co_return 0;
  const auto are_stored = co_await client_.sync_blocks(below);
  if (!are_stored.value_or(false)) co_return 0;  // fewer than W owners may have them
  left_.resize(left_.size() - below.hashes.size());
  co_return below.hashes.size() * kBlockBytes;
}

Task<Result<std::uint64_t>> ContentCheck::step() {
  if (left_.back().level > 0) co_return co_await open_node();
  std::vector<Task<Result<SharedBytes>>> reads;
  for (; !left_.empty() && left_.back().level == 0 && reads.size() < kBlocksInFlight; left_.pop_back())
    reads.push_back(cache_.get_block(client_, key_of(left_.back())));
  const auto leaves = co_await when_all(std::move(reads));
  std::uint64_t bytes = 0;
  for (const auto& leaf : leaves) {
    if (!leaf) co_return unreadable_content(leaf.error());
    bytes += (*leaf)->size();
  }
  co_return bytes;
}

}  // namespace kinfs::fs
