#include "storage/disk/rocks_page_sums.h"

#include <utility>

#include "storage/model/record_codec.h"

namespace kinfs {
namespace {

Bytes key_of_sums(const BlockKey& key) { return Bytes(RocksPageSums::kPrefix).append(block_key_bytes(key)); }

}  // namespace

std::optional<PageSums> RocksPageSums::read(const BlockKey& key) const {
  Bytes value;
  if (!db_.Get({}, past_, key_of_sums(key), &value).ok()) return std::nullopt;
  return PageSums::decode(value);
}

void RocksPageSums::remember(const Digest256& hash, const PageSums& sums) {
  constexpr std::size_t kBlocksOfGeneration = 16 << 10;
  if (sums.size() < kLeastBytes) return;
  const std::lock_guard lock(mutex_);
  if (newer_.size() >= kBlocksOfGeneration) older_ = std::exchange(newer_, {});
  newer_.insert_or_assign(hash, sums);
}

std::optional<PageSums> RocksPageSums::find(const BlockKey& key) {
  std::optional<PageSums> out;
  {
    const std::lock_guard lock(mutex_);
    if (const auto it = newer_.find(key.hash); it != newer_.end()) return it->second;
    if (auto old = older_.extract(key.hash)) out = std::move(old.mapped());
  }
  if (!out) out = read(key);
  if (out) remember(key.hash, *out);
  return out;
}

void RocksPageSums::put(rocksdb::WriteBatch& out, const BlockKey& key, const PageSums& sums) {
  remember(key.hash, sums);
  if (sums.size() >= kLeastBytes) out.Put(past_, key_of_sums(key), sums.encode());
}

void RocksPageSums::erase(rocksdb::WriteBatch& out, const BlockKey& key) const { out.Delete(past_, key_of_sums(key)); }

void RocksPageSums::note(const BlockKey& key, PageSums sums) {
  constexpr std::size_t kMostLearned = 4096;  // the next scrub finds the others again
  const std::lock_guard lock(mutex_);
  if (learned_.size() < kMostLearned) learned_.insert_or_assign(key, std::move(sums));
}

void RocksPageSums::patched(const BlockKey& base, const BlockKey& key, PageSums sums) {
  remember(key.hash, sums);
  if (sums.size() < kLeastBytes) return;
  if (const std::lock_guard lock(mutex_); !learned_.empty()) learned_.erase(base);
  note(key, std::move(sums));
}

void RocksPageSums::learn(const BlockKey& key, ByteView block) {
  if (block.size() < kLeastBytes) return;
  auto sums = PageSums::of(block);
  if (const auto stored = read(key); !stored || stored->encode() != sums.encode()) note(key, std::move(sums));
}

void RocksPageSums::put_learned(rocksdb::WriteBatch& out, const std::function<bool(const BlockKey&)>& is_here) {
  std::unique_lock lock(mutex_);
  const auto learned = std::exchange(learned_, {});
  lock.unlock();
  for (const auto& [key, sums] : learned) {
    if (is_here(key)) out.Put(past_, key_of_sums(key), sums.encode());
  }
}

void RocksPageSums::forget() {
  const std::lock_guard lock(mutex_);
  newer_.clear();
  older_.clear();
}

}  // namespace kinfs
