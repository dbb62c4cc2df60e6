// What one node keeps on its disk: rows, hints, counters, and blocks.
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

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "storage/item_sum.h"
#include "storage/key.h"
#include "storage/layouts.h"
#include "storage/model/bans.h"
#include "storage/model/contact.h"
#include "storage/result.h"
#include "storage/version.h"
#include "storage/volumes.h"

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
  Bytes erased_in;          // a bit for each partition, the lowest of each byte first; earlier releases read it
  std::vector<Hlc> floors;  // of each partition, see cluster/core/upkeep/reaper.h; empty: none has one
  Hlc horizon;              // a write with a clock up to it gets a new one, see cluster/core/upkeep/horizon.h
  std::uint64_t age_ms = 0;          // how long the node has run on this directory, at least
  Volumes volumes;                   // the volumes that users made, see with_first_volumes
  /// Bits as in erased_in: rows may be missing here that other owners have. If it is not empty, blocks may be too, also
  /// if no bit is set.
  Bytes incomplete;
  ContactBook contacts;
  Bans bans;  // see cluster/core/members/bans.h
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
  NodeId kept_for = {};  // and the one that needs it
  bool operator==(const TreeRef&) const = default;
};

inline constexpr ByteView kMemberHolder = "member";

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
  std::vector<std::pair<LeafId, ItemSum>> mend_sums;  // corrections for kept sums that do not match their items
  std::optional<NodeMeta> meta;
  bool empty() const {
    return rows.empty() && erase_rows.empty() && erase_blocks.empty() && add_hints.empty() && drop_hints.empty() &&
           add_block_hints.empty() && drop_block_hints.empty() && put_refs.empty() && drop_refs.empty() &&
           mend_sums.empty() && !meta;
  }
  /// Whether the batch frees space, or begins to: a removal is also a row, and has hints.
  bool makes_room() const {
    if (rows.empty()) return add_hints.empty() && add_block_hints.empty();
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
};

class Reader {
 public:
  virtual ~Reader() = default;
  /// Returns an empty Row if the row was never written. Fails with kCorrupt if the stored bytes cannot be read.
  virtual Result<Row> get(const RowKey& key) const = 0;
  /// Returns rows with sort key >= `from`.
  virtual Result<RowPage> scan(VolumeId volume, ByteView partition_key, ByteView from, ScanLimit limit) const = 0;
  virtual Result<PartitionStat> stat(VolumeId volume, ByteView partition_key) const = 0;
  /// Return hints for `target` with sequence > `after`, ascending, at most `limit`.
  virtual Result<std::vector<Hint>> hints(NodeId target, std::uint64_t after, std::size_t limit) const = 0;
  virtual Result<std::vector<BlockHint>> block_hints(NodeId target, std::uint64_t after, std::size_t limit) const = 0;
  /// Returns the number of hints for rows and blocks, without reading them.
  virtual std::uint64_t hint_count(NodeId target) const = 0;
  /// Returns the targets that have hints, ascending.
  virtual std::vector<NodeId> hint_targets() const = 0;
  /// Returns the greatest sequence of any stored hint, 0 if there is none. Called only at the start.
  virtual Result<std::uint64_t> last_hint_sequence() const = 0;
  /// Returns nullopt in a new directory.
  virtual Result<std::optional<NodeMeta>> meta() const = 0;
  /// Checks the bytes against the hash. Fails with kCorrupt if they do not match, and with kNotFound if the block
  /// is not here.
  virtual Result<SharedBytes> get_block(const BlockKey& key) const = 0;
  /// Whether the block is here, and safe after the next sync(). A block that an earlier process stored is read and
  /// checked, because a power cut may have taken its bytes.
  virtual Result<bool> has_block(const BlockKey& key) const = 0;
  /// Returns the items of a partition with keys greater than `after` (empty: all), from the leaves in `leaves`: at
  /// most `limit` items, and not many more than 256 KiB of keys. Keys of other leaves cost a look each, so a call
  /// looks at no more than 16 times `limit` keys.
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
  /// Makes the next reads go to the files, so that they meet any damage there.
  virtual void forget_cached() const {}
};

class Store : public Reader {
 public:
  virtual Result<void> apply(const Batch& batch) = 0;
  /// Stores a block. Fails with kInvalid if `bytes` do not hash to key.hash. `put_at` is the age of the node now.
  /// If the block is already here, only its `put_at` is renewed, unless it is 0: the age of such a block is
  /// unknown, and it is never reclaimed.
  virtual Result<void> put_block(const BlockKey& key, const SharedBytes& bytes, std::uint64_t put_at) = 0;
  Result<void> put_block(const BlockKey& key, const SharedBytes& bytes) { return put_block(key, bytes, 0); }
  /// Returns once all earlier writes survive a power cut. kBusy means that a write has failed, the disk takes none
  /// yet, and nothing was tried: call again later. After any other error do not call again: the kernel may have
  /// dropped the data that it could not write, and would report success.
  virtual Result<void> sync() = 0;
  /// Returns a number that grows with each write; 0: not counted. If it is lower than before, the store is an older
  /// copy, or has lost its last writes.
  virtual std::uint64_t written() const { return 0; }
  /// Whether the store takes no writes until it is closed and opened again, as after a disk error, and has the
  /// space to be opened.
  virtual bool must_be_reopened() const { return false; }
  /// Reads the blocks that a power cut may have taken, forgets those that are not on disk, so that anti-entropy
  /// sees them as missing, and returns their number. Call it at a start that may have lost unsynced data.
  virtual Result<std::uint64_t> forget_lost_blocks() { return 0; }
};

}  // namespace kinfs
