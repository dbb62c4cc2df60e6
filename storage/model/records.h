// The values that a store (storage/disk/store.h) takes and returns, beside rows and blocks.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "storage/model/bans.h"
#include "storage/model/contact.h"
#include "storage/model/dot_dates.h"
#include "storage/model/item_sum.h"
#include "storage/model/key.h"
#include "storage/model/layouts.h"
#include "storage/model/version.h"
#include "storage/model/volumes.h"

namespace kinfs {

struct ScanLimit {
  std::size_t bytes = 256 << 10;  // a page ends after the row that reaches this size; it has at least one row
  std::size_t rows = 4096;
};

struct RowPage {
  std::vector<std::pair<Bytes, Row>> rows;  // (sort key, row), ascending
  bool complete = true;                     // false: more rows follow the last one returned
};

/// The latest change of the names below one partition key: which rows it has, without the one with the empty sort key,
/// and which file each of them is.
struct PartitionStat {
  Hlc last_hlc;                   // greatest clock of a version that changed a name, see stat_of (record_codec.h)
  std::int64_t last_time_ns = 0;  // time_ns of that version
  auto operator<=>(const PartitionStat&) const = default;
};

/// "Owner `target` has not confirmed the present state of `key`": the state itself is the stored row. A store keeps
/// one hint for each (target, key). A new hint replaces the old one, so that a row written ten thousand times while
/// its owner is away is sent once. Dropping a hint does nothing if the stored one has another sequence.
struct Hint {
  NodeId target{};
  std::uint64_t sequence = 0;  // append order on this node; assigned by the core, greater each time
  RowKey key;
  bool operator==(const Hint&) const = default;
};

/// "Owner `target` does not have this block": the block itself is stored here.
struct BlockHint {
  NodeId target{};
  std::uint64_t sequence = 0;  // shares the numbering of Hint
  BlockKey key;
  bool operator==(const BlockHint&) const = default;
};

/// The target of the hints that are the journal of a roaming host (cluster/core/rows/journal.h). No host has this id.
inline constexpr NodeId kJournal{0};

/// A host of the cluster.
struct Member {
  NodeId node{};
  std::string name;     // host name, also the writer's name in versions
  std::string address;  // tcp://HOST:PORT
  Bytes public_key;     // 32 bytes, CURVE
  std::uint32_t weight = 1;
  std::string zone;
  std::uint64_t incarnation = 0;  // of two entries the greater one counts; only the member itself raises it
  Bytes client_key;               // 32 bytes, CURVE: for this host's clients; empty until the member has announced it
  bool operator==(const Member&) const = default;
};

/// For each key that two machines have used: how often that has begun or ended. So an odd number says that they use it
/// now, and of two numbers the greater one counts. See cluster/core/upkeep/clones.h.
using CloneTurns = std::map<NodeId, std::uint64_t>;

/// One record per data directory, written with sync.
struct NodeMeta {
  NodeId node{};
  Bytes cluster_id;                    // 16 bytes; a directory of another cluster is refused by it
  std::uint64_t counter_reserved = 0;  // no dot at or above this was ever handed out
  Hlc hlc_reserved;                    // no clock above this was ever handed out
  std::uint64_t boot = 0;              // the number of starts of the node on this directory
  std::uint64_t counter_floor = 0;     // dots below it may have been lost here, and exist on other hosts
  Bytes run;                           // the name of the last start, see NodeConfig
  std::uint64_t layout_number = 0;     // of `members`, if `layouts` has none; no longer written
  std::vector<Member> members;         // empty: the configuration names them
  Layouts layouts;
  std::uint64_t counter_erased = 0;  // no erased row had a dot of this node at or above it
  /// Each partition has a floor (cluster/core/upkeep/reaper.h), or none has. If there are twice as many, the first half
  /// is for keys, and the second for files.
  std::vector<Hlc> floors;
  Hlc horizon;              // a write with a clock up to it gets a new one, see cluster/core/upkeep/horizon.h
  std::uint64_t age_ms = 0;          // how long the node has run on this directory, at least
  Volumes volumes;                   // the volumes that users made, see with_first_volumes
  /// A bit for each partition, the lowest of each byte first: rows may be missing here that other owners have. If it is
  /// not empty, blocks may be too, also if no bit is set.
  Bytes incomplete;
  bool is_refilling = false;  // the blocks of `incomplete` follow rows that were missing; else they are only in doubt
  /// Roaming hosts that were away while this host took its rows from others. They may have rows and blocks that it
  /// lacks.
  std::set<NodeId> not_compared;
  ContactBook contacts;
  Bans bans;  // see cluster/core/members/bans.h
  DotDates dates;
  /// The wall time from which the host has kept all rows of files; 0: from its beginning. Absent while it may have only
  /// the share that an earlier release gave it; see cluster/core/members/old_shares.h.
  std::optional<std::int64_t> all_files_since_ms;
  CloneTurns clones;
  NodeId former_node{};  // the id before `kinfs new-key`, until the changes of that time have reached the near hosts
  bool operator==(const NodeMeta&) const = default;
};

/// A user of the blocks of a tree, as far as this node knows: a version of a row, or a program that holds a file
/// open. After a version has gone from its row, its reference counts for some time more, because a program may be
/// writing on top of it.
struct TreeRef {
  BlockTree tree;
  RowKey row;                      // the row with a version that uses the tree; for a holder, the volume alone
  Bytes holder = {};               // the holder, if the user is no row
  std::uint64_t unused_since = 0;  // age of this node (NodeMeta::age_ms) when the end of use was noticed; 0: in use
  /// ContactBook::departures when a version here first named the tree; 0 if no member was away then.
  std::uint64_t born = 0;
  NodeId named_by = {};  // if the holder is kMemberHolder: the member whose inventory has named the tree,
  NodeId kept_for = {};  // and the one that needs it,
  bool has_ended = false;  // and whether no version or program there was known to use it
  bool operator==(const TreeRef&) const = default;
};

inline constexpr ByteView kMemberHolder = "member";
/// Begins the holder of a version in this host's history. Such a reference is in use until the history marks it.
inline constexpr ByteView kPastHolder = "past";
inline bool is_of_past(const TreeRef& ref) { return ref.holder.starts_with(kPastHolder); }

/// Keys and values of the table of the past. It is this host's own, and the store does not look into it.
using PastEntries = std::vector<std::pair<Bytes, Bytes>>;

struct TreeRefPage {
  std::vector<TreeRef> refs;  // ascending by tree_ref_key (record_codec.h)
  bool complete = true;       // false: more follow the last one
};

/// Applied all or nothing.
struct Batch {
  std::vector<std::pair<RowKey, Row>> rows;
  std::vector<RowKey> erase_rows;
  std::vector<BlockKey> erase_blocks;  // their space is free after the next sync()
  std::vector<Hint> add_hints;
  std::vector<Hint> drop_hints;
  std::vector<BlockHint> add_block_hints;
  std::vector<BlockHint> drop_block_hints;
  std::vector<TreeRef> put_refs;  // replaces a ref that differs only in unused_since
  std::vector<TreeRef> drop_refs;
  std::vector<std::pair<LeafId, ItemSum>> sum_corrections;  // corrections for kept sums that do not match their items
  std::optional<NodeMeta> meta;
  PastEntries put_past;
  std::vector<Bytes> drop_past;
  bool is_promised = false;  // a program has been told that it is stored, so it may use the reserve of the disk
  bool empty() const {
    return rows.empty() && erase_rows.empty() && erase_blocks.empty() && add_hints.empty() && drop_hints.empty() &&
           add_block_hints.empty() && drop_block_hints.empty() && put_refs.empty() && drop_refs.empty() &&
           sum_corrections.empty() && !meta && put_past.empty() && drop_past.empty();
  }
  /// Whether the batch frees space, or begins to: a removal is also a row, and has hints.
  bool makes_room() const {
    if (rows.empty()) return add_hints.size() <= drop_hints.size() && add_block_hints.empty();
    return std::all_of(rows.begin(), rows.end(), [](const auto& entry) {
      const auto& versions = entry.second.versions;
      return std::all_of(versions.begin(), versions.end(), [](const Version& v) { return v.tombstone; });
    });
  }
};

/// A row or block as anti-entropy sees it. Replicas whose items of a partition are equal hold the same.
struct Item {
  Bytes key;           // row_key_bytes or block_key_bytes (record_codec.h)
  Digest128 digest{};  // of the key and, for rows, of the state; only of the key if the stored row cannot be read
  // Not sent to other hosts:
  Hlc grave = {};            // Row::latest() of a row that is_grave(); else 0
  Hlc oldest = {};           // Row::oldest() of a row; 0 for blocks, and when the stored row cannot be read
  std::uint64_t put_at = 0;  // of a block, see Store::put_block
  std::uint32_t bytes = 0;   // of a block
  bool operator==(const Item&) const = default;
};

struct ItemPage {
  std::vector<Item> items;  // ascending by key
  bool complete = true;     // false: there may be more after `last`
  Bytes last;               // the last key that was looked at, if not complete
};

struct StoreUsage {
  std::uint64_t total_bytes = 0;  // of the disk's file system; 0: not bounded
  std::uint64_t free_bytes = 0;
  std::uint64_t rows_estimate = 0;
  std::uint64_t block_bytes = 0;
  bool full = false;  // the store refuses blocks, or all writes, for want of space
  bool lacks_holes = false;   // its file system cannot free the space of erased blocks
  bool lacks_spares = false;  // it could not write the second copy of its index of blocks
  bool frees_in_vain = false;  // erased blocks have gained no space of late; see disk/late_space.h
  std::uint32_t late_kib = 0;  // erased, and not yet in `free_bytes`
  std::uint64_t room_for_rows = UINT64_MAX, room_for_blocks = UINT64_MAX;  // the bytes that the store still takes
  bool others_have_room = false;  // told to clients: other hosts in reach take what this one has no room for
};

}  // namespace kinfs
