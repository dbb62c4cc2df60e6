// Keeps the sums of the pages (model/page_sums.h) of the blocks that have matched their hash.
//
// They lie in the family of the past, under "y" and the key of their block: 260 bytes for
// a block of 256 KiB. Older blocks get them at their first read, or from the scrub. A lost record costs one SHA-256.
// The memory has those of the last 4 to 8 GiB of blocks, in 12 MiB at most.
//
// Threading: any, but a call with a batch only on the thread that writes.
#pragma once

#include <rocksdb/db.h>
#include <rocksdb/write_batch.h>

#include <atomic>
#include <map>
#include <mutex>

#include "storage/model/page_sums.h"

namespace kinfs {

class RocksPageSums {
 public:
  static constexpr ByteView kPrefix = "y", kEndKey = "z";
  /// Smaller blocks have no sums here.
  static constexpr std::size_t kLeastBytes = 16 << 10;

  RocksPageSums(rocksdb::DB& db, rocksdb::ColumnFamilyHandle* past) : db_(db), past_(past) {}

  std::optional<PageSums> find(const BlockKey& key);
  /// Call these two for the batch that puts or erases the block's entry in the index.
  void put(rocksdb::WriteBatch& out, const BlockKey& key, const PageSums& sums);
  void erase(rocksdb::WriteBatch& out, const BlockKey& key) const;
  /// Notes the sums of a block that a patch has made of `base`. The next patch may follow at once, so only the last
  /// one gets a record, by put_learned().
  void patched(const BlockKey& base, const BlockKey& key, PageSums sums);
  /// Keeps `sums` in the memory.
  void remember(const Digest256& hash, const PageSums& sums);
  /// A read has found that `block` has its hash. Notes it if it lacks its record.
  void learn(const BlockKey& key, ByteView block);
  /// Adds the records of the blocks that were noted, unless these have gone since.
  void put_learned(rocksdb::WriteBatch& out, const std::function<bool(const BlockKey&)>& is_here);
  /// Frees the memory.
  void forget();

 private:
  std::optional<PageSums> read(const BlockKey& key) const;
  void note(const BlockKey& key, PageSums sums);

  rocksdb::DB& db_;
  rocksdb::ColumnFamilyHandle* const past_;
  std::mutex mutex_;  // guards all below
  std::map<Digest256, PageSums> newer_, older_;
  std::map<BlockKey, PageSums> learned_;
};

}  // namespace kinfs
