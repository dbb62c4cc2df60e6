// Makes dots, and never the same one twice.
//
// Counters are reserved in blocks, by a record that is fsynced before the first of them is used. Every start begins at
// the end of the last reservation. Unless the disk is sure to have lost nothing, it also begins at least at the number
// that the wall clock gives (least_at), and *leaps* from there by a random distance, since the clock may be as old as
// the disk. So a directory that was emptied, or restored from an older copy, does not use the numbers of its former
// life again.
//
// The counters also leap if a peer has seen one that this node has not made yet (observe). A former life with a million
// writes is hit in one of eight million leaps, and there is room for half a million of them.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <random>
#include <set>
#include <span>
#include <unordered_map>
#include <utility>
#include <vector>

#include "cluster/core/base/node_types.h"
#include "cluster/core/base/only.h"
#include "storage/disk/damage.h"

namespace kinfs::cluster {

class BanKeeper;
class CloneWatch;
class Contacts;
class Horizon;
class Membership;
class OldShares;
class OwnDisk;
class Reaper;
class Surrender;
class VolumeTable;

class DotSource {
 public:
  static constexpr std::uint64_t kBlock = 1 << 16;  // a burst does not outrun the fsync that reserves the next
  static constexpr std::int64_t kClockAheadMs = 60'000;
  static constexpr std::uint64_t kLongestLeap = std::uint64_t{1} << 43;

  /// `seed` must differ at each start, whatever the disk and the clock say.
  explicit DotSource(std::uint64_t seed) : random_(seed) {}
  /// The lowest counter of a start at this time. It grows by 1024 each millisecond; no node makes dots faster for long.
  static std::uint64_t least_at(std::int64_t wall_ms) {
    return static_cast<std::uint64_t>(std::clamp<std::int64_t>(wall_ms, 0, 1ll << 44)) << 10 | 1;
  }

  /// Begins with the record on disk, if there is one. Returns a new record, which must be on disk before next() gives
  /// a dot. `has_blocks`: they count as complete even if the disk may have lost writes.
  NodeMeta start(const std::optional<NodeMeta>& stored, const NodeConfig& config, Time now, bool has_blocks = false);
  /// Tells that a record which start() or extend() returned is on disk.
  void reserved(const NodeMeta& record) {
    if (record.counter_floor == meta_.counter_floor) durable_ = std::max(durable_, record.counter_reserved);
  }
  /// Tells that the record could not be saved: extend() returns it again.
  void not_reserved() { moved_ = true; }
  /// Returns a new dot; nullopt while the reservation is not on disk, when the caller refuses with kBusy.
  std::optional<Dot> next();
  /// Lends the next dots to a queue, and returns its terms but for the owner and the clock. next() gives no dot until
  /// take_back(). Returns nullopt while too few are reserved.
  std::optional<QueueTerms> lend(bool is_undated);
  void take_back() { is_lent_ = false; }
  bool is_lent() const { return is_lent_; }
  /// A put from the queue has this dot. Returns whether this start has lent it, and it may vouch for earlier ones.
  bool use_lent(const Dot& dot);
  /// Notes that the last dot of next() is used as an undated one. Returns a record to save if its range is new.
  std::optional<NodeMeta> note_undated();
  /// The ranges of undated dots of all nodes.
  const DotDates& dates() const { return meta_.dates; }
  /// Merges `ranges` into dates(). extend() returns the record if they are new.
  void add_dates(Only<Horizon, DotSource> /*caller*/, std::span<const DotDates::Range> ranges) {
    moved_ |= meta_.dates.merge(ranges);
  }
  /// Returns a record to save when half of the block is used, when observe() moved on, or when the clock nears its
  /// reservation and the node `is_saving` something else.
  std::optional<NodeMeta> extend(Hlc clock, std::int64_t wall_ms, bool is_saving = true);
  /// `counter` is of a dot of this node. Returns true when this node does not know that dot: then its disk is an older
  /// one, and other nodes may have what it made since. It leaps past the counter, and makes no dot until that is on
  /// disk.
  bool observe(std::uint64_t counter);
  /// Returns the record to save together with the erasure of rows in that partition.
  NodeMeta erases(Shard shard);
  /// A new dot vouches for this node's earlier dots on the same row, since its context covers them. Returns the counter
  /// after which it does so. `last` is the latest dot in the row's state here. Dots from before the last start are not
  /// covered, nor those from before rows of this partition were erased: the owners may have them.
  std::uint64_t vouches_from(Shard shard, std::uint64_t last) const;
  /// Rows of that partition that this node lacks are dead up to this clock (reaper.h).
  Hlc floor(Shard shard) const;
  /// Sets the floor, and returns the record to save. It may always be lowered; reaper.h says when it may be raised.
  NodeMeta with_floor(Only<Reaper, Surrender>, Shard shard, Hlc floor);
  /// Lowers all floors to `limit`. The caller saves the record.
  void limit_floors(Only<Membership>, Hlc limit) {
    for (auto& floor : meta_.floors) floor = std::min(floor, limit);
  }
  /// Whether rows of that partition may be missing here that the other owners have (storage/disk/damage.h).
  bool lacks(Shard shard) const { return names_partition(meta_.incomplete, partition_of(shard)); }
  bool lacks_any() const {
    return std::any_of(meta_.incomplete.begin(), meta_.incomplete.end(), [](char bits) { return bits != 0; });
  }
  /// Whether blocks may be missing here that the other owners have.
  bool lacks_blocks() const { return !meta_.incomplete.empty(); }
  /// Notes that rows and blocks may be missing in all partitions. Counts once for each start; extend() returns the
  /// record.
  void lacks_all();
  /// Whether an earlier start made the dot with that counter, and this disk does not know it.
  bool is_of_lost_start(std::uint64_t counter) const { return counter >= skipped_from_ && counter < started_at_; }
  /// Sets the partitions in which rows may be missing, and returns the record to save. Blocks may be missing still.
  NodeMeta with_incomplete(Only<OwnDisk>, const Bytes& partitions) {
    meta_.incomplete = partitions.empty() ? kBlocksAlone : partitions;
    meta_.is_refilling = true;
    return meta_;
  }
  /// Notes that no block is missing, and returns the record to save. Call it when no row is missing.
  NodeMeta with_all_blocks(Only<OwnDisk>) {
    meta_.incomplete.clear();
    meta_.is_refilling = false;
    return meta_;
  }
  /// Whether rows are missing, or were, and their blocks have not all come yet.
  bool is_refilling() const { return meta_.is_refilling || lacks_any(); }
  /// See NodeMeta::not_compared.
  const std::set<NodeId>& not_compared() const { return meta_.not_compared; }
  NodeMeta with_not_compared(Only<OwnDisk> /*caller*/, std::set<NodeId> nodes) {
    meta_.not_compared = std::move(nodes);
    return meta_;
  }
  /// Whether the disk is sure to have everything that earlier starts wrote.
  bool nothing_lost() const { return nothing_lost_; }
  /// See NodeMeta.
  const std::optional<std::int64_t>& all_files_since_ms() const { return meta_.all_files_since_ms; }
  NodeMeta with_all_files(Only<OldShares>, std::int64_t since_ms) {
    meta_.all_files_since_ms = since_ms;
    return meta_;
  }
  /// Notes that rows may be missing in these partitions too, and returns the record to save.
  NodeMeta with_missing(Only<OldShares>, std::span<const std::uint16_t> partitions) {
    for (const auto partition : partitions) name_partition(meta_.incomplete, partition);
    return meta_;
  }
  /// The limit of this node's horizon (horizon.h).
  Hlc horizon() const { return meta_.horizon; }
  NodeMeta with_horizon(Only<Horizon>, Hlc horizon) {
    meta_.horizon = horizon;
    return meta_;
  }
  /// How long this node has run on its directory (NodeMeta). Never 0; a start that was not clean loses a little of it.
  std::uint64_t age_ms() const { return meta_.age_ms; }
  /// Tells the time, for age_ms().
  void runs(Time now);
  /// Sets the members, and returns the record to save.
  NodeMeta with_members(Only<Membership>, Layouts layouts, std::vector<Member> members) {
    meta_.layouts = std::move(layouts);
    meta_.members = std::move(members);
    return meta_;
  }
  /// Sets the bans, and returns the record to save.
  NodeMeta with_bans(Only<BanKeeper>, Bans bans) {
    meta_.bans = std::move(bans);
    return meta_;
  }
  /// Sets both fields, and returns the record to save. extend() returns it too.
  NodeMeta with_clones(Only<CloneWatch> /*caller*/, CloneTurns clones, NodeId former_node) {
    meta_.clones = std::move(clones);
    meta_.former_node = former_node;
    moved_ = true;
    return meta_;
  }
  const CloneTurns& clones() const { return meta_.clones; }
  NodeId former_node() const { return meta_.former_node; }
  /// Sets the volumes, and returns the record to save.
  NodeMeta with_volumes(Only<VolumeTable>, Volumes volumes) {
    meta_.volumes = std::move(volumes);
    return meta_;
  }
  /// Sets the contacts, and returns the record to save.
  NodeMeta with_contacts(Only<Contacts>, ContactBook contacts) {
    meta_.contacts = std::move(contacts);
    return meta_;
  }
  const ContactBook& contacts() const { return meta_.contacts; }
  /// For the planted bug alone: also where the last numbers ended, or no row would take the new ones.
  void forget() {
    next_ = 1;
    meta_.counter_floor = 0;
    moved_ = true;
  }

 private:
  inline static const Bytes kBlocksAlone = Bytes(1, '\0');  // of NodeMeta::incomplete

  void leap();

  std::mt19937_64 random_;
  NodeMeta meta_;
  std::uint64_t next_ = 0;

  std::unordered_map<std::uint16_t, std::uint64_t> erased_;
  std::uint64_t durable_ = 0;
  std::uint64_t skipped_from_ = 0, started_at_ = 0;  // this start has passed over the counters between
  bool is_lent_ = false;
  bool lacked_all_ = false;
  bool nothing_lost_ = false;
  std::uint64_t age_before_ = 1;     // age_ms at the start
  std::int64_t started_ms_ = 0;      // time of the start
  bool moved_ = false;               // extend() must return the record
  bool vouches_for_all_ = false;     // a planted bug
  bool vouches_for_erased_ = false;  // another one
};

}  // namespace kinfs::cluster
