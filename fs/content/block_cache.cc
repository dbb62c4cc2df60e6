// See block_cache.h.
#include "fs/content/block_cache.h"

#include <utility>

namespace kinfs::fs {

std::size_t BlockCache::HashOfDigest::operator()(const Digest256& d) const {
  return static_cast<std::size_t>(read_be64(bytes_view(d)));
}

SharedBytes BlockCache::find(const Digest256& hash) {
  const auto* bytes = kept_.use(hash);
  if (bytes == nullptr) bytes = streamed_.use(hash);
  return bytes != nullptr ? *bytes : nullptr;
}

Task<Result<SharedBytes>> BlockCache::get_block(Client& client, BlockKey key) {
  constexpr int kMostTries = 12;
  for (int tries = 1;; ++tries) {
    const auto before = arrived_;
    auto got = co_await client.get_block(key);
    if (got) ++arrived_;
    if (got || got.error().code != Errc::kTimeout || arrived_ == before || tries == kMostTries) co_return got;
  }
}

void BlockCache::keep_only(const std::vector<Digest256>& needed) {
  for (auto* blocks : {&kept_, &streamed_}) {
    const auto all = std::exchange(*blocks, {});
    for (const auto& hash : needed) {
      if (const auto* bytes = all.find(hash)) blocks->put(hash, *bytes, (*bytes)->size());
    }
  }
}

void BlockCache::insert(const Digest256& hash, SharedBytes bytes, BlockUse use) {
  auto& blocks = use == BlockUse::kStreamed ? streamed_ : kept_;
  const auto most_bytes = use == BlockUse::kStreamed ? limit_bytes_ / 4 : limit_bytes_;
  if (bytes == nullptr || bytes->size() > most_bytes || blocks.find(hash) != nullptr) return;
  const auto size = bytes->size();
  blocks.put(hash, std::move(bytes), size);
  while (blocks.bytes() > most_bytes) blocks.erase(blocks.oldest().key);
}

}  // namespace kinfs::fs
