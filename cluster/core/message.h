// The messages between nodes, and the requests of clients with their answers, as plain values.
//
// The core, the simulator and the transports all use these. Only codec.h turns them into bytes and back. It validates
// what it decodes, so every Message is well formed: keys, values, blocks and lists are within their limits.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "client/client.h"
#include "storage/disk/store.h"
#include "storage/model/format.h"
#include "storage/model/layouts.h"

namespace kinfs::cluster {

// --- Requests of clients, to any node. They are idempotent: a retry carries the same events. ---

struct GetRequest {
  VolumeId volume{};
  Bytes partition_key;
  Bytes sort_key;
  std::uint32_t r = 0;       // owners that must answer, or the result is degraded; 0: the cluster's R
  bool wants_lease = false;  // more reads follow, so the node takes read leases
  bool passes_queue = false;  // the asker owns the queue, and no put there changes the answer
};
struct ScanRequest {
  VolumeId volume{};
  Bytes partition_key;
  Bytes from;
  ScanLimit limit;
  bool passes_queue = false;  // see GetRequest
};
/// The limit for a row with all of its versions. A put that makes a row larger is refused; repairs and discards are
/// not, nor are changes of files that make no further sibling.
inline constexpr std::size_t kMaxRowBytes = 4 << 20;
struct PutRequest {
  VolumeId volume{};
  Bytes partition_key;
  std::vector<RowPut> rows;
  PutOptions options;
  /// Exclusive puts of these rows often meet, so the first owner in reach coordinates all of them. A contest between
  /// coordinators may end in doubt, and leave a gap in the row's context. Not sent: it is for the daemon's own puts.
  bool is_contested = false;
  /// It comes from the queue of a mount (cluster/queue/put_queue.h), so a program has been told that it is done. Not
  /// sent.
  bool is_queued = false;

  /// Whether this is a commit (rows/commit.h). On the wire, a block that has a patch goes without its bytes.
  bool has_blocks() const {
    return std::ranges::any_of(rows, [](const RowPut& row) { return !row.blocks.empty(); });
  }
  /// Moves the blocks out of all rows. They belong to the volume of the rows.
  std::vector<NewBlock> take_blocks() {
    std::vector<NewBlock> out;
    for (auto& row : rows) {
      for (auto& block : std::exchange(row.blocks, {})) out.emplace_back(std::move(block)).key.volume = volume;
    }
    return out;
  }
};
struct PutBlockRequest {
  BlockKey key;
  SharedBytes bytes;  // a frame of its own on the wire
  PutOptions options;
  SharedBytes patch = nullptr;  // see NewBlock
  Checksum checksum = {};
  bool is_seed = false;  // see Room::seed(); only the host's own services can set it
};
/// Asks whether blocks that were put without sync are on disk now.
struct SyncBlocksRequest {
  BlockSet blocks;
};
struct GetBlockRequest {
  BlockKey key;
  BlockRange range = {};
};
struct UsageRequest {};
/// Served by the daemon around the core: status, ring, cut, heal.
struct AdminRequest {
  std::string command;
  std::vector<std::string> arguments;
};
/// Makes a host a member. Comes from an operator, or from the new host itself with an invitation.
struct AdmitRequest {
  Member member;
  bool roams = false;
  bool only_asks = false;  // whether the host is still a member: one that is none is refused
  /// With `only_asks`, a laptop that this host has never heard of is admitted all the same; see Role::floor_limit.
  std::optional<Hlc> floor_limit = {};
};
/// Removes a member, or changes its share of the data. Answered with Admitted as soon as the change cannot be lost; the
/// data moves after that.
struct ChangeMemberRequest {
  enum class Change : std::uint8_t {
    kLeave = 1,   // the host hands over its data, then is no member any more
    kExcuse = 2,  // the host counts as lost, with all data that no other host has
    kShare = 3,   // the host gets the weight and the zone below
    kRoam = 4,    // the host roams from now on (layout/layout.h)
    kStay = 5,    // the host is a near host from now on
    kBan = 6,     // the host was stolen: no member speaks with it any more (members/bans.h)
    kRemove = 7,  // likewise, but its changes and the hosts that it let in stay valid
  };
  std::string host;  // name, or id in 16 hexadecimal digits
  Change change = Change::kLeave;
  // kExcuse and kRemove: also a near host that answers, or when only half of the hosts or fewer can be reached. kLeave:
  // the daemon does not refuse for the local folders that the caller's count has named.
  bool force = false;
  std::uint32_t weight = 1;  // at most kMaxWeight
  std::string zone;
};
/// Asks for the list of all volumes of kind kv, after creating or changing one if `change` says so.
struct VolumesRequest {
  enum class Change : std::uint8_t {
    kNone = 0,
    kCreate = 1,  // does nothing when the volume exists and has that type
    kSet = 2,     // changes the type from "siblings" to "lww", or back
    kRemove = 3,  // does nothing when there is no such volume; its rows stay
  };
  Change change = Change::kNone;
  std::string name;
  crdt::Type type = crdt::Type::kSiblings;
};
/// Keeps the blocks of files that the client has open: see Client::hold_trees.
struct HoldTreesRequest {
  VolumeId volume{};
  std::vector<BlockTree> trees;
  Hold why = Hold::kForWork;
  ClientId client{};
};
/// See Client::changes. Goes to the own daemon alone.
struct ChangesRequest {
  ClientId client{};
  std::uint64_t after = 0;
  bool wants_lease = false;
  bool wants_queue = false;  // the mount puts ahead if it may
};
/// Asks for the puts in the queue to be done. Answered with a PutResult without rows. A daemon that does not have the
/// queue answers at once.
struct FlushRequest {
  bool is_urgent = false;  // else more puts may gather for a moment
};
/// The terms on which a mount may put ahead. If the dots are undated, all counters have that mark.
struct QueueTerms {
  ClientId owner{};
  Dot first;                       // the next dot of the node
  std::uint64_t end = 0;           // the counters below it are reserved
  std::uint64_t vouches_from = 0;  // see DotSource; it holds for all rows
  Hlc clock_limit;                 // see Horizon::limit()
};
using Request = std::variant<GetRequest, ScanRequest, PutRequest, PutBlockRequest, GetBlockRequest, UsageRequest,
                             AdminRequest, AdmitRequest, SyncBlocksRequest, ChangeMemberRequest, VolumesRequest,
                             HoldTreesRequest, ChangesRequest, LockCall, FlushRequest>;

struct BlockStored {
  bool degraded = false;
  bool is_elsewhere = false;  // the only copy is on another host; see Client::connections()
};
struct BlockFound {
  SharedBytes bytes;  // a frame of its own on the wire
  bool is_range = false;  // see BlockPart
};
struct AdminAnswer {
  Bytes body;  // in the encoding of its command (daemon/host/endpoint.h)
};
/// The change of members is decided and on disk. Holds the members after the change.
struct Admitted {
  std::uint64_t layout_number = 0;
  std::vector<Member> members;
};
struct BlocksSynced {
  bool all = false;  // each block is on disk at W owners; false: the client must put them again
};
struct VolumesAre {
  Volumes volumes;
};
struct TreesHeld {
  std::uint32_t for_ms = 0;  // 0: for ever
};
using Answer = std::variant<Error, GetResult, ScanResult, PutResult, BlockStored, BlockFound, StoreUsage, AdminAnswer,
                            Admitted, BlocksSynced, VolumesAre, TreesHeld, Changes, LockResult>;

// --- Messages between nodes ---

/// `from` describes the sender, until the receiver has answered one such ping. The receiver needs the key of the
/// sender's clients, which turn to another daemon when the sender dies.
struct Ping {
  std::optional<Member> from;
  bool rests = false;  // the sender does not watch, so the receiver need not wake (rest.h)
  std::uint64_t run = 0;   // Run::name of the sender
  std::uint64_t echo = 0;  // the receiver's last Pong::mark (upkeep/clones.h)
};
struct Pong {
  bool full = false;                           // the sender's disk takes no blocks, or nothing at all
  std::vector<NodeId> reaches;                 // nodes that answered the sender lately, at most kMaxReached
  std::uint64_t owes = 0;                      // rows and blocks that the sender keeps for near hosts which lack them
  bool lacks = false;                          // rows or blocks may be missing at the sender
  std::int64_t wall_ms = 0;                    // the sender's clock
  std::uint64_t owes_you = 0;                  // rows and blocks that go to the receiver
  bool is_short_of_room = false;               // see upkeep/room.h
  std::uint32_t needs_stamp = 0;               // changes when the sender needs fewer trees
  bool grants_leases = false;                  // the sender takes an AskLease
  std::uint64_t mark = 0;                      // for Ping::echo
  CloneTurns clones = {};                      // as the sender knows them
};
inline constexpr std::size_t kMaxReached = 1024;

/// The sender's knowledge of all hosts, layouts, horizons and volumes. The receiver merges it into its own. `reply`:
/// this answers a Gossip.
struct Gossip {
  std::vector<Member> members;
  bool reply = false;
  Layouts layouts = {};
  std::vector<std::pair<NodeId, Hlc>> horizons = {};  // see horizon.h
  Volumes volumes = {};
  Hlc limit = {};                  // no floor of the sender is above this clock
  bool covers_all_floors = false;  // no floor of any host is above `limit` (Horizon::can_date)
  std::uint64_t dates_sum = 0;     // DotDates::sum() of the sender's table
  DotDates dates = {};             // that table, in reply to another sum

  /// False for news of volumes, which has nothing else.
  bool is_whole() const { return !members.empty(); }
};

/// `known`: the fingerprint of the asker's row. When the receiver has the same row, its answer leaves the row out.
struct ReadRow {
  RowKey key;
  std::optional<Digest128> known = std::nullopt;
  bool to_restore = false;  // the asker's copy is damaged: a roaming host does not put the answer off
};
struct ReadRowReply {
  Row row;
  PartitionStat stat;
  bool same = false;   // the row is the one that `known` names, and `row` is empty
  Hlc floor = {};      // of the partition at the sender (reaper.h)
  bool lacks = false;  // the sender may have lost rows: an absent row or version proves nothing
};
struct ReadPage {
  VolumeId volume{};
  Bytes partition_key;
  Bytes from;
  ScanLimit limit;
  std::optional<Digest128> known = std::nullopt;  // of the asker's page, see digest_of (replica.h)
};
struct ReadPageReply {
  RowPage page;
  PartitionStat stat;
  bool same = false;  // the page is the one that `known` names, and `page` is empty
  Hlc floor = {};
  bool lacks = false;  // as in ReadRowReply
};
inline constexpr std::size_t kMaxValuePatches = 8;  // of one message
/// Stands for the value of one version in WriteRows (rows/value_patches.h).
struct ValuePatch {
  std::uint32_t row = 0, version = 0;  // indexes of that version
  std::uint32_t base_row = 0;          // index of the row whose stored state has the base
  Dot base;
  SharedBytes patch;       // see storage/model/block_patch.h; it names no hash
  Checksum checksum = {};  // of the value
};
/// Whole states of rows. The receiver merges them into its own, all or none. `hint_for`: owners that were away, to
/// which the receiver must hand the rows later. `exclusive`: the receiver takes the rows only if it has nothing that
/// they have not seen.
struct WriteRows {
  VolumeId volume{};
  Bytes partition_key;
  std::vector<std::pair<Bytes, Row>> rows;
  bool sync = false;
  std::vector<NodeId> hint_for;
  bool exclusive = false;
  // A receiver that lacks the base of any patch takes nothing, and refuses with kNotFound.
  std::vector<NewBlock> blocks = {};  // of a commit (rows/commit.h)
  std::vector<ValuePatch> values = {};
};
struct WriteRowsReply {
  std::vector<std::pair<Bytes, Row>> unseen = {};  // kept the receiver from taking an exclusive write
  bool claimed = false;  // or an exclusive put of the rows did, which the receiver has under way
  std::vector<std::uint32_t> withheld = {};  // indexes of the writes of a journal that were not taken (rows/carrier.h)
  bool is_taken() const { return unseen.empty() && !claimed; }
};
struct RowsOfKey {
  VolumeId volume{};
  Bytes partition_key;
  std::vector<std::pair<Bytes, Row>> rows;
};
/// Whole states of rows, of any partitions, that the sender kept while the receiver was away. The receiver merges them
/// into its own, all or none, and answers with WriteRowsReply. `relay`: the receiver gives them to all keepers, in this
/// order (rows/relay.h). `hint_for`: as in WriteRows.
struct HandOver {
  std::vector<RowsOfKey> writes;
  bool sync = false;
  bool relay = false;
  std::vector<NodeId> hint_for = {};
  bool is_copy = false;  // for the holder of a lease, which passes it on to no other holder (leases/write_gate.h)
  bool carry = false;    // the receiver roams, and takes the rows into its journal (rows/carrier.h)
};
struct WriteBlock {
  BlockKey key;
  SharedBytes bytes;
  bool sync = false;
  std::vector<NodeId> hint_for;
  std::uint64_t age_ms = 0;  // time since the block was put, as far as the sender knows (reclaimer.h)
  SharedBytes patch = nullptr;  // travels in place of `bytes` (block_sender.h)
  bool carry = false;           // as in HandOver
  bool is_delta = false;        // `patch` is a delta (storage/disk/block_delta.h)
  Checksum checksum = {};       // see NewBlock
  const SharedBytes& payload() const { return patch ? patch : bytes; }
};
struct WriteBlockReply {};
struct ReadBlock {
  BlockKey key;
  bool with_age = false;
  bool takes_delta = false;
};
struct ReadBlockReply {
  SharedBytes bytes;         // null: the sender does not have the block
  std::uint64_t age_ms = 0;  // as in WriteBlock, if `with_age` asked for it
  /// If it is set, `bytes` travel as a delta of that block, until BlockSender::unpack() turns them into the block.
  std::optional<BlockKey> delta_of = {};
};
/// Asks for the blocks to be on disk. Answered once all are, or at once when the receiver lacks one.
struct SyncBlocks {
  BlockSet blocks;
  bool carry = false;  // as in HandOver, if the receiver has them all
  bool checks = false;  // the sender gives up its copies, so the receiver checks the hashes of its own
};
struct SyncBlocksReply {
  bool all = false;
};
/// A client's request, for the receiver to coordinate.
struct Forward {
  Request request;
};
struct ForwardReply {
  Answer answer;
};
struct Refusal {
  Error error;
};

/// One digest over the rows or the blocks of a partition: the XOR of the digests of all items (anti_entropy.h).
struct PartitionSum {
  ItemKind kind = ItemKind::kRow;
  std::uint16_t partition = 0;
  std::uint64_t items = 0;
  Digest128 digest{};
  bool operator==(const PartitionSum&) const = default;
};
struct ComparePartitions {
  std::vector<PartitionSum> sums;
};
struct ComparePartitionsReply {
  std::vector<std::uint32_t> differing;  // indexes of the sums that are different at the sender, or not known there
  std::vector<std::uint32_t> incomplete = {};  // indexes of the sums of rows of which the sender may lack some
};
/// Asks for the items of a partition after the key `after`, in the leaves whose sums differ (item_sum.h).
struct CompareItems {
  ItemKind kind = ItemKind::kRow;
  std::uint16_t partition = 0;
  Bytes after;                        // empty: from the beginning
  std::vector<std::uint64_t> leaves;  // the first 8 bytes of the asker's sum, for each of the kLeaves
};
struct CompareItemsReply {
  std::vector<std::uint32_t> differing;  // leaves, ascending
  std::vector<Item> items;               // in these leaves, ascending by key
  bool all = true;                       // false: `items` end at the key `last`
  Bytes last = {};
  Hlc reaped = {};  // the owners have forgotten the rows that were removed up to this clock (reaper.h)
  bool is_lean = false;  // the sender takes no blocks that only histories need (upkeep/shedding.h)
  std::vector<std::uint32_t> superseded = {};  // indexes of items, ascending (upkeep/superseded.h)
};

/// Asks the receiver to sync its store. The answer names the receiver's present start (NodeConfig::run): two answers
/// with the same name show that nothing was lost in between.
///
/// `floors`: the sender has given the receiver all rows of these partitions with clocks up to these (reaper.h). They
/// count only if `run` is the receiver's present start.
struct SyncStore {
  Bytes run = {};
  std::vector<std::pair<std::uint16_t, Hlc>> floors = {};
};
struct SyncStoreReply {
  Bytes run;
};

/// Tells an owner of the partition to erase removed rows that still are as `items` say, and that it has everything up
/// to the clock `floor` (reaper.h). Counts only if `run` is the receiver's present start. Not answered.
struct Reap {
  std::uint16_t partition = 0;
  Bytes run;
  Hlc floor;
  std::vector<Item> items;
};

/// Asks for the trees of blocks of a file to which the receiver has references (reclaimer.h).
struct ListTrees {
  VolumeId volume{};
  Bytes file_id;
  Bytes after;               // from the answer before; empty: from the beginning
  std::uint32_t for_ms = 0;  // the sender's reclaim_after_ms: a node with another one refuses
  BlockSet blocks = {};      // of that file, which the sender would erase; it may have no hashes
  bool is_urgent = false;    // the sender is counting its space; see TreeRefs::hurry()
};
struct ListTreesReply {
  std::vector<BlockTree> trees;  // without the file's id; one may come twice
  Bytes after;                   // for the next question; empty: there are no more
  std::vector<Digest256> kept = {};  // those of ListTrees::blocks whose version may be still to come (contacts.h)
  std::uint32_t past_trees = 0;      // so many of the first trees are kept only for the history or for absent laptops
  bool is_open = false;              // a program there may be using the file; see TreeRefs::is_open()
};
/// Asks for a page of the receiver's references to trees of blocks, of all files (upkeep/inventory.h).
struct ListNeeds {
  Bytes after;               // ListNeedsReply::last of the page before; empty: from the beginning
  std::uint32_t for_ms = 0;  // as in ListTrees
  bool with_live = false;    // the answer names the trees of live versions too
  std::optional<Digest128> rows = {};  // the sum of the sender's rows of files, if it takes a short answer
  bool is_urgent = false;              // as in ListTrees
};
struct Need {
  VolumeId volume{};
  BlockTree tree;
  NodeId member = {};  // that needs the tree: the sender, or a member for which the sender keeps it
  bool has_ended = false;  // no version or program of that member was known to use it
  auto operator<=>(const Need&) const = default;
};
/// A node's contact with the member `node`, by the clock of that member; see Contact.
struct ContactClocks {
  NodeId node{};
  Hlc listed, left;
};
inline constexpr std::size_t kMostNeeds = 8192;  // of one answer
struct ListNeedsReply {
  std::vector<Need> needs = {};
  Digest128 live{};  // over the references of live versions on this page
  Bytes last = {};   // the key at which the page ends; empty: there are no more
  std::vector<ContactClocks> contacts = {};
  bool is_short = false;  // the sender has the same rows, and leaves out its settled files; `live` says nothing
};
/// Tells an owner to erase blocks that nothing needs, but for those that were put there lately. Not answered.
struct Reclaim {
  BlockSet blocks;
};

/// An owner's answer to a LockCall (locks/tally.h). A call that waits gets a second one when its range becomes free.
struct LockVote {
  std::optional<LockRange> obstacle;             // none: the sender consents
  bool remembers = false;                        // no restart has made the sender forget a lease that may still last
  std::vector<std::vector<NodeId>> groups = {};  // the file's owners in each layout of the last kLockLeaseMs
};

/// Another holder waits for this one's next call. It goes to the node that coordinated its last one, and from there to
/// `laptop`, if that is set. Not answered.
struct LockRecall {
  std::uint64_t holder = 0;
  NodeId laptop{};
};

/// Asks for a read lease (leases/lease_holder.h). A node that grants none does not answer.
struct AskLease {
  std::vector<NodeId> circle;  // all nodes that the sender asks, ascending
  bool with_sum = false;
  bool wants_writes = false;  // it asks for the write lease too
  bool recalls = false;       // it asks for no lease, but for the receiver to give the write lease back
};
struct LeaseGrant {
  std::uint64_t term = 0;             // stays the same while leases follow each other without a gap
  std::optional<Digest128> sum = {};  // over all rows of the sender
  bool has_writes = false;            // the write lease comes with it
};

/// An event in the own row of a directory (unchecked_openings.h).
struct OpeningId {
  Bytes partition_key;
  EventId event;
  auto operator<=>(const OpeningId&) const = default;
};
inline constexpr std::size_t kMostAskedOpenings = 512;
/// Asks which of these openings the receiver has, together with all rows that they rely on.
struct CheckOpenings {
  std::vector<OpeningId> openings;
};
struct CheckOpeningsReply {
  std::vector<std::uint32_t> checked;  // indexes, ascending
  Digest128 sum{};                     // over all rows that each host keeps
  bool has_checked_all = false;        // also the openings that the question does not name
};

/// Comes before a reply that waits for the disk, under the id of its question (network/receipts.h).
struct Receipt {
  std::uint32_t waited_ms = 0;  // since the question was read
};

using Body = std::variant<Ping, Pong, Gossip, ReadRow, ReadRowReply, ReadPage, ReadPageReply, WriteRows, WriteRowsReply,
                          WriteBlock, WriteBlockReply, ReadBlock, ReadBlockReply, Forward, ForwardReply, Refusal,
                          ComparePartitions, ComparePartitionsReply, CompareItems, CompareItemsReply, SyncBlocks,
                          SyncBlocksReply, HandOver, SyncStore, SyncStoreReply, Reap, ListTrees, ListTreesReply,
                          Reclaim, ListNeeds, ListNeedsReply, LockCall, LockVote, AskLease, LeaseGrant, CheckOpenings,
                          CheckOpeningsReply, Receipt, LockRecall>;

// The reply to each kind of question (calls.h). These are only declared.
ReadRowReply reply_to(const ReadRow&);
ReadPageReply reply_to(const ReadPage&);
WriteRowsReply reply_to(const WriteRows&);
WriteRowsReply reply_to(const HandOver&);
WriteBlockReply reply_to(const WriteBlock&);
ReadBlockReply reply_to(const ReadBlock&);
SyncBlocksReply reply_to(const SyncBlocks&);
SyncStoreReply reply_to(const SyncStore&);
ForwardReply reply_to(const Forward&);
ComparePartitionsReply reply_to(const ComparePartitions&);
CompareItemsReply reply_to(const CompareItems&);
ListTreesReply reply_to(const ListTrees&);
ListNeedsReply reply_to(const ListNeeds&);
LockVote reply_to(const LockCall&);
LeaseGrant reply_to(const AskLease&);
CheckOpeningsReply reply_to(const CheckOpenings&);
template <class Q>
using ReplyTo = decltype(reply_to(std::declval<Q>()));
template <class Q>
concept IsQuestion = requires {
  typename ReplyTo<Q>;
};

template <class... T>
bool is_one_of(const Body& body) {
  return (std::holds_alternative<T>(body) || ...);
}

/// Whether `body` answers a question of its receiver, which shows that the sender hears this node.
inline bool is_answer(const Body& body) {
  if (const auto* gossip = std::get_if<Gossip>(&body)) return gossip->reply;
  return is_one_of<Pong, ReadRowReply, ReadPageReply, WriteRowsReply, WriteBlockReply, ReadBlockReply, ForwardReply,
                   Refusal, ComparePartitionsReply, CompareItemsReply, SyncBlocksReply, SyncStoreReply, ListTreesReply,
                   ListNeedsReply, LockVote, LeaseGrant, CheckOpeningsReply, Receipt>(body);
}

/// A row that keeps users from the rows of a message (guard_rows.h).
struct GuardRow {
  RowKey key;
  Row row;
  std::uint64_t tag = 0;  // names this state of the row
  bool is_news = false;   // it is in the sender's journal, and enters that of the receiver
};
struct GuardNote {
  std::vector<GuardRow> rows = {};
  std::uint64_t assumed_run = 0;  // unless this is 0, guards are left out that the receiver has taken in that run
  std::vector<std::uint64_t> taken = {};  // tags of the receiver's guards that the sender has
  std::uint64_t run = 0;                  // of the sender; 0: not told
  std::vector<EventId> early = {};        // openings of this message that rely on rows which a read quorum may lack
  bool empty() const { return rows.empty() && assumed_run == 0 && run == 0 && early.empty(); }
};

struct Message {
  NodeId from{};
  NodeId to{};
  std::uint64_t id = 0;      // chosen by the asker, echoed by the answer
  LayoutId layout;           // the layout under which the asker chose its replicas
  std::uint32_t ttl_ms = 0;  // how long the asker still waits; the receiver drops the message after that
  Hlc hlc;                   // the sender's clock
  Body body;
  std::uint64_t ban_sum = 0;  // see ring/ban_list.h
  Bans bans = {};
  std::uint32_t format =
      kFormatNumber;     // of the sender; if it is another one, the message has only its hosts and its ttl
  Bytes lane_word = {};  // from one transport to the other (net/lanes.h)
  bool lacks_rows = false;  // the sender's disk is new, older or damaged, and not filled yet
  bool is_compressed = false;  // on the line, as far as that pays
  GuardNote guards = {};
};

/// Turns the error of a repeated attempt into one that leaves the outcome open, since an earlier attempt may have been
/// carried out.
inline Error leave_open(Error error) {
  if (error.code == Errc::kTimeout || error.code == Errc::kUnavailable) return error;
  return {Errc::kTimeout, "an earlier attempt may have been carried out, and this one was not: " + error.text};
}

/// The same for any answer.
inline Answer leave_open(Answer answer) {
  if (auto* error = std::get_if<Error>(&answer)) return leave_open(std::move(*error));
  if (auto* put = std::get_if<PutResult>(&answer)) {
    put->perhaps_put = !put->unseen.empty() || put->wants_blocks_first;
    put->was_repeated = true;
  }
  return answer;
}

/// A message between a client and a daemon: its own over the Unix socket, or another host's over ZeroMQ.
struct ClientFrame {
  /// The id of an answer that belongs to no request: the daemon takes no more requests. Over ZeroMQ a daemon cannot
  /// close a single connection.
  static constexpr std::uint64_t kFarewell = ~0ull;
  std::uint64_t id = 0;      // chosen by the client, echoed by the answer
  std::uint32_t ttl_ms = 0;  // requests only
  Hlc hlc;
  std::variant<Request, Answer> body;
  std::uint32_t format = kFormatNumber;  // of the sender; if it is another one, the body says nothing but its kind
};

}  // namespace kinfs::cluster
