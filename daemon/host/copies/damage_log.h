// Remembers the blocks that this disk has failed to return, so that no count takes them for copies.
//
// The node reads its store through this class. So the damage is noted whoever meets it: the scrub, a program, or the
// sender of a journal. The notes lie in the table of the past, under 'c' 'd' and the key of the block.
//
// Threading: the thread of the host.
#pragma once

#include <map>
#include <set>
#include <utility>

#include "storage/disk/store.h"

namespace kinfs::daemon {

class DamageLog final : public Reader {
 public:
  /// `store` must outlive the log.
  explicit DamageLog(const Store& store);

  /// Whether the last read of the block has failed. A block that an earlier process has noted is read once more.
  bool is_damaged(const BlockKey& key) const;
  bool has_damage_in(std::uint16_t partition) const;
  bool has_damage_of(const Bytes& file_id) const { return files_.contains(file_id); }
  /// Returns the ids of the files with damage, at most `most`.
  std::vector<Bytes> files(std::size_t most) const;
  /// The block was written anew or erased.
  void forget(const BlockKey& key) const { note(key, /*is_bad=*/false); }
  /// Returns the ids of the files that have got or lost a note since the last call.
  std::set<Bytes> take_changed() { return std::exchange(changed_, {}); }
  /// Writes the new notes. After a failure, the next call tries again.
  void save_to(Store& store);

  Result<SharedBytes> get_block(const BlockKey& key) const override;
  Result<SharedBytes> read_block(const BlockKey& key, BlockRange range) const override;

  Result<Row> get(const RowKey& key) const override { return store_.get(key); }
  Result<RowPage> scan(VolumeId volume, ByteView key, ByteView from, ScanLimit limit) const override {
    return store_.scan(volume, key, from, limit);
  }
  Result<PartitionStat> stat(VolumeId volume, ByteView key) const override { return store_.stat(volume, key); }
  Result<std::vector<Hint>> hints(NodeId target, std::uint64_t after, std::size_t limit) const override {
    return store_.hints(target, after, limit);
  }
  Result<std::vector<BlockHint>> block_hints(NodeId target, std::uint64_t after, std::size_t limit) const override {
    return store_.block_hints(target, after, limit);
  }
  std::uint64_t hint_count(NodeId target) const override { return store_.hint_count(target); }
  using Reader::has_hint;
  bool has_hint(NodeId target, const RowKey& key) const override { return store_.has_hint(target, key); }
  Result<std::uint64_t> hint_sequence(NodeId target, const BlockKey& key) const override {
    return store_.hint_sequence(target, key);
  }
  std::vector<NodeId> hint_targets() const override { return store_.hint_targets(); }
  Result<std::uint64_t> last_hint_sequence() const override { return store_.last_hint_sequence(); }
  Result<std::optional<NodeMeta>> meta() const override { return store_.meta(); }
  SharedBytes patch_of(const BlockKey& key) const override { return store_.patch_of(key); }
  bool takes_patch(const BlockKey& key, ByteView patch, Checksum sum) const override {
    return store_.takes_patch(key, patch, sum);
  }
  std::vector<MarkedBlock> marked(BlockMark mark, std::uint64_t before_at) const override {
    return store_.marked(mark, before_at);
  }
  Result<bool> has_block(const BlockKey& key) const override { return store_.has_block(key); }
  using Reader::items;
  Result<ItemPage> items(ItemKind kind, std::uint16_t partition, ByteView after, std::size_t limit,
                         const LeafSet& leaves) const override {
    return store_.items(kind, partition, after, limit, leaves);
  }
  ItemSum sum(ItemKind kind, std::uint16_t partition) const override { return store_.sum(kind, partition); }
  LeafSums leaf_sums(ItemKind kind, std::uint16_t partition) const override {
    return store_.leaf_sums(kind, partition);
  }
  Result<TreeRefPage> tree_refs(ByteView prefix, ByteView after, std::size_t limit) const override {
    return store_.tree_refs(prefix, after, limit);
  }
  StoreUsage usage() const override { return store_.usage(); }
  bool needs_pause() const override { return store_.needs_pause(); }
  void forget_cached() const override { store_.forget_cached(); }

 private:
  void note(const BlockKey& key, bool is_bad) const;
  void note_failure(const BlockKey& key, const Error& error) const;

  const Reader& store_;
  mutable std::map<Bytes, bool> blocks_;        // by block_key_bytes(): whether this process has seen the damage
  mutable std::map<Bytes, std::size_t> files_;  // the number of those, by file id
  mutable std::set<Bytes> changed_, unsaved_;
};

}  // namespace kinfs::daemon
