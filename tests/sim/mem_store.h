// An in-memory store for tests, together with a simulated disk: it knows which writes were synced, and can lose the
// others.
//
// Invariant: it keeps the same contract as RocksStore (tests/storage/disk/store_contract_test.cc).
//
// Cost: an undo log since the last sync instead of copies of the tables; unsynced data is kept twice.
#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <tuple>
#include <utility>
#include <variant>
#include <vector>

#include "storage/disk/store.h"
#include "storage/disk/sum_trees.h"

namespace kinfs {

class MemStore : public Store {
 public:
  Result<Row> get(const RowKey& key) const override;
  Result<RowPage> scan(VolumeId volume, ByteView partition_key, ByteView from, ScanLimit limit) const override;
  Result<PartitionStat> stat(VolumeId volume, ByteView partition_key) const override;
  Result<std::vector<Hint>> hints(NodeId target, std::uint64_t after, std::size_t limit) const override;
  Result<std::vector<BlockHint>> block_hints(NodeId target, std::uint64_t after, std::size_t limit) const override;
  bool has_hint(NodeId target, const RowKey& key) const override {
    const std::lock_guard lock(mutex_);
    return hints_.by_key.contains({target, key});
  }
  using Reader::has_hint;
  Result<std::uint64_t> hint_sequence(NodeId target, const BlockKey& key) const override {
    const std::lock_guard lock(mutex_);
    const auto found = block_hints_.by_key.find({target, key});
    return found == block_hints_.by_key.end() ? 0 : found->second;
  }
  std::uint64_t hint_count(NodeId target) const override;
  std::vector<NodeId> hint_targets() const override;
  Result<std::uint64_t> last_hint_sequence() const override;
  Result<std::optional<NodeMeta>> meta() const override;
  Result<SharedBytes> get_block(const BlockKey& key) const override;
  std::vector<MarkedBlock> marked(BlockMark mark, std::uint64_t before_at) const override;
  Result<bool> has_block(const BlockKey& key) const override;
  using Reader::items;
  Result<ItemPage> items(ItemKind kind, std::uint16_t partition, ByteView after, std::size_t limit,
                         const LeafSet& leaves) const override;
  ItemSum sum(ItemKind kind, std::uint16_t partition) const override;
  LeafSums leaf_sums(ItemKind kind, std::uint16_t partition) const override;
  Result<TreeRefPage> tree_refs(ByteView prefix, ByteView after, std::size_t limit) const override;
  StoreUsage usage() const override;
  Result<PastEntries> past(ByteView prefix, ByteView from, ScanLimit limit) const override;

  std::unique_ptr<const RowReader> freeze_rows() const override { return copy(); }

  Result<void> apply(const Batch& batch) override;
  SharedBytes patch_of(const BlockKey& key) const override;
  Result<void> put_patch(const BlockKey& key, const SharedBytes& patch, std::uint64_t put_at, Checksum sum) override;
  using Store::put_block;
  Result<void> put_block(const BlockKey& key, const SharedBytes& bytes, std::uint64_t put_at, Checksum sum) override;
  Result<void> sync() override;

  // --- What a disk may do; not part of Store. ---

  /// Simulates a crash. With `lose_unsynced`, a power cut: every write since the last sync() is lost. Otherwise
  /// only the process died, and nothing is lost.
  void crash(bool lose_unsynced);
  /// Simulates a power cut that spares the first `keep` of the unsynced() writes: the kernel had written them back.
  void crash_keeping(std::size_t keep);
  /// Returns the number of apply() and put_block() calls since the last sync().
  std::size_t unsynced() const;
  /// Returns the new blocks among these, each with the number of unsynced writes before it.
  std::vector<std::pair<std::size_t, BlockKey>> unsynced_blocks() const;
  /// Returns what a power cut now would leave of the row or block, at least.
  Row synced(const RowKey& key) const;
  bool synced(const BlockKey& key) const;
  /// Whether there is a hint for the row or block, for any target. With `synced`: whether the hint would survive a
  /// power cut now.
  bool hinted(const RowKey& key, bool synced) const;
  bool hinted(const BlockKey& key, bool synced) const;
  /// Returns a copy with the current contents, all of them synced.
  std::unique_ptr<MemStore> copy() const;
  /// Makes every write from now on fail with `error`, and change nothing; nullopt ends that.
  void refuse_writes(std::optional<Error> error);
  std::vector<BlockKey> block_keys() const;
  /// Changes a bit of a stored block. Returns false if the block is not here.
  bool damage_block(const BlockKey& key);
  std::vector<RowKey> row_keys() const;
  /// Loses all rows of a partition, as if a part of the database could not be read; the node's record says so.
  void lose_rows(std::uint16_t partition);
  /// Makes the bytes of a stored row unreadable; the sums stay as they were. Returns false if the row is not here,
  /// or is damaged already.
  bool damage_row(const RowKey& key);

 private:
  using PartitionKey = std::pair<VolumeId, Bytes>;

  /// One hint for each (target, key). Every change moves one key from one sequence to another; 0 is none.
  template <class Key>
  struct HintTable {
    std::map<std::pair<NodeId, std::uint64_t>, Key> by_order;
    std::map<std::pair<NodeId, Key>, std::uint64_t> by_key;
    std::map<NodeId, std::uint64_t> count;

    std::uint64_t sequence_of(NodeId target, const Key& key) const;
    void move(NodeId target, const Key& key, std::uint64_t from, std::uint64_t to);
  };
  template <class Key>
  struct HintUndo {
    NodeId target;
    Key key;
    std::uint64_t before, after;
  };
  struct RowUndo {
    RowKey key;
    std::optional<Row> before;
  };
  struct StatUndo {
    PartitionKey key;
    std::optional<PartitionStat> before;
  };
  struct MetaUndo {
    std::optional<NodeMeta> before;
  };
  struct Block {
    SharedBytes bytes;
    std::uint64_t put_at = 0;
    SharedBytes patch = nullptr;  // as which it came
    std::uint64_t first_put_at = 0;
    std::vector<BlockMark> marks = {};
  };
  struct BlockUndo {
    BlockKey key;
    Block before;  // without bytes: the block is new; else the block before it was erased or put again
  };
  struct RefUndo {
    Bytes key;
    std::optional<TreeRef> before;
  };
  struct PastUndo {
    Bytes key;
    std::optional<Bytes> before;
  };
  struct SumUndo {
    SumTrees::Leaves before;
  };
  using Undo = std::variant<RowUndo, StatUndo, MetaUndo, BlockUndo, RefUndo, PastUndo, SumUndo, HintUndo<RowKey>,
                            HintUndo<BlockKey>>;

  void put_row(const RowKey& key, const Row& row, SumChanges& sums);
  void erase_row(const RowKey& key, SumChanges& sums);
  void erase_block(const BlockKey& key, SumChanges& sums);
  void set_marks(const BlockKey& key, const Block& block, bool is_here);
  void set_ref(const Bytes& key, const std::optional<TreeRef>& ref);
  /// Returns the value before.
  std::optional<Bytes> set_past(const Bytes& key, const std::optional<Bytes>& value);
  void drop_checkpoint();
  void set_sums(const SumChanges& changes);
  template <class Key>
  void set_hint(HintTable<Key>& table, NodeId target, const Key& key, std::uint64_t sequence);
  template <class Key>
  bool hinted(const HintTable<Key>& table, const Key& key, bool synced) const;
  void take_back(Undo& undo);
  void lose_after(std::size_t keep);

  mutable std::mutex mutex_;
  std::map<RowKey, Row> rows_;  // a damaged row breaks an invariant that all others keep
  std::map<PartitionKey, PartitionStat> stats_;
  std::map<BlockKey, Block> blocks_;
  std::set<std::tuple<BlockMark, std::uint64_t, BlockKey>> marks_;  // with ~first_put_at
  std::map<Bytes, TreeRef> refs_;
  std::map<Bytes, Bytes, std::less<>> past_;
  // The keys in the order of items(). Those that a crash has lost stay.
  std::map<Bytes, RowKey> row_keys_;
  std::map<Bytes, BlockKey> block_keys_;
  SumTrees sums_;
  HintTable<RowKey> hints_;
  HintTable<BlockKey> block_hints_;
  std::optional<NodeMeta> meta_;
  std::uint64_t block_bytes_ = 0;
  std::optional<Error> refusal_;

  std::vector<Undo> undo_;              // oldest first
  std::vector<std::size_t> undo_ends_;  // after each unsynced write, the size of undo_
};

}  // namespace kinfs
