// Finds the blocks of a RocksStore by their marks (model/block_marks.h).
//
//   "h", mark                              some block has this mark
//   "h", mark, ~first_put_at, block key    that block has it
// The values are empty. Most marks that are asked for belong to no block, and RocksDB's filters answer that for the
// short key without reading a table.
//
// The entry of a block in the index of blocks names its marks (BlockLocation), and one batch writes both. So the marks
// can be made anew from that index. They also tell which blocks share a place: see is_place_used().
//
// Threading: drop() on the thread that writes; the others on any.
#pragma once

#include <rocksdb/db.h>
#include <rocksdb/write_batch.h>

#include <cstdint>
#include <functional>
#include <map>
#include <vector>

#include "storage/disk/rocks_patches.h"
#include "storage/disk/store.h"

namespace kinfs {

class RocksMarks {
 public:
  using Entries = std::map<BlockKey, BlockLocation>;
  RocksMarks(rocksdb::DB& db, rocksdb::ColumnFamilyHandle* family, RocksPatches::Index index)
      : db_(db), family_(family), index_(std::move(index)) {}

  /// Adds the marks that `at` names to `out`.
  static void add(rocksdb::WriteBatch& out, rocksdb::ColumnFamilyHandle* family, const BlockKey& key,
                  const BlockLocation& at);
  /// Does the same for an entry of the index as it is stored, unless it cannot be read.
  static void add(rocksdb::WriteBatch& out, rocksdb::ColumnFamilyHandle* family, ByteView key, ByteView entry);
  /// Whether that key of the family belongs to a mark.
  static bool is_mark(ByteView key) { return key.starts_with('h'); }
  /// `out` erases or replaces the index entries `gone`. Drops their marks.
  void drop(rocksdb::WriteBatch& out, const Entries& gone) const;
  /// See Reader::marked.
  std::vector<MarkedBlock> marked(BlockMark mark, std::uint64_t before_at) const;
  /// Whether a marked block other than those of `gone` lies at the place of `stem`. True if that cannot be read.
  bool is_place_used(const RocksPatches::Stem& stem, const Entries& gone) const;

 private:
  /// Returns false if the entries cannot be read.
  bool scan(BlockMark mark, std::uint64_t before_at, const std::function<bool(MarkedBlock)>& goes_on) const;

  rocksdb::DB& db_;
  rocksdb::ColumnFamilyHandle* const family_;
  const RocksPatches::Index index_;
};

}  // namespace kinfs
