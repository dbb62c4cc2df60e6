// The items of a RocksStore (store.h), and the sums over them (sum_trees.h), which each batch keeps up to date.
//
// A data directory whose sums are not complete, as one of its entries says, gets them at the open, by reading all
// rows and the index of blocks. This takes some seconds for each million.
//
// Threading: items() and the sums from any thread; all other calls from the thread that writes.
#pragma once

#include <rocksdb/db.h>
#include <rocksdb/write_batch.h>

#include <array>
#include <atomic>
#include <map>
#include <mutex>

#include "storage/disk/store.h"
#include "storage/disk/sum_trees.h"

namespace kinfs {

/// The key of the entry that says that all sums are there. Old data without sums of keys has another one, so its
/// sums are made anew.
inline constexpr ByteView kAllSumsKey = "all3";

class RocksItems {
 public:
  struct Families {
    rocksdb::ColumnFamilyHandle *rows, *blocks, *sums;
  };
  RocksItems(rocksdb::DB& db, const Families& families) : db_(db), families_(families) {}
  /// Loads the sums, or makes them anew. Call it first. Returns the status of writing them, if anything was to be
  /// written; on a full disk the object works all the same.
  rocksdb::Status start();

  rocksdb::Status items(ItemKind kind, std::uint16_t partition, ByteView after, std::size_t limit,
                        const LeafSet& leaves, ItemPage& out) const;
  ItemSum sum(ItemKind kind, std::uint16_t partition) const;
  LeafSums leaf_sums(ItemKind kind, std::uint16_t partition) const;

  /// Remembers a stored row that was just read, until the next write: one put reads its row three or four times.
  /// `since` is the value of writes() before the read.
  void saw(const Bytes& key, const std::optional<ByteView>& row, std::uint64_t since);
  /// Returns what saw() has remembered; null inside: the row is absent.
  std::optional<SharedBytes> seen(const Bytes& key) const;
  void forget_seen();
  std::uint64_t writes() const { return writes_; }

  /// Notes what a batch does to an item. `now` is the item's digest after the batch; nullopt if the batch removes
  /// it.
  void note_row(SumChanges& changes, Bytes key, const std::optional<Digest128>& now) const;
  static void note_block(SumChanges& changes, Bytes key, bool was_here, bool is_here);
  /// add_to() puts the changed sums into the batch; written() takes them into memory once the batch is written.
  SumTrees::Leaves add_to(rocksdb::WriteBatch& batch, const SumChanges& changes) const;
  void written(const SumTrees::Leaves& leaves);

 private:
  rocksdb::Status make_anew();
  bool load();
  std::optional<Digest128> digest_of_row(const Bytes& key) const;

  rocksdb::DB& db_;
  const Families families_;
  mutable std::mutex mutex_;
  SumTrees trees_;
  std::map<Bytes, SharedBytes> seen_;
  std::size_t seen_bytes_ = 0;
  std::atomic<std::uint64_t> writes_ = 0;
};

}  // namespace kinfs
