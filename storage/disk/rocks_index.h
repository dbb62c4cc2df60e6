// Writes the index of blocks twice. A segment does not show where its blocks begin, so a lost entry would cost a block
// whose bytes are sound.
//
// The *spare* of an entry has the same value, and "x" before its key. It lies in the family of the past, and so in
// other tables. Only salvage and export read spares, and they check each one by the hash of its block.
//
// Old data and a repaired database may have counted starts that kept no spares. So a seal beside
// the node's record names the last start that kept the spares in step.
//
// Threading: the thread that writes.
#pragma once

#include <rocksdb/db.h>
#include <rocksdb/write_batch.h>

#include <atomic>
#include <chrono>
#include <functional>

#include "storage/model/record_codec.h"

namespace kinfs {

class RocksIndex {
 public:
  static constexpr ByteView kSparePrefix = "x";
  static Bytes spare_key(ByteView key) { return Bytes(kSparePrefix).append(key); }

  /// `families` are as in OpenedDatabase. `last_boot` is that of the stored record of the node.
  RocksIndex(rocksdb::DB& db, const std::vector<rocksdb::ColumnFamilyHandle*>& families, std::uint64_t last_boot);

  /// These two change an entry and its spare.
  void put(rocksdb::WriteBatch& out, const BlockKey& key, const BlockLocation& at) const;
  void erase(rocksdb::WriteBatch& out, const BlockKey& key) const;
  /// One record of the log has both the entry of a new block and its spare. So these two write the spare again, at the
  /// latest beside the row that names the block. `out` must not have changed the index yet.
  void note_new(rocksdb::WriteBatch& out, const BlockKey& key);
  void repeat_spares(rocksdb::WriteBatch& out);

  using Write = std::function<Result<void>(rocksdb::WriteBatch&)>;
  /// Call it for each batch with the node's record. Unless the seal was valid, the first call corrects all spares by
  /// `write`, which takes some seconds for each million. If that fails, as on a full disk, see retry().
  void seal(rocksdb::WriteBatch& out, std::uint64_t boot, const Write& write);
  /// Whether seal() has failed to make the spares. Any thread may ask.
  bool lacks_spares() const { return spares_ == Spares::kLacking; }
  /// Tries again if so, at most every ten minutes.
  void retry(const Write& write);
  /// Call it after a log was cut: an entry may have reached a table while its marks (rocks_marks.h) and its spare were
  /// only in the log. Writes all marks, and leaves the spares to seal(). Unreadable entries are left to the salvage.
  Result<void> after_cut_log(const Write& write);

 private:
  enum class Spares : std::uint8_t { kUnchecked, kLacking, kWhole };
  bool correct_spares(const Write& write) const;

  rocksdb::DB& db_;
  rocksdb::ColumnFamilyHandle *const blocks_, *const meta_, *const past_;
  std::atomic<Spares> spares_ = Spares::kUnchecked;
  std::chrono::steady_clock::time_point retry_at_;
  std::vector<Bytes> new_keys_;
};

}  // namespace kinfs
