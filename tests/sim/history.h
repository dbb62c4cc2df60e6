// The checkers: what clients wrote and were told, and whether the cluster kept its word.
//
// They stand outside of the nodes and know nothing of planted bugs: they see requests, answers, and, as an
// omniscient observer, what lies on which disk. Promises held:
//  - every acknowledged write is current, or something that was written over it is accounted for in turn, or it
//    was discarded by a client that was shown it (no lost update; siblings are never dropped unseen);
//  - an unsynced write may vanish only when every host that had it at its acknowledgement lost its disk's tail, or had
//    given up its part in it already; a synced one only when every host that had it synced lost its disk;
//  - an answer that is not degraded was confirmed by W owners, all rows of a batch by the same ones, and is synced
//    there when that was asked for;
//  - after an answer that is not degraded, no later read that is not degraded misses it, or shows what it superseded;
//  - what a read has shown, a later one through the same host, when it is an owner or will be, shows too, or what
//    replaced it;
//  - what an acknowledged write superseded does not come back;
//  - a degraded answer says that a key is absent only where the host that gives it is an owner;
//  - what was refused for good was done nowhere, and never is;
//  - of two exclusive puts that know nothing of each other, W owners confirm one;
//  - the clock of a write is greater than those of what it replaced;
//  - one write shows once, however often it was sent; no dot ever names two writes;
//  - once healed: hints drain, W owners hold every acknowledged write and block; then all owners become equal, and have
//    all blocks, by anti-entropy with no reads or, without it, by one read of each key; every acknowledged block can be
//    read;
//  - what blocks a version needs, each host that has it knows; they are there as long as it is, and go some time after;
//  - what was acknowledged by a quorum is on W owners in a layout before any host drops the one before it;
//  - no node sends what another's decoder refuses.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "sim/world.h"

namespace kinfs::sim {

using WriteId = std::uint64_t;

/// A write in words; the value of those that have one.
Bytes value_of(WriteId id);
/// The checkers know it again by the time that it carries: a tombstone has no value.
inline WriteId id_of(const Version& version) { return static_cast<WriteId>(version.time_ns); }

class History : public World::Observer {
 public:
  explicit History(World& world) : world_(world) {
    world.observe(this);
    world.thefts.violation = [this](const std::string& what) { violation(what); };
  }

  /// A client is about to send a put of one row. `superseded`: the writes it means to replace.
  WriteId begin(const RowKey& key, std::set<WriteId> superseded, bool discard_only, bool tombstone);
  /// The write is part of an exclusive put. `seen`: what its writer was shown.
  void is_exclusive(WriteId id, const EventId& event, CausalContext seen) {
    writes_[id - 1].exclusive = Exclusive{event, std::move(seen)};
  }
  /// From now on near hosts get what a roaming host writes in its order. Clients that go from host to host, and write
  /// on top of what they have seen elsewhere, bring it out of order.
  void expect_order() { expects_order_ = true; }
  /// Of one put; the writes that it only discarded included.
  void acknowledged(const std::vector<WriteId>& ids, bool sync, bool degraded);
  /// The first answer to a put was an error that does not leave the outcome open.
  void refused(const std::vector<WriteId>& ids, const Error& error);
  /// A client is about to read: what it must see is fixed now.
  struct Expectation {
    std::vector<WriteId> writes;
    std::set<WriteId> shown;       // by an earlier read through `host`,
    std::int64_t shown_since = 0;  // which began then
    std::size_t host = 0;
    bool by_owner = false;  // `host` is one, or will be
    std::int64_t begun_us = 0;
  };
  Expectation expect(const RowKey& key, std::size_t host) const;
  void read(const RowKey& key, const Expectation& expectation, const Row& row, bool degraded);
  /// A degraded answer by `host` said that there is no such key: only a replica of its own could tell.
  void concluded_absence(std::size_t host, const RowKey& key);
  void begin_block(const BlockKey& key, const SharedBytes& bytes);
  void acknowledged_block(const BlockKey& key, bool sync, bool degraded);
  /// It is said to be on disk at W owners, now or before.
  void synced_block(const BlockKey& key);
  void read_block(const BlockKey& key, const SharedBytes& bytes);
  /// The version of that write names a tree of these blocks, of which the last is the root and the others its leaves.
  void needs(WriteId id, std::vector<BlockKey> blocks) { writes_[id - 1].blocks = std::move(blocks); }
  std::vector<BlockKey> leaves_of(WriteId id) const;

  /// After healing, before any read.
  void check_drained();
  /// After anti-entropy, or one read of each key.
  void check_converged();
  /// After anti-entropy: every owner has every block.
  void check_blocks();
  /// Each host knows of the trees of blocks that its versions name.
  void check_tree_refs();
  /// After that and some time more: what a host holds and does not own, in words; empty: nothing.
  std::string not_surrendered() const;
  /// After that and some time more: what was removed long ago and is not forgotten, in words; empty: nothing.
  std::string not_reaped() const;
  /// After that and some time more: a host that has a block which no version needs, in words; empty: there is none.
  std::string not_reclaimed() const;
  /// All blocks that must be readable.
  std::vector<BlockKey> blocks_that_must_be() const;

  void saved(std::size_t host, const Batch& batch) override;
  void lost_tail(std::size_t host) override;
  void lost_disk(std::size_t host, bool emptied) override;
  void lost_block(std::size_t host, const BlockKey& key) override;
  void lost_row(std::size_t host, const RowKey& key) override;
  void lost_rows(std::size_t host, std::uint16_t partition) override;
  void reads_by(std::size_t reader, const LayoutRecord& layout) override;
  void reads_by_dropped(std::size_t reader, const LayoutRecord& layout) override;

  void violation(const std::string& what);
  const std::vector<std::string>& violations() const { return violations_; }
  std::vector<RowKey> keys() const;
  std::uint64_t true_siblings = 0;  // reads that showed more than one live write

 private:
  /// What became of the hosts that had a thing.
  struct Kept {
    bool acknowledged = false, sync = false, degraded = false;
    // Hosts that kept it when it was acknowledged, synced where that was asked for: owners alone, when they were
    // enough.
    std::set<std::size_t> holders;
    std::set<std::size_t> lost_at;  // of those, the ones that may have lost it since
    std::set<std::size_t> late;     // and the ones that knew already that they own it no more
    bool lost_on_the_way = false;   // some host lost a tail before the acknowledgement arrived: it may have confirmed
    bool owner_lost = false;        // some owner lost a tail since: it may have taken the write, and confirmed a hint
    bool disk_lost = false;         // some host lost its disk, and with it what was synced, and hints
    bool older_disk = false;        // and got one that is not empty, which it takes for its own
    std::set<std::size_t> empty_owners;  // owners that did
    std::set<std::size_t> damaged_at;    // hosts that could not read it any more, and say so until it is restored
    bool gone = false;                   // where it was damaged, and at that moment nobody else had it
    /// Some host that confirmed it has it still: the others are restored from that.
    bool is_left() const {
      return damaged_at.empty() ||
             (lost_at.empty() && !lost_on_the_way &&
              std::any_of(holders.begin(), holders.end(), [&](auto host) { return !damaged_at.contains(host); }));
    }
    /// The quorum that confirmed it is still one.
    bool certain() const { return !disk_lost && is_left() && (sync || (lost_at.empty() && !lost_on_the_way)); }
    /// It is not, but those that went are known to lack it, until those that are left have given it back.
    bool comes_back() const { return sync && !older_disk && damaged_at.empty() && lost_at.size() < holders.size(); }
    /// And its hints are, or did their work for good.
    bool drains() const { return certain() && damaged_at.empty() && (sync || !owner_lost); }
    bool may_vanish(std::size_t write_quorum) const {
      if (gone || !is_left()) return true;
      if (empty_owners.size() >= write_quorum) return true;  // its hints may have gone to them
      // What is written to one that has left, by who does not know yet, only those who stay will have.
      const auto stays = [&](auto host) { return !lost_at.contains(host) && (sync || !late.contains(host)); };
      if (lost_at.empty() ? !holders.empty() : std::any_of(holders.begin(), holders.end(), stays)) return false;
      return disk_lost || (!sync && (lost_on_the_way || !holders.empty()));
    }
    void lose_tail(std::size_t host, bool owner);
    void lose_disk(std::size_t host, bool owner, bool emptied);
  };
  struct Exclusive {
    EventId event;
    CausalContext seen;
  };
  struct Write : Kept {
    RowKey key;
    std::optional<Exclusive> exclusive;
    std::set<WriteId> superseded;
    std::int64_t begun_us = 0;  // the same for all writes of a put
    bool discard_only = false;
    bool tombstone = false;
    bool reaped = false;              // at some owner, once
    std::set<std::size_t> reaped_at;  // owners that have not lost anything since
    bool refused = false;
    Hlc hlc;  // once it is known
    std::vector<BlockKey> blocks;
  };
  struct Block : Kept {
    bool damaged = false;  // somewhere, once: who confirms that it is there may not have looked
    SharedBytes bytes;
  };
  /// Where blocks are reclaimed, those of versions that live on some disk; else all that there are.
  std::set<BlockKey> needed() const;
  /// Whether an acknowledged write superseded that one.
  bool was_replaced(WriteId id) const;
  void check_evicted(std::size_t host, const BlockKey& key);
  bool owns(std::size_t host, const Write& w) const;
  bool owns(std::size_t host, const BlockKey& key) const;
  bool votes(std::size_t host, const Write& w) const;
  /// What `host` has of it, it keeps for the cluster: it is an owner, or has a hint. What others saved before they were
  /// killed, with no hint yet, no answer rests on and nobody looks for.
  bool keeps(std::size_t host, const Write& w) const;
  bool holds(std::size_t host, WriteId id) const;
  std::set<std::size_t> holders_of(WriteId id) const;
  std::set<std::size_t> holders_of(const BlockKey& key) const;
  bool holds_synced(std::size_t host, WriteId id) const;
  void look_for_trouble();
  void check_order(const Version& v);
  void check_clock(Write& w, WriteId id, Hlc hlc);
  void check_only_one(WriteId id);
  bool may_be_replaced(WriteId id) const;
  void check_confirmed(const Kept& kept, const std::set<std::size_t>& confirmed, VolumeId volume, const Bytes& key,
                       const std::string& what);
  void check_stays_dead(const Write& w, const std::set<WriteId>& live);
  void cannot_be_read(std::size_t host, const RowKey& key);
  void look_at_disk(std::size_t host);
  void check_shown(const RowKey& key, const Expectation& expectation, const std::set<WriteId>& live, bool degraded);
  bool accounted_for(WriteId id, const std::set<WriteId>& live) const;
  std::set<WriteId> live_in(const Row& row);

  World& world_;
  std::vector<Write> writes_;  // by id - 1
  std::map<RowKey, std::vector<WriteId>> by_key_;
  std::map<WriteId, std::vector<WriteId>> superseded_by_;  // attempted or acknowledged
  std::map<std::pair<std::size_t, RowKey>, std::set<WriteId>> last_saved_;  // and not lost since
  std::set<std::pair<std::size_t, LeafId>> damaged_leaves_;  // by host: their sums may be wrong, and no others
  std::set<std::pair<std::size_t, std::uint16_t>> damaged_partitions_;  // by host: where it had to read elsewhere
  struct Shown {
    std::set<WriteId> live;
    std::int64_t begun_us = 0;
    std::int64_t given_up_us = -1;  // when that host last erased the row
  };
  std::map<std::pair<std::size_t, RowKey>, Shown> shown_;  // by the last read through each owner
  std::map<Dot, WriteId> dots_;
  bool expects_order_ = false;
  std::set<WriteId> at_near_hosts_;  // of those that roaming hosts have written
  std::int64_t trouble_us_ = 0;      // when a near host was last out of another one's reach
  std::map<BlockKey, Block> blocks_;
  std::vector<std::string> violations_;
  std::int64_t last_loss_us_ = -1;  // when some host last lost a tail
  std::int64_t last_disk_loss_us_ = -1;
};

}  // namespace kinfs::sim
