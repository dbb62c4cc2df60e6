// A whole cluster in one thread and one clock: real hosts (daemon/host/host.h) on simulated disks and a simulated
// network.
//
// Everything that happens is drawn from one seed, in one order: the same seed gives the same run, to the last
// message. The world injects faults; it judges nothing (see history.h).
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <queue>
#include <random>
#include <set>
#include <string>
#include <vector>

#include "cluster/core/layout/layout.h"
#include "cluster/core/node.h"
#include "cluster/core/planted_bug.h"
#include "cluster/queue/put_queue.h"
#include "sim/cases.h"
#include "sim/mem_store.h"
#include "sim/theft_checker.h"

namespace kinfs::daemon {
class Host;
}

namespace kinfs::sim {

using cluster::PlantedBug;

struct WorldOptions {
  std::uint64_t seed = 1;
  std::size_t hosts = 3;
  cluster::Quorum quorum;
  PlantedBug bug = PlantedBug::kNone;
  double loss = 0;                        // of each message
  double gossip_loss = 0;                 // of each message that says who the members are
  double slow_blocks = 0;                 // of each message with a block, by 0.5 to 0.95 s: bytes take time
  double repeat = 0;                      // of each message, delivered once more
  double late = 0;                        // of each message, by up to 2 s
  double crash_in_effects = 0;            // between any two effects
  bool spares_tails = true;               // a power cut leaves some of what was not synced, or all of it
  bool writes_in_any_order = false;       // it may also take blocks, and spare what was written after them
  std::uint32_t sync_after_ms = 0;        // see NodeConfig
  bool disk_faults = false;               // disks are emptied, and restored from backups
  std::uint32_t compare_interval_ms = 0;  // of anti-entropy; 0: none
  std::uint32_t reap_after_ms = 0;        // 0: nothing is reaped
  std::uint32_t reclaim_after_ms = 0;     // 0: no block is reclaimed
  bool joins = false;                     // host1 is alone at first; others join, and leave
  PlacementRule rule = PlacementRule::kRing;  // see NodeConfig
  std::size_t roaming = 0;                    // of the hosts, the last ones; where hosts join, any may roam
  std::size_t near_after = 0;                 // near hosts that follow the roaming ones
  bool has_trips = false;                     // a cut may leave the roaming hosts among themselves
  bool bit_flips = false;                 // in stored rows and blocks
  bool exclusive = false;                 // some puts are
  std::int64_t roaming_line_us = 0;       // that each message to or from a roaming host takes more
  std::optional<std::uint64_t> room_bytes;  // of roaming hosts
  bool rests_soon = true;                   // in runs with an odd seed: after 0.3 s; else after 15 s, as kinfsd does
  bool leases = false;                      // see NodeConfig
  bool always_leased = false;               // each host has a mount that does nothing but want a lease
  std::int64_t drift_percent = 0;           // by which each steady clock is fast or slow
  bool has_files = false;                   // hosts run their services
  bool keeps_history = false;               // else the history finds no room on the disks
  bool trace = false;
  bool has_slow_disk = false;  // from the first fault on, the syncs of one host take up to five seconds
  bool has_replays = false;  // machines use their numbers twice; else the report of a fork is a false alarm
};

/// What was done to the cluster; printed as a run's census.
struct Faults {
  std::uint64_t cuts = 0, one_way_cuts = 0, crashes = 0, power_cuts = 0, power_cuts_that_lost = 0, pauses = 0,
                full_disks = 0, clock_jumps = 0, emptied_disks = 0, restored_disks = 0, lost_hosts = 0, bit_flips = 0,
                lost_ranges = 0, lost_messages = 0, repeated_messages = 0, late_messages = 0;
  /// Events, messages apart.
  std::uint64_t events() const {
    return cuts + one_way_cuts + crashes + power_cuts + pauses + full_disks + clock_jumps + emptied_disks +
           restored_disks;
  }
};

class World {
 public:
  /// Told of what an omniscient observer may see.
  struct Observer {
    virtual ~Observer() = default;
    virtual void saved(std::size_t host, const Batch& batch) = 0;
    virtual void lost_tail(std::size_t host) = 0;
    /// What was synced is gone too: the disk is empty, or as it was some time ago.
    virtual void lost_disk(std::size_t host, bool emptied) = 0;
    /// This one is damaged there.
    virtual void lost_block(std::size_t host, const BlockKey& key) = 0;
    virtual void lost_row(std::size_t host, const RowKey& key) = 0;
    virtual void lost_rows(std::size_t host, std::uint16_t partition) = 0;
    /// Some host is the first that has dropped a layout, and `reader`, for which it has to wait, goes by this one then.
    virtual void reads_by(std::size_t reader, const LayoutRecord& layout) = 0;
    /// And this one it has dropped.
    virtual void reads_by_dropped(std::size_t reader, const LayoutRecord& layout) = 0;
  };

  explicit World(WorldOptions options);
  ~World();
  World(const World&) = delete;
  World& operator=(const World&) = delete;

  std::int64_t now_us() const { return now_us_; }
  std::mt19937_64& random() { return random_; }
  double chance() { return std::uniform_real_distribution<double>(0, 1)(random_); }
  /// Uniform in [low, high].
  std::int64_t between(std::int64_t low, std::int64_t high) {
    return std::uniform_int_distribution<std::int64_t>(low, high)(random_);
  }
  void observe(Observer* observer) { observer_ = observer; }

  void after(std::int64_t delay_us, std::function<void()> what);
  void run_until(std::int64_t time_us);
  /// Until `done`, or `limit_us` more: returns whether it was done.
  bool run_until(const std::function<bool()>& done, std::int64_t limit_us);

  std::size_t hosts() const { return hosts_.size(); }
  NodeId id_of(std::size_t host) const;
  std::size_t host_of(NodeId node) const;
  bool up(std::size_t host) const { return hosts_[host].node != nullptr; }
  const MemStore& store(std::size_t host) const { return *hosts_[host].store; }
  const cluster::Node& node(std::size_t host) const { return *hosts_[host].node; }
  /// The host must be up. Use input() for a call that has effects.
  daemon::Host& daemon_of(std::size_t host);
  /// Calls `what` at once, or when the pause of the host ends; never if the host is down.
  void input(std::size_t host, const std::function<void(daemon::Host&)>& what);
  /// The hosts that are to have the rows or the blocks of a partition key, owners first. Where hosts join and leave: as
  /// the first host that is up says.
  std::vector<std::size_t> keepers(ItemKind kind, VolumeId volume, const Bytes& partition_key) const;
  std::vector<std::size_t> keepers(const RowKey& key) const {
    return keepers(ItemKind::kRow, key.volume, key.partition_key);
  }
  /// Those that vote.
  std::vector<std::size_t> owners(VolumeId volume, const Bytes& partition_key) const;
  PlantedBug bug() const { return options_.bug; }
  /// Whether the host roams, and may have too little room for all blocks.
  bool has_little_room(std::size_t host) const { return options_.room_bytes && roams(host); }
  bool may_roam() const { return options_.roaming > 0; }
  /// Whether the host roams. For the checkers its answers are degraded: it gives them alone.
  bool roams(std::size_t host) const;
  /// In any layout by which some host goes.
  std::vector<std::size_t> keepers_of_any(ItemKind kind, VolumeId volume, const Bytes& partition_key) const;
  bool are_quorum(const LayoutRecord& layout, VolumeId volume, const Bytes& partition_key,
                  const std::set<std::size_t>& hosts) const;
  /// Whether these are W owners in some layout by which some host goes. Not in each: an answer that arrives now may
  /// have been given some seconds ago, when there were fewer.
  bool are_quorum(VolumeId volume, const Bytes& partition_key, const std::set<std::size_t>& hosts) const;
  /// Whether that one, which is up, is to have the row by any layout that it still goes by.
  bool keeps_as_it_knows(std::size_t host, const RowKey& key) const;
  /// Whether that is to have the row by the layout that it reads by, or by the next.
  bool keeps_what_it_reads(std::size_t host, const RowKey& key) const;
  /// W of Dynamo, as far as there are owners.
  std::size_t write_quorum() const;

  /// `answer` gets nullopt when the host died or said nothing within `ttl_ms`. Called exactly once.
  void request(std::size_t host, cluster::Request request, std::uint32_t ttl_ms,
               std::function<void(std::optional<cluster::Answer>)> answer);

  /// What the network does to each message from one host to another.
  struct Link {
    bool cut = false;
    std::int64_t delay_us = 0;        // beside what each message takes
    std::int64_t block_delay_us = 0;  // and what one with a block takes: bytes take time
    std::int64_t repeat_us = 0;       // delivers it once more, that much later; 0: it does not
    std::int64_t kbit_per_s = 0;      // messages queue for it; 0: no limit
    std::int64_t busy_until_us = 0;
  };
  Link& link(std::size_t from, std::size_t to) { return links_[from * hosts_.size() + to]; }
  const Link& link(std::size_t from, std::size_t to) const { return links_[from * hosts_.size() + to]; }
  void cut(std::size_t from, std::size_t to) { link(from, to).cut = true; }
  void isolate(std::size_t host);
  /// Cuts all lines between roaming and near hosts.
  void begin_trip();
  bool has_trips() const { return options_.has_trips; }
  void heal() { links_.assign(links_.size(), Link{}); }
  bool is_cut(std::size_t from, std::size_t to) const { return link(from, to).cut; }
  /// kill -9; with `power_cut`, what was not synced is lost too, but for a random prefix where tails are spared.
  void crash(std::size_t host, bool power_cut);
  void restart(std::size_t host);
  bool joins() const { return options_.joins; }
  /// It was taken in, and has not gone since.
  bool joined(std::size_t host) const { return hosts_[host].joined; }
  bool gone(std::size_t host) const { return hosts_[host].gone; }
  bool given_up(std::size_t host) const { return hosts_[host].given_up; }
  /// Whether all know the changes of members that this one knows: hosts that few have heard of would be strangers to
  /// the others without it.
  bool all_know_what(std::size_t host) const;
  /// The host and its disk.
  void lose_for_good(std::size_t host);
  /// Of a host that lives: it is to be excused. What it has, and what it takes until it hears of it, counts as lost.
  void give_up(std::size_t host);
  /// Since when the host goes by the members that it goes by now.
  std::int64_t members_since_us(std::size_t host) const { return hosts_[host].head_since_us; }
  /// Whether no host is a quorum by itself: one that has not heard that it was given up would go on alone.
  bool outvotes_one() const;
  /// Where it can see that itself.
  void retire_who_left();
  /// Whether `by` knows that host to be a member no more.
  bool says_gone(std::size_t by, const std::string& name) const {
    if (!up(by)) return false;
    const auto& layouts = node(by).layouts();
    const auto id = id_of(host_called(name));
    return layouts.head().roles.contains(id) && !layouts.is_member(id);
  }
  std::size_t host_called(const std::string& name) const {
    const auto is = [&](const Member& m) { return m.name == name; };
    return static_cast<std::size_t>(std::find_if(members_.begin(), members_.end(), is) - members_.begin());
  }
  /// The entry that a host asks to be taken in with.
  const Member& member(std::size_t host) const { return members_[host]; }
  /// It was taken in, and starts, knowing `members`.
  void join(std::size_t host, std::vector<Member> members);
  /// As Node::catch_up, for the time `since_us`. Returns whether no host is left.
  bool catch_up(std::size_t host, std::int64_t since_us);
  void pause(std::size_t host, bool paused);
  /// Each sync of that disk takes so much longer. It outlasts calm() and a new disk.
  void slow_disk(std::size_t host, std::int64_t sync_us) { hosts_[host].sync_us = sync_us; }
  /// Such a disk refuses all writes, rows too.
  void fill_disk(std::size_t host, bool full);
  /// Gives the disk a size, of which other programs take `other_bytes`. Blocks take the rest, and rows take no space.
  /// Both are refused at the reserves of a real store (storage/disk/disk_room.h). It outlasts calm() and a new disk.
  void set_disk(std::size_t host, std::uint64_t total_bytes, std::uint64_t other_bytes = 0);
  /// Other programs take or free space, until so much is free. A disk without a size gets 4 GiB.
  void leave_free(std::size_t host, std::uint64_t free_bytes);
  /// As the host's daemon sees it.
  StoreUsage usage(std::size_t host) const;
  /// Whether the host could not write all the time since then.
  bool was_full_since(std::size_t host, std::int64_t time_us) const {
    return hosts_[host].full || hosts_[host].full_until_us >= time_us;
  }
  bool disk_faults() const { return options_.disk_faults; }
  bool some_are_exclusive() const { return options_.exclusive; }
  bool has_slow_disk() const { return options_.has_slow_disk; }
  bool bit_flips() const { return options_.bit_flips; }
  /// In a row or block that it owns, if it has any.
  void flip_a_bit(std::size_t host);
  /// The host cannot read that row any more. False: it is not there.
  bool damage_row(std::size_t host, const RowKey& key);
  /// Flips a bit of that block, if it is there.
  void damage_block(std::size_t host, const BlockKey& key);
  /// The kernel syncs the disk unasked.
  void write_back(std::size_t host) { (void)hosts_[host].store->sync(); }
  /// Of a partition that the host owns something in; the process ends first.
  void lose_rows(std::size_t host);
  bool reaps() const { return options_.reap_after_ms != 0; }
  bool reclaims() const { return options_.reclaim_after_ms != 0; }
  bool compares() const { return options_.compare_interval_ms != 0; }
  /// Keeps a copy of the disk, for restore_disk().
  void back_up(std::size_t host);
  /// These two end the process first.
  void restore_disk(std::size_t host);
  void empty_disk(std::size_t host);
  /// Ends the process, and leaves the rows and the record that a release with shares kept on a host of a fixed list.
  void outdate_disk(std::size_t host);
  /// As empty_disk(), but the host, which must be up, keeps the addresses of the present members.
  void renew_disk(std::size_t host);
  /// As restore_disk(), but nothing tells the next start of it, so that it uses the same dots again.
  void replay_disk(std::size_t host);
  /// Sets the clock back to the time of that copy, as on a machine without a battery. set_clock(host, 0) sets it again.
  void restore_clock(std::size_t host);
  std::int64_t wall_ms(std::size_t host) const { return time_of(hosts_[host]).wall_ms; }
  /// The steady clock of a host.
  std::int64_t clock_us(std::size_t host) const { return hosts_[host].clock_us(now_us_); }
  bool has_leases() const { return options_.leases; }
  /// Whether mounts put ahead where they may. The bugs of mounts (mount_bugs.h) need puts that wait.
  bool has_queues() const { return options_.bug < PlantedBug::kDropSiblings; }
  /// The queue that the host's daemon has made last; null after a power cut.
  std::shared_ptr<cluster::PutQueue> queue_of(std::size_t host) const { return hosts_[host].queue; }
  /// Counts the times that the host has lost writes, or its disk.
  std::uint64_t losses(std::size_t host) const { return hosts_[host].losses; }
  void set_clock(std::size_t host, std::int64_t offset_ms) { hosts_[host].wall_offset_ms = offset_ms; }
  /// Ends the rest of a host, as a command does.
  void wake(std::size_t host);
  /// Ends every fault: all links, hosts, disks and clocks as they should be, and no more lost messages.
  void calm();
  bool idle() const;
  /// Whether no service of a running host has work to do.
  bool services_idle() const;
  /// In words, for traces.
  std::string why_not_idle() const;

  /// These are told of each batch that a host saves, and of each host that has started; they may be empty.
  std::function<void(std::size_t host, const Batch& batch)> on_save;
  std::function<void(daemon::Host& host)> on_start;
  /// Likewise of each message that a host sends.
  std::function<void(const cluster::Message& message)> on_send;

  Faults faults;
  std::set<Case> reached;
  std::uint64_t ticks = 0;  // of all nodes
  std::uint64_t calls = 0;  // that services have sent to other hosts
  TheftChecker thefts;
  /// What one side sent and the decoder of the other refused, in words: never, between nodes of one version.
  std::vector<std::string> malformed;
  /// Broken invariants and promises that mounts and menders have met, in words.
  std::set<std::string> complaints;
  cluster::Counters counters() const;  // of all nodes, those that died included
  void trace(const std::string& line);
  bool tracing() const { return options_.trace; }

 private:
  class Process;
  struct Host {
    std::unique_ptr<MemStore> store = std::make_unique<MemStore>();
    std::unique_ptr<MemStore> backup;
    std::unique_ptr<Process> process;
    std::shared_ptr<cluster::PutQueue> queue;
    std::uint64_t losses_before_queue = 0;
    cluster::Node* node = nullptr;  // of the process
    std::uint64_t epoch = 0;   // of what was started: events of a former life are dropped
    std::uint64_t losses = 0;  // of tails and disks; the node is told of them
    bool joined = true;
    bool gone = false;
    bool given_up = false;
    LayoutId head;
    std::int64_t head_since_us = 0;
    std::vector<Member> told;  // the members, when it joined
    bool paused = false;
    std::int64_t paused_us = 0;  // when the last pause began, or ended
    std::int64_t slept_ms = 0;   // in all pauses
    bool full = false;
    std::int64_t full_until_us = -1;
    std::uint64_t disk_bytes = 0, other_bytes = 0;  // see set_disk()
    std::int64_t sync_us = 0;                       // see slow_disk()
    std::int64_t wall_offset_ms = 0;
    std::int64_t backed_up_us = 0;
    std::int64_t drift_percent = 0;
    std::int64_t clock_us(std::int64_t true_us) const { return true_us + true_us * drift_percent / 100; }
    std::deque<std::function<void()>> waiting;  // inputs that arrived while it was paused
  };
  struct Event {
    std::int64_t time_us;
    std::uint64_t sequence;
    std::function<void()> what;
    bool operator>(const Event& o) const { return time_us != o.time_us ? time_us > o.time_us : sequence > o.sequence; }
  };
  struct Request {
    std::size_t host;
    std::function<void(std::optional<cluster::Answer>)> answer;
  };

  cluster::Time time_of(const Host& host) const;
  bool step();
  std::optional<RowKey> some_row_of(std::size_t host);
  void look_at_layouts(std::size_t host);
  void bury_if_dead(std::size_t host);
  void reply(std::size_t host, std::uint64_t client, cluster::Answer given);
  void send(const cluster::Message& message);
  void deliver(std::size_t to, cluster::Message message, std::int64_t delay_us);
  void answer(std::uint64_t client, std::optional<cluster::Answer> answer);
  /// What the other side makes of it; nullopt: it refuses it.
  std::optional<cluster::Message> over_the_wire(const cluster::Message& message);
  std::optional<cluster::ClientFrame> over_the_wire(cluster::ClientFrame frame);
  /// Where no hosts join.
  LayoutRecord only_layout() const;
  std::set<NodeId> roaming() const;
  /// Made once, for all hosts.
  std::shared_ptr<const cluster::Layout> layout_of(const LayoutRecord& record) const;
  const cluster::Node* any_member() const;
  /// Whether that is what the host says of itself.
  bool where_it_is(const Member& member) const;
  /// It left, and all know; or it is lost.
  void retire(std::size_t host);
  void replace_disk(std::size_t host, std::unique_ptr<MemStore> disk, bool emptied);
  /// Returns how many of the unsynced writes are left.
  std::size_t lose_writes(MemStore& store);
  void want_lease(std::size_t host, std::uint64_t heard);
  void tick(std::size_t host, std::uint64_t epoch);
  cluster::NodeConfig config_of(std::size_t host) const;

  WorldOptions options_;
  std::mt19937_64 random_;
  std::int64_t now_us_ = 0;
  std::uint64_t sequence_ = 0;
  std::priority_queue<Event, std::vector<Event>, std::greater<>> events_;
  std::vector<Host> hosts_;
  std::vector<Member> members_;
  std::vector<Link> links_;  // from * hosts + to
  std::map<std::uint64_t, Request> requests_;
  std::uint64_t next_request_ = 0;
  const bool encodes_ = options_.seed % 4 == 0;  // each message; it takes long, and tells the same in each run
  cluster::Counters dead_counters_;
  Observer* observer_ = nullptr;
  std::set<LayoutId> bases_;                                                    // that were one at some host
  mutable std::map<LayoutId, std::shared_ptr<const cluster::Layout>> layouts_;  // that were asked for
};

std::string name_of(const LayoutId& id);
/// One line that says what a message is, for traces.
std::string describe(const cluster::Message& message);
/// Its rows and their hints; empty when there are none.
std::string describe(const Batch& batch);

}  // namespace kinfs::sim
