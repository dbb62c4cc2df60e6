// Keeps blocks as patches (model/block_patch.h) in the database.
//
// A block in a segment, the *stem*, and all blocks that patches have made of it are a *group*. The index entries of a
// group all name the place of the stem. Its records lie side by side, so one short scan finds all that a block needs:
//   "p", segment, offset, 0       the hash of the stem
//   "p", segment, offset, NUMBER  the hash of a block, and its patch; the base has a lower number
// A number is the weight of the group up to that record. A group takes patches up to three quarters of a block;
// then the block is stored whole. So a patch costs 2.3 times its bytes, and a read at most about two blocks.
//
// The stem and the records stay until the index has no block of the group. No counter says so, since it could be wrong
// after damage to the database: the index itself is asked.
//
// A group belongs to one file, so that its patches go with that file. A block that has borrowed the place of the stem
// is no part of the group, and takes no patches.
//
// Patches are not in segments, because a sync would then have two files to write, and holes cannot free a few bytes.
//
// Threading: add() and release() on the thread that writes; the others on any.
#pragma once

#include <rocksdb/db.h>
#include <rocksdb/write_batch.h>

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "storage/model/record_codec.h"

namespace kinfs {

class RocksPatches {
 public:
  static constexpr ByteView kFirstKey = "p", kEndKey = "q";
  /// Looks a block up in the index.
  using Index = std::function<Result<std::optional<BlockLocation>>(const BlockKey&)>;
  /// The bytes at one place of a segment.
  struct Stem {
    BlockLocation at;
    Digest256 hash{};
  };
  RocksPatches(rocksdb::DB& db, rocksdb::ColumnFamilyHandle* family, std::string path, Index index)
      : db_(db), family_(family), path_(std::move(path)), index_(std::move(index)) {}

  /// Turns the bytes that the stem has in `range` into those of the block at `at`. Fails with kCorrupt if a patch is
  /// missing. The caller checks the result.
  Result<void> apply(const BlockLocation& at, const Digest256& hash, BlockRange range, Bytes& bytes) const;
  /// Does the same with the values of the group's records, ascending. Their keys begin with prefix_of().
  static bool apply(const std::vector<Bytes>& records, const Digest256& hash, BlockRange range, Bytes& bytes);
  static Bytes prefix_of(const BlockLocation& group);
  /// Return null and nullopt if the record cannot be read.
  SharedBytes patch_at(const BlockLocation& at) const;
  std::optional<Digest256> stem_of(const BlockLocation& at) const;
  /// Adds the block `hash` to the group of its base, and returns its index entry; nullopt if the group takes no more.
  std::optional<BlockLocation> add(rocksdb::WriteBatch& out, BlockLocation base, const Digest256& hash,
                                   ByteView patch) const;
  /// `out` erases or replaces the index entries `gone`. Drops the groups that end with these, and returns the places
  /// of `gone` that no group needs any more. A group that cannot be read stays.
  std::vector<Stem> release(rocksdb::WriteBatch& out, const std::map<BlockKey, BlockLocation>& gone) const;

  /// Returns the numbers of all records, by the segment and offset of their group.
  using Numbers = std::map<std::pair<std::uint32_t, std::uint64_t>, std::vector<std::uint32_t>>;
  Result<Numbers> all_records() const;
  /// Returns the oldest block that the index has of a group; nullopt if it has none. `key` gives the file and span.
  Result<std::optional<BlockKey>> first_member(BlockKey key, const BlockLocation& group) const;
  /// Lets `out` drop the records of a group that has no block.
  Result<void> drop_group(rocksdb::WriteBatch& out, const BlockLocation& group) const;

 private:
  struct Record {
    std::uint32_t number = 0;
    Digest256 hash{};
    ByteView patch;
  };
  Result<void> scan(const BlockLocation& group, const std::function<bool(const Record&)>& goes_on) const;
  std::optional<Stem> end_group(rocksdb::WriteBatch& out, BlockKey key, const BlockLocation& group,
                                const std::map<BlockKey, BlockLocation>& gone) const;
  std::optional<Bytes> value_at(const BlockLocation& group, std::uint32_t number) const;

  rocksdb::DB& db_;
  rocksdb::ColumnFamilyHandle* const family_;
  const std::string path_;
  const Index index_;
};

}  // namespace kinfs
