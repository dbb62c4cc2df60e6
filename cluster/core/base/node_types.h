// The values that pass between a node (node.h) and its runner: time, configuration, effects and views.
#pragma once

#include <cstdint>
#include <functional>
#include <limits>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <variant>
#include <vector>

#include "cluster/core/layout/layout.h"
#include "cluster/core/message.h"

namespace kinfs::cluster {

/// The runner's clocks. Deadlines and suspicion use mono_ms; only the hybrid clock uses wall_ms.
struct Time {
  std::int64_t mono_ms = 0;  // stands still while the process does, as in a suspend
  std::int64_t wall_ms = 0;
  std::int64_t slept_ms = 0;  // the sum of these standstills
  /// Goes on during a standstill: for ages, and for what other hosts may have done meanwhile.
  std::int64_t real_ms() const { return mono_ms + slept_ms; }
};

/// The state of the machine, as its system services tell it.
struct Machine {
  bool is_metered = false;  // its line costs money
  bool is_on_battery = false;
  bool operator==(const Machine&) const = default;
};

/// N, R and W of Dynamo, with R + W > N. None is ever more than the number of hosts. R or W of 0 stands for a majority
/// of the replicas.
struct Quorum {
  std::uint32_t n = 3;
  std::uint32_t r = 2;
  std::uint32_t w = 2;
  bool operator==(const Quorum&) const = default;
};

enum class PlantedBug : std::uint32_t;  // see planted_bug.h

/// How far a pass of the scrub has come (upkeep/scrub.h).
struct ScrubPosition {
  std::uint16_t partition = 0;     // kPartitions: the pass has ended
  ItemKind kind = ItemKind::kRow;  // the rows of a partition come first, then its blocks
  Bytes after;                     // the items up to this key are done
  bool operator==(const ScrubPosition&) const = default;
};

struct NodeConfig {
  NodeId self{};
  NodeId former_self{};  // a disk of that node is taken over, with its unsent changes
  Bytes cluster_id;      // 16 bytes
  /// `run`: a new name for this start, which goes to the disk. `last_run`: the name of the last start, if the disk is
  /// sure to have everything that was written under it. Else empty, as after a power cut, a failed fsync, or on a disk
  /// that was restored from a copy.
  Bytes run, last_run;
  std::vector<Member> members;  // in the layout `layout_number`, with this node
  /// Whether hosts may join and leave. Then `members` counts at the first start only, and the disk has them later.
  bool members_grow = false;
  /// Finds the owners where hosts do not join. Else the latest rule that this node knows.
  PlacementRule rule = PlacementRule::kRing;
  /// Those of `members` that roam (layout.h).
  std::set<NodeId> roaming;
  /// 0: `members` are only hosts to ask for the real members. No request is served until one has answered.
  std::uint64_t layout_number = 1;
  std::vector<NodeId> seeds;                // gossip may always choose these
  Quorum quorum;                            // of every volume
  std::uint32_t request_timeout_ms = 1000;  // how long a coordinator waits for a replica it believes healthy
  std::uint32_t probe_interval_ms = 250;
  std::uint32_t suspect_after_ms = 1000;          // silence, while being probed, after which a peer is suspected
  std::uint32_t hint_interval_ms = 5;             // between two batches of hints for one peer
  std::uint32_t compare_interval_ms = 600'000;    // about, between two passes of anti-entropy; 0: no passes
  std::uint32_t scrub_interval_ms = 604'800'000;  // about, for one scrub of all rows and blocks; 0: no scrubs
  ScrubPosition scrub_from;                       // where the last run has left the scrub
  std::uint32_t reap_after_ms = 600'000;  // how far horizons stay behind the clocks (horizon.h); 0: nothing is reaped
  std::uint32_t sync_after_ms = 3000;     // after a write, the store is synced unasked; 0: never
  std::uint32_t rest_after_ms = 0;        // without work, at most, until the node rests (rest.h); 0: it never does
  std::uint32_t rest_probe_ms = 10'000;   // between two probes at rest, of all peers together
  bool leases = false;                    // the node takes and grants read leases (leases/lease_holder.h)
  // More requests than this, or requests that keep more bytes in memory, are refused with kBusy.
  std::size_t max_under_way = 20'000;
  std::size_t max_bytes_under_way = 96 << 20;
  std::size_t crowded_at = 1024;  // unanswered requests; see Node::crowded
  // Blocks are kept for this long after they were put (reclaimer.h) or last needed (tree_refs.h); 0: for ever.
  std::uint32_t reclaim_after_ms = 300'000;
  std::uint64_t room_bytes = std::numeric_limits<std::uint64_t>::max();  // for blocks, while it roams (upkeep/room.h)
  /// Makes the layouts; without one each node computes its own. A simulation shares each layout among its hosts.
  std::function<std::shared_ptr<const Layout>(const LayoutRecord&)> layout_source;
  PlantedBug bug = {};
};

// --- Effects, for the runner to carry out in order ---

struct Save {
  Batch batch;
};
struct SaveBlock {
  BlockKey key;
  SharedBytes bytes;
  std::uint64_t put_at = 0;     // see Store::put_block
  SharedBytes patch = nullptr;  // see Store::put_either
  Checksum checksum = {};
};
/// The runner must fsync everything saved before, then call synced(token). It may do several syncs as one.
struct Sync {
  std::uint64_t token = 0;
};
struct Send {
  Message message;
};
struct Reply {
  std::uint64_t client = 0;  // as given to request()
  Answer answer;
};
/// The hosts to speak with from now on. Comes after each change of the members, their addresses or their keys,
/// and after each new ban: see Node::bans.
struct MembersAre {
  std::vector<Member> members;
};
struct Effect {
  /// Effects of one origin depend on each other. When a Save or SaveBlock fails, the runner skips the later effects of
  /// its origin in this round, and calls save_failed(origin, error).
  std::uint64_t origin = 0;
  std::variant<Save, SaveBlock, Sync, Send, Reply, MembersAre> what;
};

/// Another member, as this node sees it.
struct PeerView {
  Member member;
  bool suspected = false;
  std::int64_t last_heard_ms = -1;     // real_ms of its last message; -1: never
  std::uint64_t hints = 0;             // rows and blocks that this node keeps for it
  std::int64_t last_answered_ms = -1;  // mono_ms of its last answer to this node; -1: never since start
  bool full = false;                   // whether its disk takes nothing more, as it said last
  std::vector<NodeId> reached_by;      // other nodes that it answers
  std::uint64_t owes = 0;              // rows and blocks that it keeps for other hosts, as it said last
  bool lacks = false;                  // whether rows or blocks may be missing there, as it said last
  /// How far its clock was ahead of this node's when it answered last; nullopt: not known yet.
  std::optional<std::int64_t> clock_ahead_ms = {};
  std::uint64_t pongs = 0;               // that it has sent since this node started
  std::uint64_t owes_us = 0;             // Pong::owes_you, as it said last
  bool is_unasked = false;               // this node rests, and the peer has answered the last probe
  std::uint32_t format = kFormatNumber;  // as it said last; a peer with another one counts as away
  std::int64_t round_trip_ms = 0;        // see RoundTrip::ms()
};

/// A host that is shut out (members/bans.h).
struct BanView {
  NodeId node{};
  std::vector<NodeId> not_heard;  // members that are not known to have the ban
  std::vector<NodeId> unable;     // further such members, which have another format
  std::vector<NodeId> let_in;     // other members that it let in before its ban
  bool is_theft = true;
  /// A laptop's tokens are those of its user. The tokens of a removed server are still in use by programs.
  bool ends_tokens = true;
};

/// The room for blocks (upkeep/room.h).
struct RoomView {
  std::uint64_t bytes = 0;
  bool is_short = false;
  std::uint64_t files_not_here = 0;  // at least, as counted last; 0 unless the room is short
  bool is_deferred = false;          // it counts as short by Node::defer_blocks()
  bool is_only_selective = false;    // it has room, and counts as short by Node::set_selective(), or is metered
  bool is_metered = false;           // it roams on such a line, and should fetch nothing by itself
  std::uint64_t spare_bytes = 0;     // until it lacks room
  std::uint64_t pinned_bytes = 0;
  bool is_disk_tight = false;  // it keeps no block that it reads, unless that is pinned
  bool is_evicting = false;    // the spans of Node::evict() have not all had their turn
  bool keeps_pinned = true;    // the disk has space for more pinned blocks, beside that for saves
  bool is_making_space = false;  // it has just evicted blocks, and may evict more
  bool has_waiting_put = false;  // of a block, for which the disk has no space yet
};

/// Blocks that no file needs any more: those that stay because of members that are away (upkeep/contacts.h), and those
/// that can give way to a write (disk/space_account.h).
struct SpaceView {
  std::map<NodeId, std::uint64_t> kept_bytes;  // as counted last; a block may count for several members
  std::vector<NodeId> waits_for;               // no block at all is erased until these are back
  std::uint64_t spare_bytes = 0, past_bytes = 0, coming_bytes = 0;  // see Yield
  std::uint64_t passes = 0;  // that have ended; each one that begins while a write waits brings these up to date
  bool can_erase = false;    // else they are 0, and no pass ends
  std::shared_ptr<const std::set<Bytes>> past_files;  // the ids of those with `past_bytes`; null unless a write waits
};

/// Counts since the start of the node.
struct Counters {
  std::uint64_t puts = 0, gets = 0, scans = 0, blocks_put = 0, blocks_got = 0;
  std::uint64_t put_rows = 0;
  std::uint64_t leased_reads = 0;  // answered alone by a near host that was current
  std::uint64_t degraded_puts = 0, degraded_reads = 0;
  std::uint64_t repairs = 0, hints_kept = 0, hints_delivered = 0;
  std::uint64_t siblings_made = 0;     // puts after which the row had more than one live version
  std::uint64_t puts_beside_many = 0;  // puts after which the row had at least kManySiblings
  std::uint64_t retries_collapsed = 0;
  std::uint64_t dropped_late = 0;  // messages and requests past their deadline
  std::uint64_t refused = 0;
  std::uint64_t refused_busy = 0;      // requests, because too much was under way
  std::uint64_t dot_clashes = 0;       // one dot with two contents
  std::uint64_t unknown_own_dots = 0;  // rows with a dot of this node that it does not know: its disk was restored
  std::uint64_t messages_in = 0, messages_out = 0;
  std::uint64_t compare_passes = 0;                            // passes of anti-entropy that have ended
  std::uint64_t rows_exchanged = 0, blocks_exchanged = 0;      // by anti-entropy, in both directions
  std::uint64_t sums_corrected = 0;                            // sums of partitions that the store had wrong
  std::uint64_t rows_surrendered = 0, blocks_surrendered = 0;  // erased here, since their owners have them
  std::uint64_t rows_reaped = 0;                               // removed rows that were forgotten
  std::uint64_t blocks_reclaimed = 0;                          // erased, since no version needs them
  std::uint64_t scrub_passes = 0, blocks_scrubbed = 0, blocks_damaged = 0, blocks_restored = 0;
  std::uint64_t rows_scrubbed = 0, rows_damaged = 0, rows_restored = 0;
  std::uint64_t rows_lost = 0;   // damaged on each host that had them
  std::uint64_t unreadable = 0;  // reads that met a damaged row or block here
};

/// An error that keeps a task from its end, and the host that reported it, which may be this node.
struct Obstacle {
  NodeId node{};
  Error error;
};

/// See Node::catch_up.
struct CatchUp {
  /// Near hosts in reach. A roaming host that has compared with none also waits for those that are away.
  std::vector<NodeId> left;
  std::optional<Obstacle> obstacle;  // a damaged disk that has kept a comparison from its end
  /// If no near host is in reach: the roaming hosts with which this one has exchanged all changes.
  std::vector<NodeId> carriers = {};
};

/// See Node::set_files_in_use.
using FileRanks = std::map<Bytes, std::size_t>;
inline constexpr std::size_t kMostMissed = 1000;  // see Node::missed_blocks

}  // namespace kinfs::cluster
