#include "storage/disk/rocks_items.h"

#include <rocksdb/iterator.h>
#include <rocksdb/options.h>

#include <algorithm>
#include <memory>

#include "storage/disk/rocks_options.h"
#include "storage/model/record_codec.h"

namespace kinfs {
namespace {

using rocksdb::Slice;

Item item_of(ItemKind kind, const Slice& key, const Slice& value) {
  Item item{.key = Bytes(view(key))};
  item.digest = item_digest(item.key);  // also for an unreadable row, which then differs from every other replica's
  if (kind == ItemKind::kBlock) {
    const auto at = decode_location(view(value)).value_or(BlockLocation{});
    item.put_at = at.put_at;
    item.bytes = at.patch != 0 ? at.patch_bytes : at.length;
  } else if (const auto row = decode_row(view(value))) {
    item.digest = item_digest(item.key, *row);
    if (row->is_grave()) item.grave = row->latest();
    item.oldest = row->oldest();
  }
  return item;
}

}  // namespace

rocksdb::Status RocksItems::start() {
  std::string ignored;
  const auto all_there = db_.Get(rocksdb::ReadOptions(), families_.sums, slice(kAllSumsKey), &ignored);
  return all_there.ok() && load() ? all_there : make_anew();
}

/// Loads the sums; returns false if one cannot be read.
bool RocksItems::load() {
  rocksdb::ReadOptions options;
  options.total_order_seek = true;  // they lie in the order of a hash
  const std::unique_ptr<rocksdb::Iterator> it(db_.NewIterator(options, families_.sums));
  SumTrees::Leaves leaves;
  for (it->SeekToFirst(); it->Valid(); it->Next()) {
    if (it->key() == slice(kAllSumsKey)) continue;
    const auto leaf = decode_leaf(view(it->key()), view(it->value()));
    if (!leaf) return false;
    leaves.push_back(*leaf);
  }
  if (!it->status().ok()) return false;
  trees_.set(leaves);
  return true;
}

/// Makes all sums anew. Unreadable entries are skipped, so that the others can be served; the next start tries
/// again.
rocksdb::Status RocksItems::make_anew() {
  auto options = iteration();
  options.fill_cache = false;
  SumChanges all;
  bool whole = true;
  for (const auto kind : {ItemKind::kRow, ItemKind::kBlock}) {
    const std::unique_ptr<rocksdb::Iterator> it(
        db_.NewIterator(options, kind == ItemKind::kRow ? families_.rows : families_.blocks));
    for (it->SeekToFirst(); it->Valid(); it->Next()) {
      const auto item = item_of(kind, it->key(), it->value());
      all.add(leaf_id(kind, item.key), ItemSum{1, item.digest});
    }
    whole &= it->status().ok();
  }
  rocksdb::WriteBatch batch;
  // Entries of this family are updated in place, which an entry below a deleted range would not survive. So this
  // must be the first write after the open, which has emptied RocksDB's memory into tables.
  batch.DeleteRange(families_.sums, Slice(""), Slice("\xff"));
  written(add_to(batch, all));
  if (whole) batch.Put(families_.sums, slice(kAllSumsKey), "");
  return db_.Write(rocksdb::WriteOptions(), &batch);
}

rocksdb::Status RocksItems::items(ItemKind kind, std::uint16_t partition, ByteView after, std::size_t limit,
                                  const LeafSet& leaves, ItemPage& out) const {
  const auto [begin, end] = ShardRange(partition);
  const Slice upper = slice(end);
  auto options = iteration();
  options.iterate_upper_bound = &upper;
  options.fill_cache = false;  // a pass over everything must not push out what is in use
  const std::unique_ptr<rocksdb::Iterator> it(
      db_.NewIterator(options, kind == ItemKind::kRow ? families_.rows : families_.blocks));
  std::size_t bytes = 0, others = 0;
  it->Seek(slice(std::max<ByteView>(after, begin)));
  if (it->Valid() && view(it->key()) == after) it->Next();
  for (; it->Valid(); it->Next()) {
    if (out.items.size() >= limit || bytes >= kItemPageBytes || others >= kLooksPerItem * limit) {
      out.complete = false;
      break;
    }
    const bool wanted = leaves.all() || leaves.test(leaf_of(view(it->key())));
    out.last.assign(it->key().data(), it->key().size());
    if (!wanted) {
      ++others;
      continue;
    }
    out.items.push_back(item_of(kind, it->key(), it->value()));
    bytes += it->key().size();
  }
  return it->status();
}

ItemSum RocksItems::sum(ItemKind kind, std::uint16_t partition) const {
  const std::lock_guard lock(mutex_);
  return trees_.root(kind, partition);
}

LeafSums RocksItems::leaf_sums(ItemKind kind, std::uint16_t partition) const {
  const std::lock_guard lock(mutex_);
  return trees_.leaves(kind, partition);
}

void RocksItems::saw(const Bytes& key, const std::optional<ByteView>& row, std::uint64_t since) {
  constexpr std::size_t kMostSeenBytes = 2 << 20, kEntryBytes = 200;
  const std::lock_guard lock(mutex_);
  if (since != writes_ || seen_bytes_ > kMostSeenBytes) return;
  seen_bytes_ += kEntryBytes + key.size() + (row ? row->size() : 0);
  seen_.emplace(key, row ? share(Bytes(*row)) : nullptr);
}

std::optional<SharedBytes> RocksItems::seen(const Bytes& key) const {
  const std::lock_guard lock(mutex_);
  const auto it = seen_.find(key);
  return it == seen_.end() ? std::nullopt : std::optional(it->second);
}

void RocksItems::forget_seen() {
  const std::lock_guard lock(mutex_);
  seen_.clear();
  seen_bytes_ = 0;
}

/// Returns the digest of a stored row. The share of an unreadable row in the sums is unknown: the sums are restored
/// when the partition is read through (PartitionSums).
std::optional<Digest128> RocksItems::digest_of_row(const Bytes& key) const {
  if (const auto known = seen(key)) {
    if (!*known) return std::nullopt;
    if (const auto digest = stored_digest(**known)) return digest;
  }
  rocksdb::PinnableSlice value;
  const auto status = db_.Get(rocksdb::ReadOptions(), families_.rows, slice(key), &value);
  if (status.IsNotFound()) return std::nullopt;
  if (!status.ok()) return item_digest(key);
  if (const auto digest = stored_digest(view(value))) return digest;
  const auto row = decode_row(view(value));
  return row ? item_digest(key, *row) : item_digest(key);
}

void RocksItems::note_row(SumChanges& changes, Bytes key, const std::optional<Digest128>& now) const {
  const auto* noted = changes.noted(ItemKind::kRow, key);
  const auto before = noted != nullptr ? *noted : digest_of_row(key);
  changes.note(ItemKind::kRow, std::move(key), before, now);
}

void RocksItems::note_block(SumChanges& changes, Bytes key, bool was_here, bool is_here) {
  const auto digest = std::optional(item_digest(key));
  const auto* noted = changes.noted(ItemKind::kBlock, key);
  const auto before = noted != nullptr ? *noted : was_here ? digest : std::nullopt;
  changes.note(ItemKind::kBlock, std::move(key), before, is_here ? digest : std::nullopt);
}

SumTrees::Leaves RocksItems::add_to(rocksdb::WriteBatch& batch, const SumChanges& changes) const {
  auto leaves = trees_.with(changes);  // only this thread changes them
  for (const auto& [id, sum] : leaves) batch.Put(families_.sums, leaf_key(id), encode_leaf(sum));
  return leaves;
}

void RocksItems::written(const SumTrees::Leaves& leaves) {
  const std::lock_guard lock(mutex_);
  trees_.set(leaves);
  ++writes_;
  seen_.clear();
  seen_bytes_ = 0;
}

}  // namespace kinfs
