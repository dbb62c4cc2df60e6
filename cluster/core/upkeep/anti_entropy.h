// Anti-entropy (DeCandia et al. 2007, section 4.7): the owners of a partition compare their rows and blocks, and
// exchange those that differ. So they converge without any reads.
//
// It works in passes over all partitions that this node owns, with each healthy other owner. A pass begins after each
// start, some seconds after a peer is back, and every NodeConfig::compare_interval_ms; more seldom after a long rest.
// It compares in three steps, and goes on only where the two sides differ:
//   1. the sums of whole partitions, many in one message; the store updates them with each write (sum_trees.h);
//   2. the sums of the leaves of a partition;
//   3. the items of the leaves: this node fetches and merges what the peer has, and sends what the peer lacks.
// Both sides make passes, so a node does not ask about its empty partitions. Only the first pass after a start asks
// about all of them, since this disk may have been emptied without the others noticing.
//
// A host that lacks rows or blocks fetches them in such passes (own_disk.h). A busy peer holds back what its journal or
// its hints are about to bring, and may never be idle. So a pass counts once all has come that the first one was
// denied.
//
// A pass that gives all (Aim::kGiveAll) belongs to a change of members (layout_history.h). It covers all data here,
// owned or not, and compares it with the reachable owners in the head. It counts for an owner that lacks nothing at the
// end, has synced everything, and has not lost anything since the pass began. The owners need not all be up at one
// time.
//
// A pass that surrenders (Aim::kSurrender) covers the data that this node does not own. It runs from time to time, and
// after a change of members. This node gives up the data that all owners have on their disks (surrender.h).
//
// A full owner (room.h) is given no blocks, and no pass waits for it. But a host that leaves needs one owner with all
// of its live blocks in each partition, and one that surrenders needs W. Both then have an owner read each item
// (copy_check.h).
//
// Pace: for each peer, a tick looks at one page of items at most, one question is under way, and only as many gifts as
// do not delay the peer (pacer.h, window.h). With a far peer, that would cost two round trips for each partition. So
// further walks begin there while the window has room, and the others have sent all that they have found. The next pass
// repeats what was lost on the way or refused.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "cluster/core/network/network.h"
#include "cluster/core/network/window.h"
#include "cluster/core/upkeep/horizon.h"
#include "cluster/core/upkeep/pacer.h"
#include "cluster/core/upkeep/partition_sums.h"
#include "cluster/core/upkeep/shedding.h"
#include "cluster/core/upkeep/superseded.h"
#include "cluster/core/upkeep/surrender.h"

namespace kinfs::cluster {

class AntiEntropy : Uses<Run, const Ring, OwnDisk, const Backlog, Effects, Network> {
 public:
  AntiEntropy(Uses shared, PartitionSums& sums, Horizon& horizon, Shedding& shedding)
      : Uses(shared),
        sums_(sums),
        horizon_(horizon),
        shedding_(shedding),
        surrender_({run_, ring_, disk_, backlog_, effects_, net_}) {}
  void start();
  /// Call it before anything has saved in this tick.
  void tick();
  /// `node` answers again after it was suspected, or has room again.
  void came_back(NodeId node);
  /// The owners have changed: a pass begins soon.
  void members_changed();
  /// This node has gone without blocks. A pass begins soon that asks all peers, about empty partitions too.
  void compare_all();
  /// Such a pass looks again at the blocks that this host went without (shedding.h): all, or those of one file.
  void fetch_left_out();
  void fetch_left_out(const Bytes& file_id, std::uint64_t size);
  /// See Node::catch_up.
  CatchUp catch_up(std::int64_t since_ms);
  /// A pass over the rows of these peers begins soon. It interrupts a long pass, which may take hours for its blocks.
  void take_rows_of(std::set<NodeId> nodes) { rows_wanted_ = std::move(nodes); }
  /// Whether such a pass that began at `since_ms` or later has taken all rows of `node`.
  bool has_rows_of(NodeId node, std::int64_t since_ms) const {
    return rows_since_ms_.contains(node) && rows_since_ms_.at(node) >= since_ms;
  }
  /// Whether a pass that began at `since_ms` or later has taken all that `node` had.
  bool has_taken(NodeId node, std::int64_t since_ms) const {
    return taken_since_ms_.contains(node) && taken_since_ms_.at(node) >= since_ms;
  }
  /// See Node::missed_blocks.
  std::optional<std::vector<BlockKey>> missed_blocks() const;
  /// Gives all data here to all owners in the head. Returns true once each of them has it; call it in each tick until
  /// then. Only passes that began after the first call for this head count.
  bool give_all();

  // Questions of other nodes.
  void compare_partitions(const Message& message, const ComparePartitions& theirs);
  void compare_items(const Message& message, const CompareItems& theirs);

  /// The error that kept the last pass of give_all() from counting, if a host reported one.
  const std::optional<Obstacle>& obstacle() const { return obstacle_; }
  /// The share of the data here that give_all() has gone through, 0 to 1.
  double given() const;
  /// The share of the rows and blocks of other hosts that this node has fetched while it refills, 0 to 1.
  double taken() const { return taken_; }

 private:
  using Place = std::pair<ItemKind, std::uint16_t>;
  /// Goes through one partition with one peer, page by page.
  struct Walk {
    Place place;
    Bytes after;                              // items up to this key are done
    std::optional<CompareItemsReply> theirs;  // the peer's items, some not compared yet
    bool to_end = false;                      // all items are compared
    bool found = false;                       // some items differ
    bool peer_roams = false;
    OpenCalls asked;
    std::deque<Bytes> fetch, give;  // keys of items
    ItemSum left_out;               // see `left_out_`
    std::size_t exchanges = 0;      // under way
    std::size_t given = 0;          // blocks
    std::size_t given_before = 0;   // the walk last began anew
    void leave_out(const Item& item, bool is_here) {
      left_out.add(item.digest);
      is_here ? ++left_out.items : --left_out.items;
    }
    bool has_backlog() const { return !fetch.empty() || !give.empty(); }
  };
  struct Peer {
    std::size_t places = 0;              // to compare with this peer
    std::size_t differed = 0;            // of these
    OwnDisk::Shards complete;            // the peer lacks no rows in these
    std::optional<std::set<Bytes>> held;  // it has held items back; the keys of those that are not here at all
    std::vector<PartitionSum> sums;      // not sent yet
    std::vector<PartitionSum> compared;  // sent, and not answered
    OpenCalls asked;
    std::deque<Place> differing;
    std::map<Place, Walk> walks;
    OpenCalls exchanges;
    std::map<ItemKind, std::size_t> exchanges_of;              // counts them
    std::size_t listing_bytes = Window::kForRows.least_bytes;  // the largest question and answer for items of late
    std::set<BlockKey> fetching;
    Window row_window{Window::kForRows};  // counts only if the peer is far; also for gifts of blocks
    // A pass that only gives asks the peer to sync, at its beginning and at its end. Both answers must name one start.
    OpenCalls syncs;
    std::uint64_t syncs_as = 0;                 // the id of the question
    std::optional<std::int64_t> syncs_from_ms;  // none: no such answer is awaited
    std::optional<Bytes> run, synced_in;  // the start in the first answer, and in the second
    bool done() const { return sums.empty() && asked.empty() && differing.empty() && walks.empty(); }
  };
  enum class Aim {
    kEqual,      // this node and the other owners of its partitions have the same
    kRows,       // the same for the rows, with the peers of take_rows_of()
    kGiveAll,    // the owners in the head have everything that is here
    kSurrender,  // the owners have the data that this node does not own, and this node gives it up
  };
  struct Pass {
    Aim aim = Aim::kEqual;
    LayoutId head;  // when it began
    std::int64_t began_ms = 0;
    std::set<NodeId> with;
    Places places;
    std::size_t next = 0;        // index of the next place
    bool with_empty = false;     // also compares partitions that are empty here
    bool rows_alone = false;     // leaves out the blocks: rows may be missing here, and must not wait for them
    std::set<NodeId> not_given;  // may lack something that they should have
    std::set<NodeId> left_over;  // were healthy, and not compared to the end
    std::set<NodeId> not_taken;  // may have something that is not here
    std::vector<Surrender::Confirmed> not_owned;
    std::vector<Hlc> floors;                        // kGiveAll: of each shard, when the pass began
    std::set<Place> unreadable;                     // places with a damaged item here
    std::set<std::pair<NodeId, Place>> not_had_by;  // places in which that node may lack something
    std::map<NodeId, std::set<Shard>> spared;       // partitions with blocks that a node lacks, and has no room for
    bool only_gives() const { return aim > Aim::kRows; }
  };
  /// How far the owners have read the data of this host, which leaves: first all rows, then all blocks.
  struct Checked {
    static constexpr std::size_t kPlaces = 2 * std::size_t{kPartitions};
    std::size_t places = 0;
    Bytes after;
    ItemKind kind() const { return places < kPartitions ? ItemKind::kRow : ItemKind::kBlock; }
  };
  /// One fetch or gift.
  struct Exchange {
    Place place;
    bool only_theirs = false;  // a fetch of an item that is not here
    bool gift = false;
    std::size_t row_bytes = 0;  // its part of Peer::row_window
    Bytes key = {};             // of a fetched item
  };

  void leave_over(NodeId node, bool lacks = true, bool took_all = false);
  void leave_over(NodeId node, const Error& error, bool lacks = true, bool took_all = false);
  void leave_over(const Outcome& failure, bool lacks = true, bool took_all = false);
  void cannot_give(NodeId to, const Place& place, const Error& error);
  void cannot_list(NodeId node, const Error& error);
  void lacks(NodeId node, const Place& place);
  void abandon_pass();
  std::set<NodeId> to_be_given() const;
  bool needs_no_gift(NodeId node) const {
    return given_to_.contains(node) || ring_.placement.history().can_go_without(node);
  }
  bool may_give() const;
  void end_giving();
  double compared_share() const;
  bool check_copies();
  void begin_check();
  bool leaves() const;
  void await_room_for_last_copies();
  bool spares_rows(NodeId node, Shard shard);
  void put_off_past(Walk& walk);
  void spare(NodeId node, Walk& walk);
  bool may_surrender() const;
  bool hints_go_out() const;
  std::optional<Aim> next_aim();
  std::int64_t some_interval_ms();
  bool joins() const;
  bool may_have_last_copies(NodeId peer) const;
  Place next_place() const;
  bool concerns(const Place& place) const;
  bool concerns(const Place& place, NodeId peer) const;
  bool is_left_to_owners(Shard shard, NodeId peer) const;
  SyncStore floors_for(NodeId node, const Peer& peer) const;
  void ask_to_sync(NodeId node, Peer& peer);
  bool sync_all();
  bool is_sure_of(NodeId node) const;
  void surrender_what_others_have();
  Pacer& pacer_of(NodeId node, ItemKind kind);
  void note_progress();
  bool has_brought_held(NodeId node);
  void end_comparing();
  void end_pass();
  void compared(const Response<ComparePartitionsReply>& got);
  void synced(const Response<SyncStoreReply>& got);
  Peer* peer_of(NodeId node);
  void begin_pass(Aim aim);
  void advance_pass();
  void drop_absent();
  void step(NodeId node, Peer& peer, bool all_sums);
  bool blocks_fill_line(NodeId node, bool with_own_pass) const;
  bool has_room_for_walk(NodeId node, const Peer& peer) const;
  /// Returns false once the walk has ended.
  bool go_on(NodeId node, Walk& walk);
  void ask_for_items(NodeId node, Walk& walk);
  /// `bytes`: its part of Peer::row_window.
  void listed(const Place& place, std::size_t bytes, const Response<CompareItemsReply>& got);
  Result<void> compare_page(Walk& walk);
  void sort_out(Walk& walk, const std::vector<Item>& here, const std::optional<Bytes>& last);
  bool leave_shed(Walk& walk, const Item& item, bool is_here);
  PartitionSum expected_of(NodeId node, PartitionSum own) const;
  Hlc reaped(const Place& place) const;
  void forget(const Reap& reap);
  void leave_reclaimed(NodeId node, Walk& walk);
  void exchange(NodeId node, Walk& walk);
  /// An exchange has ended, and made room for the next ones.
  void exchange_more(NodeId node);
  void fetch(NodeId node, Walk& walk, const Bytes& key);
  void give_rows(NodeId node, Walk& walk);
  void give_block(NodeId node, Walk& walk, const Bytes& key);
  void give(NodeId node, const Place& place, WriteRows rows, std::size_t bytes);
  Exchange begin_exchange(NodeId node, Exchange exchange);
  /// Returns whether the peer has replied.
  bool end_exchange(const Exchange& exchange, const Outcome& got);
  void row_fetched(const Exchange& exchange, const RowKey& key, const Response<ReadRowReply>& got);
  void block_fetched(const Exchange& exchange, const BlockKey& key, const BlockSender::Fetched& got);
  void gift_answered(const Exchange& gift, const Outcome& got);
  /// A peer that is away leaves the pass as a whole (drop_absent).
  static CallTerms terms() { return {.outlasts_suspicion = true}; }

  PartitionSums& sums_;
  Horizon& horizon_;
  Shedding& shedding_;
  Surrender surrender_;
  SupersededBlocks superseded_{{run_, ring_, disk_}};
  std::map<NodeId, Peer> peers_;  // of the pass
  std::optional<Pass> pass_;
  std::set<NodeId> wanted_;                        // peers for the next pass
  std::map<NodeId, std::int64_t> taken_since_ms_;  // all rows and blocks that the peer had at that time are here
  std::map<NodeId, std::set<Bytes>> still_held_;   // Peer::held of each pass since the first
  double taken_ = 0;
  std::set<NodeId> rows_wanted_;
  std::map<NodeId, std::int64_t> rows_since_ms_;
  bool was_for_rows_ = false;                      // the last pass; any other one that is due comes next
  std::int64_t interrupted_ms_ = 0;                // grows each time that a pass is interrupted
  std::map<NodeId, std::int64_t> missed_ms_;       // until then the peer may have got blocks that this node did not
  std::optional<Obstacle> unlisted_;               // the last disk that could not list its items
  std::int64_t unlisted_ms_ = 0;
  /// For missed_blocks(): who could not read the block, and when. A later pass that takes all from there ends that.
  std::map<BlockKey, std::pair<NodeId, std::int64_t>> not_read_;
  std::int64_t went_without_ms_ = INT64_MIN;  // the last compare_all()
  std::int64_t ended_ms_ = 0;  // of the last pass
  std::int64_t next_pass_ms_ = 0;
  std::int64_t next_periodic_ms_ = 0;
  bool lacked_ = false;  // rows may have been missing here in the last tick
  std::int64_t next_surrender_ms_ = 0;
  bool surrender_is_next_ = false;  // so that a host which always has something to compare surrenders too
  bool started_ = true;             // no pass has begun yet
  std::optional<LayoutId> to_give_, given_;
  std::map<NodeId, std::set<Shard>> given_to_;  // owners in to_give_ that have everything but Pass::spared
  std::set<NodeId> without_rows_;               // have had no room for rows of to_give_, and need not get them
  /// The blocks of a host that leaves which are not live. They go last, so that they take no room from the others.
  enum class Past : std::uint8_t { kNoneMet, kPutOff, kDue } past_ = Past::kNoneMet;
  std::optional<CopyCheck> check_;
  Checked checked_, checking_;  // before and after check_
  std::optional<Obstacle> obstacle_;
  std::int64_t give_from_ms_ = 0;
  std::map<std::pair<NodeId, ItemKind>, Pacer> pacers_;  // of gifts
  /// By partition and peer: how the sum of the blocks here exceeds the peer's, since one of the two is lean, or has
  /// superseded blocks. Without it, each pass would list all of their blocks again.
  std::map<std::uint16_t, std::map<NodeId, ItemSum>> left_out_;
  /// The same for a partition that this node does not own, and keeps while too many owners are full. It stands only for
  /// blocks that the peer alone has, so a peer with the expected sum has all that is here.
  std::map<std::uint16_t, std::map<NodeId, ItemSum>> only_theirs_;
  /// Pass::spared of earlier passes, each with its ChangeLog::count(). A full owner gets no blocks, so it lacks them
  /// still.
  std::map<NodeId, std::map<Shard, std::uint64_t>> still_spared_;
  std::map<Shard, Hlc> reaped_;                          // see CompareItemsReply
};

}  // namespace kinfs::cluster
