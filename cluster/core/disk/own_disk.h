// The contents of this node's disk, and the rows and blocks that it may lack. All writes go through Effects.
//
// A host that lacks rows takes them from all other owners, and from at least one host that lacks none. It waits for no
// roaming host beyond that. If no owner was complete, the roaming hosts that were away are *not compared with*: a
// change that only they have is invisible until they return, and this host reaps and reclaims nothing until then.
// Nothing comes back from the dead, since no tombstone has gone without them (upkeep/reaper.h).
#pragma once

#include <bitset>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "cluster/core/disk/change_log.h"
#include "cluster/core/disk/dot_source.h"
#include "cluster/core/ring/ring.h"

namespace kinfs::cluster {

/// Whether this error of a read means that the block is lost here. Other errors may pass.
inline bool is_lost(const Error& error) { return error.code == Errc::kNotFound || error.code == Errc::kCorrupt; }

class OwnDisk : Uses<Run, const Ring> {
 public:
  template <class Self>
  struct Ref {
    Self& disk_;
  };
  OwnDisk(Uses shared, const Reader& s, std::uint64_t seed) : Uses(shared), store(s), dots(seed) {}

  const Reader& store;
  DotSource dots;
  ChangeLog changes;

  /// The row as it will be once this round's saves are carried out: one input may write a row twice.
  Result<Row> row(const RowKey& key) const;
  /// The same, for a row that this round needs again: the store is read once.
  Result<Row> row_for_round(const RowKey& key);
  /// Whether this round may have saved the row, which the store does not show yet.
  bool may_change(const RowKey& key) const { return saved_now_.contains(key); }
  /// This round saves `after` as that row, or erases the row if `after` is null.
  void note_saved(Only<Effects> effects, const RowKey& key, const Row* after, std::optional<ClientId> writer) {
    changes.note_row(effects, key, row(key), after, writer);
    saved_now_.insert_or_assign(key, after != nullptr ? Row(*after) : Row());
  }
  void begin_round(Only<Core>) { saved_now_.clear(); }
  /// The damaged rows that row() has met since the last call, for row_restorer.h.
  std::set<RowKey> take_damaged() { return std::exchange(damaged_, {}); }

  /// How long this node has run on its directory. Setting the clock does not change it.
  std::uint64_t age_ms() const { return dots.age_ms(); }
  /// The time at which the block was put, as given to Store::put_block; 0 when the block is not here or has no time.
  std::uint64_t put_at(const BlockKey& key) const;
  bool has_block(const BlockKey& key) const { return put_at(key) != 0 || store.has_block(key).value_or(false); }
  /// Milliseconds since put_at(); 0 when that is not known.
  std::uint64_t age_of(const BlockKey& key) const;

  /// The clock up to which rows that this node lacks are dead (reaper.h).
  Hlc floor(std::uint16_t partition) const { return run_.bug(PlantedBug::kNoFloor) ? Hlc{} : dots.floor(partition); }
  /// Whether rows of that partition may be missing here. Then a row that is not here may still be at the other owners.
  bool lacks(std::uint16_t partition) const { return dots.lacks(partition) && !run_.bug(PlantedBug::kReadIncomplete); }
  /// Whether this node keeps the rows of that partition by the layout that it reads by, and lacks none.
  bool has_rows(std::uint16_t partition) const {
    return ring_.placement.reading().keeps(run_.config.self, ItemKind::kRow, partition) && !lacks(partition);
  }
  /// Whether blocks may be missing here that other owners have.
  bool lacks_blocks() const { return dots.lacks_blocks() && !run_.bug(PlantedBug::kCountRowsAlone); }
  /// Whether there is evidence for that. After a boot, a host only doubts its blocks, and compares them quietly. If the
  /// configuration lists the hosts, a new disk may look the same.
  bool is_refilling() const {
    const bool trusts_boots = run_.config.members_grow && !run_.bug(PlantedBug::kAlarmAfterBoot);
    return lacks_blocks() && (dots.is_refilling() || !trusts_boots);
  }
  /// The members that this node has not compared with, as the head of this file explains.
  std::set<NodeId> not_compared() const;
  bool has_compared_with_all() const { return not_compared().empty() || run_.bug(PlantedBug::kForgetUncompared); }
  /// Whether `node` may have blocks that this disk has lost.
  bool may_lack_blocks_of(NodeId node) const { return lacks_blocks() || dots.not_compared().contains(node); }
  /// A row was restored without these roaming hosts. Returns the record to save.
  NodeMeta leave_out(const std::set<NodeId>& nodes);
  /// Whether this node serves its clients alone in that partition: it roams, and has all rows. While the members
  /// change, one that begins to roam does not do so yet, and one that ends it still does.
  bool works_alone(std::uint16_t partition) const {
    return ring_.placement.reading().roams(run_.config.self) && !lacks(partition);
  }
  /// Whether this node roams, and still has to ask others for rows. They fill its line meanwhile.
  bool awaits_copy() const {
    return ring_.roams() && (!ring_.placement.reading().roams(run_.config.self) || dots.lacks_any());
  }
  /// Looks in the row's context for dots of this node that it does not know: then its disk is an older one.
  void observe(const Row& row);
  /// Other nodes have shown that this disk was restored from a copy, or emptied: rows that this node confirmed may be
  /// missing.
  void has_older_disk();
  /// Other nodes may have rows of that partition with dots of this node that it does not have itself: later dots must
  /// not cover these.
  void vouch_no_more(std::uint16_t partition) { (void)dots.erases(partition); }
  using Shards = std::bitset<kShards>;
  /// Anti-entropy has taken over all rows of these nodes, each of which lacked none in the shards beside it. Returns a
  /// record to save, if any.
  std::optional<NodeMeta> has_what_they_have(const std::map<NodeId, Shards>& nodes);
  /// The same for their blocks.
  std::optional<NodeMeta> has_their_blocks(const std::set<NodeId>& nodes);
  /// Whether has_what_they_have() was called for `node` since this start.
  bool has_compared_with(NodeId node) const { return compared_.contains(node); }
  /// Whether this node has all rows of the partition that the healthy other owners have, and those of a complete host.
  bool has_what_is_in_reach(std::uint16_t partition) const;

 private:
  bool may_give(NodeId node) const;
  bool has_taken_rows(Shard shard) const;

  std::map<RowKey, Row> saved_now_;
  mutable std::set<RowKey> damaged_;  // since take_damaged()
  std::set<NodeId> compared_;         // see has_compared_with()
  std::set<NodeId> blocks_compared_;  // see has_their_blocks()
  Shards from_complete_;              // taken from a host that lacked no rows there
  Shards from_owner_;                 // and that was an owner
};

}  // namespace kinfs::cluster
