// One member of the ring, without I/O. Messages, requests and the time go in; saves, syncs, messages and answers come
// out as values (effects).
//
// The runner (daemon/runner, tests/sim) calls one input, then carries out take_effects() in order, then calls the next
// input. It applies a Save before it sends anything after it: that is the whole durability protocol (after
// etcd-io/raft's Ready). The core has no thread, clock, socket or random device. It reads rows through a Reader, which
// must show every Save that was carried out.
//
// Threading: one thread at a time.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "cluster/core/base/node_types.h"
#include "cluster/core/base/upkeep_state.h"
#include "cluster/core/layout/layout_history.h"

namespace kinfs::cluster {

class WaitingRule;
struct NodeParts;
struct PastDuty;

class Node {
 public:
  /// `seed` feeds every random choice. `store` outlives the node.
  Node(NodeConfig config, const Reader& store, std::uint64_t seed);
  ~Node();

  /// Reads the record of this node from the disk, or makes one. Call it first, and carry out its effects before any
  /// other input: they reserve counters. Fails with kRefused when the directory belongs to another node or cluster.
  Result<void> start(Time now);
  /// Goes on from upkeep_state() of the last run, which must still hold. Call it before start().
  void resume(const UpkeepState& state);
  /// Call it when all effects are carried out. Has no effects.
  UpkeepState upkeep_state();
  /// Takes a message of another node.
  void receive(Message message, Time now);
  /// Takes a request of a client; the Reply to it names `client`. Answers an AdminRequest with kUnsupported: the daemon
  /// serves these itself. `is_for_program`: it is no work of the daemon, so it recalls a write lease.
  void request(std::uint64_t client, Request request, std::uint32_t ttl_ms, Time now, bool is_for_program = false);
  /// The Sync with that token is done.
  void synced(std::uint64_t token, Time now);
  /// Whether the node still waits for the Sync with that token. When the disk failed to sync, ask before trying again.
  bool awaits_sync(std::uint64_t token, Time now);
  /// A Save or SaveBlock of that origin failed, and the rest of its effects were skipped.
  void save_failed(std::uint64_t origin, const Error& error, Time now);
  /// Runs deadlines, probes, gossip, hints and upkeep. Call it within 10 ms of next_tick_ms(); more often does no harm.
  void tick(Time now);
  /// The mono_ms at which a tick is due: now while anything is under way, else within a second. Any input changes it.
  std::int64_t next_tick_ms() const;
  /// The time since the node last worked (rest.h), as of its last input; 0 while it works.
  std::int64_t rested_ms() const;
  /// Ends a rest, and has all peers probed for a moment. Has no effects.
  void wake(Time now);
  /// Whether peers() is up to date: after wake(), once each peer has answered or is suspected.
  bool knows_peers() const;
  /// Exchanges gossip with a host whose invitation code a person has given, although that host may be in no layout
  /// here (members/inviter.h). The runner must let its messages through. Call it after wake(), each second at least,
  /// until it returns true: that host has answered, and is a member by the layouts on this disk. Fails with kRefused
  /// for a host that is banned or no member, or that a banned host has let in. Has no effects.
  Result<bool> meet(NodeId inviter);
  /// Returns the effects of the last input, which the runner must carry out in order.
  std::vector<Effect> take_effects();

  // These serve the queue of a mount (cluster/queue/put_queue.h), and have no effects.
  /// Returns the mount that may put ahead now.
  std::optional<ClientId> queue_owner() const;
  /// Returns the terms for its queue, unless that must be closed. The node then makes no dots of its own, until
  /// take_dots_back(). It must get all puts of the queue before that.
  std::optional<QueueTerms> lend_dots();
  void take_dots_back();

  NodeId self() const;
  std::vector<PeerView> peers() const;
  const Counters& counters() const;
  /// The owners of a partition or another shard, best first.
  std::vector<NodeId> owners(std::uint16_t partition) const;
  /// Whether the store has all rows of a partition that this node has written or was given.
  bool has_rows(std::uint16_t partition) const;
  /// Whether this node has been given all rows of files. False while it joins or leaves, or fills its disk after an
  /// upgrade. A disk may have lost rows since; see incomplete().
  bool has_all_names() const;
  /// See NodeMeta.
  std::optional<std::int64_t> all_files_since_ms() const;
  /// Returns a clock up to which removals may have been forgotten (upkeep/reaper.h) although `writer`, whose version
  /// arrives in that row, knew nothing of them.
  Hlc reaped_until(const RowKey& key, NodeId writer) const;
  /// The volumes of kind kv.
  Volumes volumes() const;
  Hlc hlc() const;
  LayoutId layout() const;  // the latest one
  const LayoutHistory& layouts() const;
  /// Whether this host has left the cluster and may stop: another member knows it, and no host waits for this one.
  bool has_left() const;
  /// Whether that host's clients are served. False for a host that left, or was excused as lost.
  bool shows_to(NodeId host) const;
  /// The hosts that are shut out. The runner must end their connections, and those of their clients.
  std::vector<BanView> bans() const;
  bool is_banned(NodeId host) const;
  bool is_stolen(NodeId host) const;
  /// The members whose key two machines use (upkeep/clones.h); this node may be one.
  std::vector<NodeId> cloned() const;
  /// Takes one machine of each for gone, with its unsent changes. The next tick saves that.
  void dismiss_clones();
  /// The name of a present or former member; its id in hexadecimal when this node knows no name.
  std::string name_of(NodeId host) const;
  /// Whether only a request with `force` would excuse that host now.
  bool needs_force(NodeId host) const;
  /// Whether that host roams (layout/layout.h).
  bool roams(NodeId host) const;
  /// Rows and blocks that were written here, and that the near hosts may lack: this host roams.
  std::uint64_t only_here() const;
  /// Whether these have not moved for some time.
  bool journal_waits() const;
  /// Rows that stay here, since they came from a stolen host or wait for such a row (withholding.h).
  std::uint64_t withheld() const;
  /// Whether the row has a version of a stolen host, and no gate has taken it yet.
  bool is_stolen(const RowKey& key) const;
  /// Whether any row is such a one, or is withheld. A service that rewrites versions would pass them on as its own.
  bool carries_stolen_rows() const;
  /// `rule` must live for as long as the node gets inputs.
  void set_waiting_rule(WaitingRule& rule);
  /// Whether a change of that row would wait.
  bool would_wait(const RowKey& key) const;
  /// Whether the own row of that directory has an opening for which rows may be missing here (unchecked_openings.h).
  bool has_unchecked_opening(const Bytes& partition_key) const;
  /// Whether this host roams, and has been given all rows.
  bool has_first_copy() const;
  RoomView room() const;
  /// Whether this host goes without blocks, since its disk is full or has hardly any room since.
  bool is_full() const;
  SpaceView space() const;
  /// Returns the free space that df shows; see Room::usage_for_programs().
  std::uint64_t writable_bytes() const;
  /// Lets a roaming host count as short of room for so long, so that it gets no blocks unasked. Has no effects.
  void defer_blocks(std::int64_t for_ms);
  /// On a metered line, a roaming host counts as short of room. On battery, the scrub waits. Has no effects.
  void set_machine(Machine machine);
  /// Makes a roaming node send the blocks that only its own history needs. Returns how many are left. Has no effects.
  std::uint64_t send_spared_blocks();
  /// A sealed node becomes the only holder of nothing more, so that a count of its last copies stays true. It refuses
  /// such writes with kBusy, and confirms no blocks to a host that would evict them. Has no effects.
  void set_sealed(bool is_sealed);
  bool is_sealed() const;
  /// Sets the ids of the files whose blocks are never evicted. nullopt: they are unknown, and nothing is evicted.
  /// `bytes`: the sum of their sizes. This call and the next five have no effects.
  void pin(std::optional<std::set<Bytes>> files, std::uint64_t bytes);
  /// Adds one to them, if they are known.
  void pin_more(const Bytes& file_id);
  bool is_pinned(const Bytes& file_id) const;
  /// Sets the ids of the files that go only for a write that waits, the highest number first. nullopt: as for pin().
  void set_files_in_use(std::optional<FileRanks> files);
  /// A selective roaming host counts as short of room, so that it gets only the blocks that it asks for.
  void set_selective(bool is_selective);
  /// Tries once to evict these spans, even if there is room. The keys have no hash. Replaces the earlier call.
  void evict(const std::vector<BlockKey>& spans);
  /// The history has marked references of these files as unused (kPastHolder). `is_urgent`: the disk needs their space
  /// now.
  void past_released(const std::set<Bytes>& file_ids, bool is_urgent);
  /// `lent_files` are the ids of the files with versions that the last duty has kept, and this one does not.
  void set_past_duty(PastDuty duty, const std::set<Bytes>& lent_files);
  /// A live file lacks blocks here. It may have come back from the history after they were shed. Has no effects.
  void miss_blocks(const Bytes& file_id, std::uint64_t size);
  /// Returns a message of this node, for a question or an answer that the daemon sends itself.
  Message message_to(NodeId to, std::uint64_t id, std::uint32_t ttl_ms, Body body) const;
  /// Whether the block is here, without reading it.
  bool has_block(const BlockKey& key) const;
  /// The share of the data here that has gone to its new owners while the members change, 0 to 1.
  double given() const;
  /// The last known reason why given() does not reach 1; nullopt when there is none.
  const std::optional<Obstacle>& obstacle() const;
  /// Compares with the near hosts until all that they had at `since_ms` (Time::mono_ms) is here; call it again until no
  /// host is left. Hints do not tell this: their host may be away.
  CatchUp catch_up(std::int64_t since_ms);
  /// Begins to read all rows and blocks now, as fast as other work allows.
  void scrub();
  /// The share of the present scrub that is done, 0 to 1.
  double scrubbed() const;
  /// For NodeConfig::scrub_from of the next run.
  const ScrubPosition& scrub_position() const;
  /// Damaged blocks that no other owner could give.
  std::size_t beyond_repair() const;
  /// Parts of files that may be lost, by file id and span: a block was asked for, or is damaged here, and no other
  /// host has it. The file may be removed by now, or have other blocks.
  std::set<std::pair<Bytes, std::uint64_t>> lost_parts() const;
  /// Forgets those that were asked for.
  void forget_lost();
  /// Damaged rows that wait for an owner which is away, or cannot read them either.
  std::size_t rows_waiting() const;
  /// Partitions in which rows may be missing, until other hosts have given them (disk/own_disk.h).
  std::size_t incomplete() const;
  /// Whether blocks may be missing after a loss, or in a first copy, until the hosts in reach have given them.
  bool lacks_blocks() const;
  /// The share of that work that is done, 0 to 1.
  double refilled() const;
  /// The roaming hosts that may have changes which this host has lost, and has not fetched from others.
  std::set<NodeId> not_compared_with() const;
  /// Like lacks_blocks(), but also after a boot that has shown no loss.
  bool may_lack_blocks() const;
  /// Blocks that this roaming host lacks nevertheless, since the host that listed them could not read them. Has at most
  /// kMostMissed; there may be more then. After a start, a roaming host does not know them until it has compared.
  std::optional<std::vector<BlockKey>> missed_blocks() const;
  /// Every member knows of all removals with a clock up to this one (horizon.h); 0 when a member's horizon is unknown.
  Hlc horizon() const;
  /// A member that this host has not met may lack versions with a later clock (Horizon::limit).
  Hlc floor_limit() const;
  /// The time by this host's clock, or by most members' clocks when this one is far ahead of them (horizon.h).
  std::int64_t time_ms() const;
  std::vector<Member> members() const;
  /// N, R and W for the present number of members.
  Quorum quorum() const;
  /// Whether so much is under way that more would only wait. Then the daemon reads no further from clients that have
  /// requests under way, so that a client with a single request still finds room.
  bool crowded() const;
  /// Bytes that the requests under way keep in memory.
  std::size_t bytes_under_way() const;
  /// False until this host has heard who the members are. Until then it refuses every request.
  bool knows_members() const;
  /// Whether this host was excused as lost.
  bool is_excused() const;
  /// Whether no request and no batch of hints is under way.
  bool idle() const;

 private:
  /// For the tests of a single part.
  friend NodeParts& parts_of(Node& node) { return *node.parts_; }

  const std::unique_ptr<NodeParts> parts_;
};

}  // namespace kinfs::cluster
