// The state that all parts of a node share: its configuration, clocks, peers, counters, and the list of effects.
// Private to cluster/core; other folders use node.h.
//
// Each part may read this state, and none assigns it. A transition that belongs to one part names that part (only.h).
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <limits>
#include <map>
#include <random>
#include <set>
#include <unordered_map>
#include <utility>
#include <vector>

#include "cluster/core/backlog/withholding.h"
#include "cluster/core/base/hlc_clock.h"
#include "cluster/core/base/only.h"
#include "cluster/core/base/rest.h"
#include "cluster/core/disk/changed_files.h"
#include "cluster/core/disk/dot_source.h"
#include "cluster/core/effects/commit_barrier.h"
#include "cluster/core/guards/guard_rows.h"
#include "cluster/core/guards/unchecked_openings.h"
#include "cluster/core/network/block_sender.h"
#include "cluster/core/network/calls.h"
#include "cluster/core/node.h"
#include "cluster/core/planted_bug.h"
#include "cluster/core/ring/ban_list.h"
#include "cluster/core/ring/peers.h"
#include "cluster/core/ring/placement.h"

namespace kinfs::cluster {

/// The client or node that waits for an answer.
struct Asker {
  bool local = true;         // a client of this node; else a node that forwarded a client's request
  std::uint64_t client = 0;  // of a client: as given to Node::request
  NodeId node{};             // of a node: the receiver of the ForwardReply,
  std::uint64_t id = 0;      // and the id of its Forward
  std::int64_t deadline_ms = 0;
  bool tried_before = false;  // another node was asked first, and may have done it
};

/// Counts the bytes that one operation keeps in memory: adds them to a sum, and subtracts them when it is destroyed.
class HeldBytes {
 public:
  HeldBytes() = default;
  HeldBytes(std::size_t& sum, std::size_t bytes) : sum_(&sum), bytes_(bytes) { sum += bytes; }
  HeldBytes(HeldBytes&& other) noexcept : sum_(std::exchange(other.sum_, nullptr)), bytes_(other.bytes_) {}
  HeldBytes& operator=(HeldBytes&& other) noexcept {
    std::swap(sum_, other.sum_);
    std::swap(bytes_, other.bytes_);
    return *this;
  }
  ~HeldBytes() {
    if (sum_ != nullptr) *sum_ -= bytes_;
  }
  void add(std::size_t bytes) {
    if (sum_ == nullptr) return;
    *sum_ += bytes;
    bytes_ += bytes;
  }

 private:
  std::size_t* sum_ = nullptr;
  std::size_t bytes_ = 0;
};

/// The lowest clocks among some rows.
struct RowClocks {
  Hlc oldest{std::numeric_limits<std::uint64_t>::max()};  // Row::oldest(); 0 when a row cannot be read
  Hlc grave{std::numeric_limits<std::uint64_t>::max()};   // Row::latest(), of graves alone
  /// `of_grave` is 0 when the row is no grave.
  void add(Hlc of_row, Hlc of_grave) {
    oldest = std::min(oldest, of_row);
    if (of_grave != Hlc{}) grave = std::min(grave, of_grave);
  }
  void add(const RowClocks& more) { add(more.oldest, more.grave); }
};

/// Whether this error of a read means that the block is lost here. Other errors may pass.
inline bool is_lost(const Error& error) { return error.code == Errc::kNotFound || error.code == Errc::kCorrupt; }

/// Hints for this target name the rows that go nowhere because of a theft (withholding.h).
inline constexpr NodeId kWithheld{~0ULL};
/// And those for this one name the blocks that a journal has not sent (rows/spared_blocks.h).
inline constexpr NodeId kSpared{~1ULL};

inline constexpr std::int64_t kSaveAgainMs = 1000;    // pause after a save that the disk did not take
inline constexpr std::size_t kOperationBytes = 1024;  // that an operation under way takes, without its rows or block

class ChangeFeed;
class Heartbeat;
class HintReplay;
class Reclaimer;
class Room;
class TreeRefs;

class Core {
 public:
  Core(NodeConfig c, const Reader& s, std::uint64_t seed)
      : config(std::move(c)),
        store(s),
        rest(config.rest_after_ms),
        dots(~seed),
        placement_(config),
        peers_(config),
        random_(seed) {}

  const NodeConfig config;
  const Reader& store;
  const Time& now = now_;
  const Placement& placement = placement_;
  const Peers& peers = peers_;
  const BanList& bans = bans_;
  const HlcClock& clock = clock_;
  const Counters& counters = counters_;
  // These serve all parts, and keep their own state private.
  Rest rest;
  DotSource dots;
  Calls calls{*this};
  BlockSender block_sender{*this};
  Withholding withholding{*this};
  GuardRows guards{*this};
  UncheckedOpenings openings{*this};

  Peers& own_peers(Only<Heartbeat, Membership>) { return peers_; }
  std::vector<Peers::Probe> due_probes(Only<Heartbeat>) { return peers_.tick(now, rest, random_); }
  BanList& own_bans(Only<BanKeeper>) { return bans_; }
  ChangedFiles& changed_files(Only<Reclaimer>) { return changed_files_; }
  void note_changed_file(const Bytes& file_id) { changed_files_.add(file_id); }
  /// The files whose references the next sweep looks at, by tree_ref_prefix().
  ChangedFiles& unswept_files(Only<TreeRefs>) { return unswept_files_; }
  /// See upkeep/room.h.
  bool is_short_of_room() const { return is_short_of_room_; }
  void set_short_of_room(Only<Room>, bool is_short) { is_short_of_room_ = is_short; }
  bool is_short_of_room(NodeId node) const {
    return node == config.self ? is_short_of_room_ : peers.is_short_of_room(node);
  }
  /// Whether `node` goes without blocks, since its disk takes none by its last word. Only anti-entropy brings them
  /// later, so a cluster without it keeps hints instead.
  bool is_full(NodeId node) const;
  void set_full(Only<Room>, bool is_full) { is_full_ = is_full; }
  /// Whether enough owners of a block are among its `holders`: W, or at least one if all the others are full. That
  /// may be the old word of an absent host, which is no reason to give up a copy.
  bool is_held(std::uint16_t partition, const std::vector<NodeId>& holders) const;
  /// Changes are noted only while mounts follow them.
  void set_has_followers(Only<ChangeFeed>, bool has_some) { has_followers_ = has_some; }

  void count(std::uint64_t Counters::*counter, std::uint64_t more = 1) { counters_.*counter += more; }
  /// Takes one back, since its save has failed.
  void uncount(std::uint64_t Counters::*counter) { --(counters_.*counter); }
  HeldBytes hold(std::size_t bytes) { return {bytes_held_, bytes}; }
  /// The sum of all HeldBytes.
  std::size_t bytes_held() const { return bytes_held_; }
  std::uint64_t random() { return random_(); }
  Hlc next_clock() { return clock_.next(now.wall_ms); }
  void observe_clock(Hlc seen) { clock_.observe(seen, now.wall_ms); }

  bool bug(PlantedBug b) const { return config.bug == b; }
  /// Asks for the next tick at once, also at rest: a pass of upkeep is under way. A save or a question does so too.
  void tick_soon() { rest.tick_by(now.mono_ms); }
  /// This node sends or receives `body`. Rows and blocks are work (rest.h).
  void note_traffic(NodeId peer, const Body& body);
  /// Whether this node keeps the rows or the blocks of a partition, as an owner or as another keeper (layout.h).
  bool keeps(ItemKind kind, std::uint16_t partition) const { return placement.keeps(config.self, kind, partition); }
  /// Whether this node roams (layout.h).
  bool roams() const { return placement.head().roams(config.self); }
  /// Whether this node serves its clients alone in that partition: it roams, and has all rows. While the members
  /// change, one that begins to roam does not do so yet, and one that ends it still does.
  bool works_alone(std::uint16_t partition) const {
    return placement.reading().roams(config.self) && !lacks(partition);
  }
  /// Whether this node roams, and still has to ask others for rows. They fill its line meanwhile.
  bool awaits_copy() const { return roams() && (!placement.reading().roams(config.self) || dots.lacks_any()); }
  /// Whether `node`, a keeper, is to get all rows or blocks of a partition without asking for them (upkeep/room.h).
  bool wants_all(NodeId node, ItemKind kind, std::uint16_t partition) const {
    if (kind == ItemKind::kBlock && is_full(node)) return false;
    const bool goes_without =
        kind == ItemKind::kBlock ? is_short_of_room(node) : is_file_shard(partition) && is_left_to_compare(node);
    return !goes_without || placement.owns(node, partition);
  }
  /// Whether `node` gets no hints for rows of files. Most laptops of a large team are away at any time, and each write
  /// would cost a hint for each. They compare when they are back, which works with any one host. Blocks and keys need
  /// their hints: a laptop may reach none of their owners.
  bool is_left_to_compare(NodeId node) const {
    constexpr std::int64_t kAwayMs = 30'000;
    return placement.head().splits_rows() && config.compare_interval_ms != 0 && peers.is_away_for(node, kAwayMs) &&
           !way_to(node) && !bug(PlantedBug::kHintForAll);
  }
  /// The host that gets the hints for `target` now: itself if it answers; for a roaming host, else a near host that
  /// reaches it.
  std::optional<NodeId> way_to(NodeId target) const;
  /// Whether this node or `node` roams. The line between them may then be thin.
  bool is_far(NodeId node) const {
    return (roams() || placement.head().roams(node)) && !bug(PlantedBug::kFloodThinLine);
  }
  /// Whether messages to `node` have waited noticeably of late.
  bool lags(NodeId node) const { return is_far(node) && peers.lag(node).ms() > config.request_timeout_ms / 3; }
  /// The time limit for an answer of `node` for which a client waits.
  std::uint32_t timeout_ms(NodeId node) const { return config.request_timeout_ms + peers.distance_ms(node); }
  /// The time limit for an answer of `node`, where no client's write waits for it.
  std::uint32_t patience_ms(NodeId node) const {
    const auto usual_ms = timeout_ms(node);
    return is_far(node) ? static_cast<std::uint32_t>(peers.lag(node).patience_ms(usual_ms)) : usual_ms;
  }
  /// The time to live of probes and answers to `node`. These do no harm if they are late.
  std::uint32_t probe_ttl_ms(NodeId node, std::uint32_t usual_ms) const {
    return is_far(node) ? std::max<std::uint32_t>(usual_ms, LineLag::kMostMs) : usual_ms;
  }
  /// Whether near hosts lack something that was written here. It reaches them by the journal alone, in its order.
  bool has_news() const { return roams() && store.hint_count(kJournal) > 0 && !bug(PlantedBug::kPassJournalBy); }
  /// Whether that row may reach `node` by the journal alone. A roaming host can have those that are not in it.
  bool holds_back(const RowKey& key, NodeId node) const {
    return has_news() && (!placement.head().roams(node) || store.has_hint(kJournal, key));
  }
  /// Whether this node roams, and gives its journal to other roaming hosts, since it reaches no near one.
  bool needs_carriers() const {
    const auto is_gate = [this](NodeId node) { return !placement.head().roams(node) && peers.healthy(node); };
    return roams() && std::ranges::none_of(placement.head().preference(0), is_gate);
  }
  /// Whether both this node and `node` roam, and the line between them is much better than that to `near`.
  bool is_neighbour(NodeId node, NodeId near) const;
  /// The journal has brought something to the others, or has nothing for them.
  void journal_moves() { journal_moved_ms_ = now.mono_ms; }
  /// Whether the journal has waited for some time.
  bool journal_waits() const {
    constexpr std::int64_t kLongMs = 5000;
    return roams() && store.hint_count(kJournal) > 0 && now.mono_ms - journal_moved_ms_ > kLongMs;
  }
  /// The clock up to which rows that this node lacks are dead (reaper.h).
  Hlc floor(std::uint16_t partition) const { return bug(PlantedBug::kNoFloor) ? Hlc{} : dots.floor(partition); }
  /// Whether rows of that partition may be missing here. Then a row that is not here may still be at the other owners.
  bool lacks(std::uint16_t partition) const { return dots.lacks(partition) && !bug(PlantedBug::kReadIncomplete); }
  /// Anti-entropy has compared everything with `nodes`, and taken over what they have.
  void has_what_they_have(const std::set<NodeId>& nodes);
  /// Anti-entropy has compared all blocks with `nodes`, and taken over what they have.
  void has_their_blocks(const std::set<NodeId>& nodes);
  /// Whether blocks may be missing here that other owners have.
  bool lacks_blocks() const { return dots.lacks_blocks() && !bug(PlantedBug::kCountRowsAlone); }
  /// Other nodes have shown that this disk was restored from a copy, or emptied: rows that this node confirmed may be
  /// missing.
  void has_older_disk();
  /// Other nodes may have rows of that partition with dots of this node that it does not have itself: later dots must
  /// not cover these.
  void vouch_no_more(std::uint16_t partition) { (void)dots.erases(partition); }
  /// Whether has_what_they_have() was called for `node` since this start.
  bool has_compared_with(NodeId node) const { return compared_.contains(node); }
  /// Whether this node has all rows of the partition that the healthy other owners have, and there is such an owner.
  bool has_what_is_in_reach(std::uint16_t partition) const;
  /// Replaces the layouts. `members` describes the hosts in them.
  void adopt(Only<Membership>, LayoutHistory history, const std::vector<Member>& members);
  /// Takes over newer descriptions of hosts that are members. Returns whether there was one.
  bool heard_of(Only<Membership>, const std::vector<Member>& members);
  /// Tells the runner to look at the members and the bans again.
  void say_members() { effects_.push_back({new_id(), MembersAre{peers.members()}}); }

  /// The stamp of a statement that this node makes now: later than `known`, even if its clock was ahead.
  Said now_said(const Said& known) { return {std::max(next_clock(), Hlc{known.hlc.value + 1}), config.self}; }

  /// A new id for a message or an origin. Ids grow across starts, also when the disk was lost: other nodes drop a
  /// message whose id they have seen, and an answer to an earlier start must not count for this one.
  std::uint64_t new_id() { return ++last_id_; }
  std::uint64_t last_id() const { return last_id_; }

  /// Saves `batch` as an effect of `origin`. Does nothing when it is empty. `writer`: the client whose put it is.
  /// A batch that breaks an invariant (save_checks.h) is logged, and fails like one that the disk does not take.
  void save(std::uint64_t origin, Batch batch, std::optional<ClientId> writer = std::nullopt);
  struct Change {
    RowKey key;
    std::optional<ClientId> writer;
  };
  /// The followers, but for `writer`, must forget that row. save() calls it.
  void note_change(const RowKey& key, std::optional<ClientId> writer = std::nullopt) {
    if (has_followers_ && key.volume == kVolumeHome) changed_.push_back({key, writer});
  }
  /// The changes that were noted since the last call.
  std::vector<Change> take_changed() { return std::exchange(changed_, {}); }
  /// The row as it will be once this round's saves are carried out: one input may write a row twice.
  Result<Row> row(const RowKey& key) const;
  /// The same, for a row that this round needs again: the store is read once.
  Result<Row> row_for_round(const RowKey& key);
  /// Whether this round may have saved the row, which the store does not show yet.
  bool may_change(const RowKey& key) const { return saved_now_.contains(key); }
  /// Notes that the row is damaged here, so that it is restored soon (row_restorer.h).
  void met_damage(const RowKey& key) const;
  /// The rows that were noted since the last call.
  std::set<RowKey> take_damaged() { return std::exchange(damaged_, {}); }
  /// `age_ms`: how long ago the block was put, when another host sends it.
  void save_block(std::uint64_t origin, const BlockKey& key, const SharedBytes& bytes, std::uint64_t age_ms = 0,
                  const SharedBytes& patch = nullptr, Checksum checksum = {});
  /// Saves a block of a commit. Until the next sync, no version with that root leaves this node (commit_barrier.h).
  void save_committed(std::uint64_t origin, const NewBlock& block);
  /// The time at which the block was put, as given to Store::put_block; 0 when the block is not here or has no time.
  std::uint64_t put_at(const BlockKey& key) const;
  bool has_block(const BlockKey& key) const { return put_at(key) != 0 || store.has_block(key).value_or(false); }
  /// Milliseconds since put_at(); 0 when that is not known.
  std::uint64_t age_of(const BlockKey& key) const;
  /// Counts the saves and erasures in that partition.
  std::uint64_t changes(ItemKind kind, std::uint16_t partition) const { return changes_of(kind)[partition]; }
  /// Counts the saves of rows that name a tree of blocks, or may have named one before.
  std::uint64_t tree_saves() const { return tree_saves_; }
  /// The lowest clocks of the rows that were saved in that partition since the last call.
  RowClocks take_saved_clocks(std::uint16_t partition) { return std::exchange(saved_clocks_[partition], {}); }
  /// Whether the store shows everything that was saved: false once this round has saved something.
  bool is_carried_out() const;
  /// Sends an answer, or a message that needs none; questions go through `calls`. The default is the latest layout.
  void send(std::uint64_t origin, NodeId to, std::uint64_t id, std::uint32_t ttl_ms, Body body) {
    send(origin, to, id, ttl_ms, std::move(body), placement.head().id());
  }
  /// `asked`: see GuardRows::add_to().
  void send(std::uint64_t origin, NodeId to, std::uint64_t id, std::uint32_t ttl_ms, Body body, LayoutId layout,
            const Body* asked = nullptr);
  /// Adds the bans, which each message tells. Notes that a question awaits its answer.
  Message stamped(Message message);
  /// Answers a client, or the node that forwarded its request. Drops the answer when its deadline has passed.
  void answer(std::uint64_t origin, const Asker& asker, Answer answer);
  /// Runs `then` once everything saved so far is on disk. Forgets it when the disk has not synced by `until_ms`.
  void after_sync(std::uint64_t origin, std::function<void()> then,
                  std::int64_t until_ms = std::numeric_limits<std::int64_t>::max());
  /// The time of the first save that no Sync has followed; nullopt: there is none.
  std::optional<std::int64_t> unsynced_since_ms() const { return unsynced_since_ms_; }
  /// The number of the present input. Each input begins a round.
  std::uint64_t round() const { return round_; }
  /// Runs `then` if a Save of `origin` fails in this round. A later call for the same origin replaces it.
  void on_save_failure(std::uint64_t origin, std::function<void(const Error&)> then) {
    failures_[origin] = std::move(then);
  }
  /// Adds a hint to `batch`: `target` has not confirmed the state of `key`.
  void keep_hint(Batch& batch, NodeId target, const RowKey& key);
  void keep_hint(Batch& batch, NodeId target, const BlockKey& key);
  /// Adds one for each of these rows of a partition key.
  void keep_hints(Batch& batch, NodeId target, VolumeId volume, const Bytes& partition_key,
                  const std::vector<std::pair<Bytes, Row>>& rows);
  /// Leaves a gap in the numbers, which parts the next hints from those of other puts (rows/journal.cc).
  void begin_hints_of_put() { ++last_hint_sequence_; }
  std::uint64_t last_hint_sequence() const { return last_hint_sequence_; }
  void number_hints_after(Only<HintReplay>, std::uint64_t last) { last_hint_sequence_ = last; }
  /// Looks in the row's context for dots of this node that it does not know: then its disk is an older one.
  void observe(const Row& row);

  /// How long this node has run on its directory. Setting the clock does not change it.
  std::uint64_t age_ms() const { return dots.age_ms(); }

  // Node alone calls these.
  /// Returns an origin whose save was refused, with the reason; empty: there is none. Its later effects were dropped,
  /// and the caller reports it to save_failed() before take_effects().
  std::map<std::uint64_t, Error>::node_type take_refusal() {
    if (refused_.empty()) return {};
    return refused_.extract(refused_.begin());
  }
  std::vector<Effect> take_effects() { return std::exchange(effects_, {}); }
  /// Goes on from the record on disk. Returns the record of this start, which the caller saves. `has_resumed`: the last
  /// run has ended in order, or at rest (Node::resume).
  NodeMeta start(Only<Node>, const std::optional<NodeMeta>& stored, bool has_resumed);
  void set_time(Only<Node>, Time time);
  void begin_round(Only<Node> node, Time time) {
    dots.runs(time);
    set_time(node, time);
    ++round_;
    failures_.clear();
    held_now_.clear();
    saved_now_.clear();
  }
  void synced(std::uint64_t token);
  bool awaits_sync(std::uint64_t token);
  void save_failed(std::uint64_t origin, const Error& error);

 private:
  TreeRef reference_to(const BlockTree& tree, const RowKey& row) const;
  void note_stored_trees(const RowKey& key);
  void refuse_save(std::uint64_t origin, Error error);
  void add_effect(std::uint64_t origin, decltype(Effect::what) what) {
    if (!refused_.contains(origin)) effects_.push_back({origin, std::move(what)});
  }
  void add_output(std::uint64_t origin, decltype(Effect::what) what, std::int64_t until_ms);

  Time now_;
  Placement placement_;
  Peers peers_;
  BanList bans_;
  HlcClock clock_;
  Counters counters_;
  ChangedFiles changed_files_, unswept_files_;
  CommitBarrier barrier_;
  std::set<std::uint64_t> held_now_;  // the tokens of the syncs for which outputs of this round wait
  std::mt19937_64 random_;
  std::size_t bytes_held_ = 0;
  bool is_short_of_room_ = false, is_full_ = false;
  bool has_followers_ = false;
  std::vector<Effect> effects_;
  std::map<std::uint64_t, Error> refused_;  // by origin, until take_refusal()
  std::int64_t next_log_ms_ = 0;
  std::map<RowKey, Row> saved_now_;
  std::vector<Change> changed_;
  mutable std::set<RowKey> damaged_;  // since take_damaged()
  std::vector<RowClocks> saved_clocks_ = std::vector<RowClocks>(kShards);
  std::vector<std::uint64_t> row_changes_ = std::vector<std::uint64_t>(kShards);
  std::vector<std::uint64_t> block_changes_ = std::vector<std::uint64_t>(kPartitions);
  const std::vector<std::uint64_t>& changes_of(ItemKind kind) const {
    return kind == ItemKind::kRow ? row_changes_ : block_changes_;
  }
  std::set<NodeId> compared_;         // see has_compared_with()
  std::set<NodeId> blocks_compared_;  // see has_their_blocks()
  std::uint64_t last_id_ = 0;
  std::uint64_t round_ = 0;
  std::uint64_t tree_saves_ = 0;
  std::uint64_t last_hint_sequence_ = 0;
  std::int64_t journal_moved_ms_ = 0;
  std::optional<std::int64_t> unsynced_since_ms_;
  struct AfterSync {
    std::uint64_t origin;
    std::function<void()> then;
    std::int64_t until_ms;
  };
  std::unordered_map<std::uint64_t, AfterSync> syncs_;
  std::unordered_map<std::uint64_t, std::function<void(const Error&)>> failures_;
};

}  // namespace kinfs::cluster
