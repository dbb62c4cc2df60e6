// A store keeps one node's rows, hints, counters and blocks on its disk.
//
// The cluster core may use only Reader: synchronous, and always up to date with every applied batch. Writes reach
// the store only as the core's effects. The program that runs the core carries them out in order.
//
// Durability: apply() and put_block() return when the bytes survive the death of this process (they are in
// the kernel); sync() returns when everything applied before the call survives a power cut.
//
// Threading: apply() and put_block() from one thread at a time; Reader methods and sync() from any thread,
// concurrently with them.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "storage/base/checksum.h"
#include "storage/base/result.h"
#include "storage/model/block_marks.h"
#include "storage/model/records.h"
#include "storage/model/shard.h"

namespace kinfs {

struct MarkedBlock {
  BlockKey key;
  std::uint64_t first_put_at = 0;  // see Store::put_block
};

class RowReader {
 public:
  virtual ~RowReader() = default;
  /// Returns an empty Row if the row was never written. Fails with kCorrupt if the stored bytes cannot be read.
  virtual Result<Row> get(const RowKey& key) const = 0;
  /// Returns rows with sort key >= `from`.
  virtual Result<RowPage> scan(VolumeId volume, ByteView partition_key, ByteView from, ScanLimit limit) const = 0;
  virtual Result<PartitionStat> stat(VolumeId volume, ByteView partition_key) const = 0;
};

class Reader : public RowReader {
 public:
  static constexpr std::size_t kMostMarked = 4;

  /// Return hints for `target` with sequence > `after`, ascending, at most `limit`.
  virtual Result<std::vector<Hint>> hints(NodeId target, std::uint64_t after, std::size_t limit) const = 0;
  virtual Result<std::vector<BlockHint>> block_hints(NodeId target, std::uint64_t after, std::size_t limit) const = 0;
  /// Returns the number of hints for rows and blocks, without reading them.
  virtual std::uint64_t hint_count(NodeId target) const = 0;
  /// Whether `target` has a hint for that row or block. True if that cannot be read.
  virtual bool has_hint(NodeId target, const RowKey& key) const = 0;
  bool has_hint(NodeId target, const BlockKey& key) const { return hint_sequence(target, key).value_or(1) != 0; }
  /// Returns the sequence of that hint; 0 if there is none.
  virtual Result<std::uint64_t> hint_sequence(NodeId target, const BlockKey& key) const = 0;
  /// Returns the targets that have hints, ascending.
  virtual std::vector<NodeId> hint_targets() const = 0;
  /// Returns the greatest sequence of any stored hint, 0 if there is none. Called only at the start.
  virtual Result<std::uint64_t> last_hint_sequence() const = 0;
  /// Returns nullopt in a new directory.
  virtual Result<std::optional<NodeMeta>> meta() const = 0;
  /// Checks the bytes against the hash. Fails with kCorrupt if they do not match, and with kNotFound if the block
  /// is not here.
  virtual Result<SharedBytes> get_block(const BlockKey& key) const = 0;
  /// Returns the bytes that the block has in `range`, and fails as get_block(). A block that has matched its hash once
  /// may be checked in a cheaper way, and only in that range.
  virtual Result<SharedBytes> read_block(const BlockKey& key, BlockRange range) const;
  /// Returns the patch as which the block is kept (model/block_patch.h); null if there is none. Checks no hash.
  virtual SharedBytes patch_of(const BlockKey& /*key*/) const { return nullptr; }
  /// Whether Store::put_patch() would find that `patch` leads to the block `key`.
  virtual bool takes_patch(const BlockKey& key, ByteView patch, Checksum sum) const;
  /// Returns blocks that have `mark` and were first put before `before_at`: the latest first, at most kMostMarked.
  /// Blocks have marks only if they came with an age. See also is_marked_as_patch().
  virtual std::vector<MarkedBlock> marked(BlockMark /*mark*/, std::uint64_t /*before_at*/) const { return {}; }
  /// Whether the block is here, and safe after the next sync(). A block that an earlier process stored is read and
  /// checked, because a power cut may have taken its bytes.
  virtual Result<bool> has_block(const BlockKey& key) const = 0;
  /// Returns the items of a partition with keys greater than `after` (empty: all), from the leaves in `leaves`: at
  /// most `limit` items, and not many more than 256 KiB of keys. Keys of other leaves cost a look each, so a call
  /// looks at no more than 16 times `limit` keys. For rows, `partition` may be any shard, also in the sums below.
  virtual Result<ItemPage> items(ItemKind kind, std::uint16_t partition, ByteView after, std::size_t limit,
                                 const LeafSet& leaves) const = 0;
  Result<ItemPage> items(ItemKind kind, std::uint16_t partition, ByteView after, std::size_t limit) const {
    return items(kind, partition, after, limit, LeafSet().set());
  }
  /// Return the sum of a partition's items, and the sums of its leaves. Each write keeps them up to date, so
  /// nothing is read.
  virtual ItemSum sum(ItemKind kind, std::uint16_t partition) const = 0;
  virtual LeafSums leaf_sums(ItemKind kind, std::uint16_t partition) const = 0;
  /// Returns the refs with keys (record_codec.h) that begin with `prefix` and are greater than `after`, at most
  /// `limit`.
  virtual Result<TreeRefPage> tree_refs(ByteView prefix, ByteView after, std::size_t limit) const = 0;
  virtual StoreUsage usage() const = 0;
  /// Whether writers should wait, because removals fill the reserve faster than their space comes back. It ends 150 ms
  /// after the last write at the latest. Call it on the thread that writes.
  virtual bool needs_pause() const { return false; }
  /// Makes the next reads go to the files, so that they meet any damage there.
  virtual void forget_cached() const {}
};

/// Returns what `patch` makes of its base, unchecked; null if `store` cannot read the base of the block `key`.
SharedBytes read_patched(const Reader& store, const BlockKey& key, ByteView patch);

class Store : public Reader {
 public:
  virtual Result<void> apply(const Batch& batch) = 0;
  /// Stores a block. Fails with kInvalid if `bytes` do not hash to key.hash. `put_at` is the age of the node now.
  /// If the block is already here, only its `put_at` is renewed, unless it is 0: the age of such a block is
  /// unknown, and it is never reclaimed. Equal blocks may share their bytes on the disk, and so their damage.
  /// `sum`: see has_hash().
  virtual Result<void> put_block(const BlockKey& key, const SharedBytes& bytes, std::uint64_t put_at, Checksum sum) = 0;
  Result<void> put_block(const BlockKey& key, const SharedBytes& bytes, std::uint64_t put_at = 0) {
    return put_block(key, bytes, put_at, {});
  }
  /// As put_block(), for the block that `patch` describes. Fails with kNotFound if its base is not here, or damaged.
  /// With PageSums::checksum(), damage may go unnoticed in pages that the patch leaves alone. The block stays when its
  /// base is erased.
  virtual Result<void> put_patch(const BlockKey& key, const SharedBytes& patch, std::uint64_t put_at, Checksum sum);
  /// Puts the patch, or else the bytes. One of the two may be null.
  Result<void> put_either(const BlockKey& key, const SharedBytes& bytes, const SharedBytes& patch, std::uint64_t put_at,
                          Checksum sum = {});
  /// Returns once all earlier writes survive a power cut. kBusy means that a write has failed, the disk takes none
  /// yet, and nothing was tried: call again later. After any other error do not call again: the kernel may have
  /// dropped the data that it could not write, and would report success.
  virtual Result<void> sync() = 0;
  /// Returns the rows as they are now, whatever is applied later. The result must end before the store. While it lives,
  /// replaced rows keep their space, and no purge succeeds. It keeps no blocks.
  virtual std::unique_ptr<const RowReader> freeze_rows() const = 0;
  /// Returns the entries of the past whose keys begin with `prefix`, from the key `from` on, ascending. A store that
  /// has no such table ignores Batch::put_past.
  virtual Result<PastEntries> past(ByteView /*prefix*/, ByteView /*from*/, ScanLimit /*limit*/) const { return {}; }
  /// Begins to clear the files of the bytes of erased blocks; with kAll, also of replaced rows and dropped entries of
  /// the past. Call the result on the thread that writes, until it tells the outcome: each call may work for some
  /// milliseconds. Begin no other purge before that.
  enum class PurgeOf { kBlocks, kAll };
  using Purge = std::function<std::optional<Result<void>>()>;
  virtual Purge purge(PurgeOf /*what*/) {
    return [] { return std::optional(Result<void>()); };
  }
  /// Returns the reasons why a purge would fail now, each as a clause about this host with its way out.
  virtual std::vector<std::string> purge_obstacles() const { return {}; }
  /// Begins upkeep that is due, such as giving the space of replaced rows back. Call it about once a second, on the
  /// thread that writes.
  virtual void tend() {}
  /// Gives up the memory of caches and buffers, within some seconds.
  virtual void release_memory() {}
  /// Returns a number that grows with each write; 0: not counted. If it is lower than before, the store is an older
  /// copy, or has lost its last writes.
  virtual std::uint64_t written() const { return 0; }
  /// Whether the store takes no writes until it is closed and opened again, as after a disk error, and has the
  /// space to be opened.
  virtual bool must_be_reopened() const { return false; }
  /// Reads the blocks that a power cut may have taken, forgets those that are not on disk, so that anti-entropy
  /// sees them as missing, and returns their number. Call it at a start that may have lost unsynced data.
  virtual Result<std::uint64_t> forget_lost_blocks() { return 0; }

 protected:
  /// Fails with kInvalid or kTooLarge unless put_block() may store this.
  static Result<void> check_block(const BlockKey& key, const SharedBytes& bytes, Checksum sum);
};

}  // namespace kinfs
