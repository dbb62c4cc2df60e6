#include "daemon/serve/daemon.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <signal.h>
#include <spdlog/sinks/basic_file_sink.h>
#include <spdlog/sinks/stdout_sinks.h>
#include <spdlog/spdlog.h>
#include <sys/epoll.h>
#include <sys/signalfd.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <map>
#include <optional>

#include "cluster/net/awake_clock.h"
#include "cluster/net/introduction.h"
#include "cluster/net/pause_watch.h"
#include "cluster/net/socket_client.h"
#include "cluster/net/unix_server.h"
#include "cluster/net/zmq_transport.h"
#include "daemon/base/config_link.h"
#include "daemon/base/disk_note.h"
#include "daemon/base/history_handover.h"
#include "daemon/base/old_mounts.h"
#include "daemon/find/peer_finder.h"
#include "daemon/host/copies/service.h"
#include "daemon/host/host.h"
#include "daemon/host/past/instants.h"
#include "daemon/host/status/backups.h"
#include "daemon/host/tree/choice_keeper.h"
#include "daemon/host/tree/conflict_care.h"
#include "daemon/host/tree/local_holders.h"
#include "daemon/host/tree/pins.h"
#include "daemon/join/key_file.h"
#include "daemon/join/reception.h"
#include "daemon/serve/admin.h"
#include "daemon/serve/disk_watch.h"
#include "daemon/serve/feed_server.h"
#include "daemon/serve/first_members.h"
#include "daemon/serve/host_log.h"
#include "daemon/serve/key_service.h"
#include "daemon/serve/local_health.h"
#include "daemon/serve/local_node.h"
#include "daemon/serve/loop_platform.h"
#include "daemon/serve/machine_watch.h"
#include "daemon/serve/metrics.h"
#include "daemon/serve/notify.h"
#include "daemon/serve/rebuild.h"
#include "daemon/serve/run_file.h"
#include "daemon/serve/scrub_place.h"
#include "daemon/serve/seal.h"
#include "storage/base/heap.h"
#include "storage/base/printable_log.h"
#include "storage/base/whole_file.h"
#include "storage/disk/damage.h"
#include "storage/disk/data_directory.h"
#include "storage/disk/rocks_store.h"
#include "storage/model/local_volume.h"

namespace kinfs::daemon {
namespace {

using cluster::EventLoop;

constexpr std::int64_t kStopPatienceMs = 2000;  // for requests under way when the daemon is told to stop
constexpr std::uint32_t kRestAfterMs = 15'000;
constexpr std::int64_t kLookAtPeersMs = 250;
constexpr std::int64_t kNoteRunMs = 1000;
constexpr std::int64_t kLookForDamageMs = 1000;
constexpr std::int64_t kRebuildAgainMs = 600'000;
constexpr std::int64_t kReopenAgainMs = 10'000;  // a disk that fails for good must not cause constant restarts

Result<void> make_data_dir(const std::string& path) {
  if (::mkdir(path.c_str(), 0700) == 0 || errno == EEXIST) return {};
  return fail(Errc::kRefused, fmt::format("cannot make the data directory {}: {}; make it, or set node.data_dir", path,
                                          std::strerror(errno)));
}

std::string founding_file(const Config& config) { return config.data_dir + "/" + kFoundingFile; }

Result<void> make_socket_dir(const std::string& socket) {
  const auto folder = std::filesystem::path(socket).parent_path().string();
  if (::mkdir(folder.c_str(), 0755) == 0 || errno == EEXIST) return {};
  return fail(Errc::kRefused, fmt::format("cannot make {} for the socket: {}; make it, or set node.socket", folder,
                                          std::strerror(errno)));
}

/// Returns an id of this boot of the machine. Empty when unknown, which counts as a new boot.
Bytes machine_boot_id() {
  std::ifstream file("/proc/sys/kernel/random/boot_id");
  std::string id;
  std::getline(file, id);
  return id;
}

/// Calls back after a start, and whenever a further host has ceased to be a member, unless none ever has.
class LeaveWatch : public Service {
 public:
  LeaveWatch(const cluster::Node& node, std::function<void()> on_leave) : node_(node), on_leave_(std::move(on_leave)) {}
  void tick() override {
    if (!node_.knows_members()) return;
    const auto has_left = [](const auto& role) { return role.second.part != Role::Part::kMember; };
    const auto gone = std::ranges::count_if(node_.layouts().head().roles, has_left);
    if (std::exchange(gone_, gone) != gone) on_leave_();
  }

 private:
  const cluster::Node& node_;
  const std::function<void()> on_leave_;
  std::ptrdiff_t gone_ = 0;
};

}  // namespace

/// The members are destroyed from last to first, so the loop outlives everything registered with it.
struct Daemon::Impl {
  Config config;
  NodeId self{};
  EventLoop loop;
  cluster::PauseWatch pauses;
  std::unique_ptr<Store> store;
  std::optional<DiskWatch> disk_watch;
  std::optional<RunFile> run_file;
  std::optional<Line> line;
  std::unique_ptr<cluster::ZmqTransport> transport;
  std::optional<Pins> pins, evictions;
  std::optional<LoopPlatform> platform;
  std::optional<Host> host;
  cluster::Node* node = nullptr;  // these two are parts of the host
  LocalHolders* local_holders = nullptr;
  std::unique_ptr<LocalNode> local;                             // null until it is needed
  std::optional<std::pair<Error, std::int64_t>> local_failure;  // why it could not be opened, and when
  std::unique_ptr<Reception> reception;
  std::optional<HostLog> host_log;
  std::unique_ptr<cluster::UnixServer> server;
  std::optional<Metrics> metrics;
  MemoryAtRest memory;
  cluster::Machine machine;
  int signals = -1;

  /// The sender of a request. Caller::kUser stands for any user of the Unix socket.
  struct Asker {
    Caller way;
    std::uint64_t connection;
    std::uint64_t id;
  };
  std::map<NodeId, bool> was_up;
  std::optional<std::int64_t> stopping_since;
  std::optional<Error> fatal;
  Rebuilt rebuilt = Rebuilt::kNothing;  // at the start
  bool has_damaged_database = false;  // kept beside the one in use
  bool restarts = false;
  std::int64_t opened_ms = EventLoop::mono_ms();

  ~Impl() {
    if (signals >= 0) ::close(signals);
  }

  Result<void> open_all();
  cluster::NodeConfig node_config(std::vector<Member> members, Bytes last_run) const;
  void make_host(cluster::NodeConfig core);
  void add_services();
  void start_metrics();
  void start_local_holders();
  Result<void> open_local();
  Result<Bytes> look_at_last_run();
  Result<void> open_store();
  Result<void> end_founding();
  Result<void> serve(const cluster::KeyPair& keys);
  void on_request(Caller way, std::uint64_t connection, std::uint64_t id, cluster::Request request,
                  std::uint32_t ttl_ms);
  void ask_local(const Asker& asker, cluster::Request request, std::uint32_t ttl_ms);
  void set_sealed(bool is_sealed);
  bool has_stand_in() const;
  Caller caller_of(const Asker& asker, const cluster::Request& request) const;
  void reply(const Asker& to, cluster::Answer answer);
  void hang_up(const Asker& asker);
  std::int64_t quiet_ms() const;
  void on_signal();
  void begin_to_stop();
  void look_at_peers();
  void enforce_bans();
  std::string state_in_words() const;
  void stop_when_idle();
  void look_for_damage();
  void look_at_memory();
  void begin_anew();
  bool must_end_after_pause();
};

Result<void> Daemon::Impl::open_all() {
  // The mounts of a daemon that has crashed wait for as long as this start takes.
  const bool has_folder = ::access(std::filesystem::path(config.socket).parent_path().c_str(), W_OK) == 0;
  if (has_folder && !Descriptor(cluster::connect_to(config.socket).value_or(-1)))
    disk_watch.emplace(loop, config.socket, nullptr);
  auto keys = read_key_file(config.key_file);
  if (!keys) return pass(std::move(keys));
  auto members = members_of(config, *keys);
  if (!members) return pass(std::move(members));
  announce(*members, *keys);
  self = cluster::node_id_of(keys->public_key);
  if (auto alone = check_no_old_mount(config); !alone) return alone;
  if (auto there = check_data_disk(config, keys->public_key); !there) return there;
  if (auto opened = open_store(); !opened) return opened;
  auto pinned = Pins::open(config.data_dir);
  if (!pinned) return pass(std::move(pinned));
  pins = std::move(*pinned);
  auto evicted = Pins::open(config.data_dir, "evictions");
  if (!evicted) return pass(std::move(evicted));
  evictions = std::move(*evicted);
  const auto receive = [this](cluster::Message m) {
    host_log->heard(m.from, EventLoop::mono_ms());
    host->receive(std::move(m));
  };
  const auto is_far = [this](NodeId peer) { return node->roams(self) || node->roams(peer); };
  line.emplace(config.data_dir, Line::Ends{[this](const cluster::Message& m) { transport->send(m); }, receive, is_far,
                                           [this] { node->wake(machine_time()); }});
  auto dialled = cluster::ZmqTransport::open(loop, {self, config.listen, *keys, is_far}, *members,
                                             [this](cluster::Message m) { line->receive(std::move(m)); });
  if (!dialled) return pass(std::move(dialled));
  transport = std::move(*dialled);
  transport->set_cut(ids_of(*members, config.cut));
  auto last_run = look_at_last_run();
  if (!last_run) return pass(std::move(last_run));
  make_host(node_config(std::move(*members), std::move(*last_run)));
  if (auto started = host->start(); !started) {
    return fail(started.error().code, fmt::format("{}: {}", config.data_dir, started.error().text));
  }
  run_file->note(store->written());
  if (const auto noted = note_data_disk(config, keys->public_key); !noted)
    spdlog::warn("a later start cannot tell a missing data disk from a new one: {}", noted.error().text);
  host_log.emplace(*node, [](bool is_warning, const std::string& words) {
    spdlog::log(is_warning ? spdlog::level::warn : spdlog::level::info, "{}", words);
  });
  add_services();
  start_local_holders();
  if (auto ended = end_founding(); !ended) return ended;
  return serve(*keys);
}

/// Returns the name of the last run, or an empty name when the store may have lost some of its writes.
Result<Bytes> Daemon::Impl::look_at_last_run() {
  run_file.emplace(config.socket + ".run", machine_boot_id());
  auto believed = run_file->believed(*store);
  if (!believed.empty()) return believed;
  const auto meta = store->meta();
  if (!meta) return tl::unexpected(meta.error());
  if (!*meta) return believed;  // a new directory
  auto lost = store->forget_lost_blocks();
  if (!lost) return pass(std::move(lost));
  if (rebuilt == Rebuilt::kDone) return believed;
  spdlog::info(
      "the machine has restarted or was paused since kinfsd last ran, or its disk has failed or was restored: what was "
      "not synced to the disk comes back from the other hosts that have it{}",
      *lost == 0 ? "" : fmt::format("; {} blocks are missing", *lost));
  return believed;
}

Result<void> Daemon::Impl::open_store() {
  if (auto made = make_data_dir(config.data_dir); !made) return made;
  if (auto made = make_socket_dir(config.socket); !made) return made;
  if (auto linked = link_to_config(config); !linked) return linked;
  auto opened = open_past_damaged_log(config, config.data_dir);
  if (!opened) return pass(std::move(opened));
  store = std::move(*opened);
  const bool log_is_damaged = has_damaged_log(config.data_dir);
  look_at_log(config.data_dir);
  auto done = rebuild_database(config, store);
  if (!done) return pass(std::move(done));
  rebuilt = *done == Rebuilt::kNothing && log_is_damaged ? Rebuilt::kDone : *done;
  has_damaged_database = kinfs::has_damaged_database(config.data_dir);
  if (!config.by_invitation || !config.members.empty()) return {};
  // The configuration names no host to ask for the members. A host that has lost its disk must not start a cluster
  // of its own.
  const auto meta = store->meta();
  if (!meta) return tl::unexpected(meta.error());
  if (*meta || ::access(founding_file(config).c_str(), F_OK) == 0) return {};
  return fail(Errc::kRefused,
              fmt::format("{} is empty, and the configuration names no other host of cluster {}. If the disk is new, "
                          "run `kinfs invite` on another host, and `kinfs replace-disk CODE` here. To make a new "
                          "cluster, run `kinfs reset --force`, then `kinfs init`",
                          config.data_dir, config.cluster_id));
}

/// Call when the node's first saves are on disk. This host then belongs to a cluster, and must not found another.
Result<void> Daemon::Impl::end_founding() {
  const auto file = founding_file(config);
  if (::unlink(file.c_str()) == 0) return sync_folder_of(file);
  if (errno == ENOENT) return {};
  return fail(
      Errc::kRefused,
      fmt::format("cannot remove {}: {}; remove it, or this host would create a new cluster when its disk is emptied",
                  file, std::strerror(errno)));
}

Result<void> Daemon::Impl::serve(const cluster::KeyPair& keys) {
  const auto hlc = [this] { return node->hlc(); };
  const auto by = [this](Caller way) { return std::bind_front(&Impl::on_request, this, way); };
  const cluster::UnixServerLimits limits;
  if (config.by_invitation) {
    auto own = node->members();
    std::erase_if(own, [&](const Member& m) { return m.node != self; });
    auto opened = Reception::open(config, own.front(), *transport, by(Caller::kGuest), hlc);
    if (!opened) return pass(std::move(opened));
    reception = std::move(*opened);
  }
  enforce_bans();
  host->add<Admin>(
      config, *node,
      CutSwitch{[this](std::set<NodeId> peers) { transport->set_cut(std::move(peers)); },
                [this]() -> const std::set<NodeId>& { return transport->cut(); },
                [this]() -> const cluster::TransportCounters& { return transport->counters(); },
                [this]() -> const cluster::UnixServerCounters& { return transport->client_counters(); },
                [this]() -> const cluster::UnixServerCounters& { return server->counters(); }, &*line},
      keys, run_file->name(), [this] { return host->fresh_status(); },
      [this](std::uint64_t seconds) -> Result<Reception::Invited> {
        if (reception) return reception->invite(seconds);
        // The text does not advise to add the host to the configuration: new hosts are empty, and if they are the
        // majority, existing data would seem absent.
        return fail(
            Errc::kRefused,
            fmt::format(
                "no host can join this cluster, since its configuration lists its hosts. To make one that hosts can "
                "join, copy the files to another place, stop kinfsd, move {} away, and run `kinfs init`",
                config.data_dir));
      },
      reception.get());
  host->add<PeerFinder>(loop, config, *host, *transport, *platform, [this] { return line->is_paused(); });
  auto listening = cluster::UnixServer::open(loop, config.socket, by(Caller::kUser), hlc, limits);
  if (!listening) return pass(std::move(listening));
  server = std::move(*listening);
  disk_watch.emplace(loop, config.socket,
                     [this] { return platform->sync_stalls() || (local && local->sync_stalls()); });
  host->add<FeedServer>(loop, host->feed(), config.socket);
  host->add<SealKeeper>(*node, std::bind_front(&Impl::set_sealed, this),
                        [this](std::uint64_t connection) { return stopping_since || server->user_of(connection); });
  transport->serve(cluster::Visitor::kClient, by(Caller::kRemoteClient), hlc, limits);
  transport->when_lines_change([this] { node->wake(machine_time()); });
  const auto crowded = [this] { return node->crowded(); };
  server->when_crowded(crowded);
  transport->when_crowded(cluster::Visitor::kClient, crowded);
  return {};
}

cluster::NodeConfig Daemon::Impl::node_config(std::vector<Member> members, Bytes last_run) const {
  cluster::NodeConfig core;
  core.self = self;
  core.former_self = config.former_id;
  core.cluster_id = Bytes(bytes_view(md5(config.cluster_id)));
  std::vector<std::string> seeds = config.seeds;
  if (seeds.empty()) {
    for (const auto& m : members) seeds.push_back(m.name);
  }
  for (const auto id : ids_of(members, seeds)) {
    if (id != self) core.seeds.push_back(id);
  }
  core.members = std::move(members);
  core.members_grow = config.by_invitation;
  core.rule = config.by_invitation ? kLatestRule : PlacementRule::kRing;
  for (const auto& m : config.members) {
    if (m.roaming) core.roaming.insert(cluster::node_id_of(m.public_key));
  }
  const bool founds = ::access(founding_file(config).c_str(), F_OK) == 0;
  if (config.by_invitation && !config.members.empty() && !founds) core.layout_number = 0;
  core.quorum = config.quorum;
  core.reclaim_after_ms = config.reclaim_after_s * 1000;
  if (config.room_mib) core.room_bytes = *config.room_mib << 20;
  core.scrub_from = ScrubPlace::read(config.data_dir);
  core.leases = true;
  core.rest_after_ms = kRestAfterMs;
  core.run = run_file->name();
  core.last_run = std::move(last_run);
  return core;
}

void Daemon::Impl::make_host(cluster::NodeConfig core) {
  LoopPlatform::Ends ends;
  ends.fail = [this](const Error& error) {
    run_file->forget();  // the kernel may have dropped the pages that it could not write
    fatal = error;
    loop.stop();
  };
  ends.synced = [this](auto tokens, auto outcome) { host->synced(std::move(tokens), std::move(outcome)); };
  ends.send = [this](const cluster::Message& message) { line->send(message); };
  ends.set_members = [this](const std::vector<Member>& all) {
    enforce_bans();
    transport->set_members(all);
  };
  ends.queue_path = cluster::PutQueue::path_beside(config.socket);
  auto queue = cluster::PutQueue::open_file(ends.queue_path);
  // Its puts may rest on writes that the store has lost. A mount that has lived through that sends them itself.
  if (core.last_run.empty()) {
    if (queue) std::exchange(queue, nullptr)->retire();
    ::unlink(ends.queue_path.c_str());
  }
  platform.emplace(loop, *store, std::move(ends));
  CanonicalWriter w;
  w.bytes("kinfs tree care").bytes(run_file->name());
  const ClientId client{read_be64(bytes_view(md5(w.out())))};
  host.emplace(HostConfig{std::move(core), cluster::fresh_random(), HostConfig::Services::kAll, client, config.name,
                          config.socket, std::move(queue)},
               *store, *platform);
  node = &host->node();
}

void Daemon::Impl::enforce_bans() {
  const auto bans = node->bans();
  for (const auto& ban : bans) transport->shut_out(ban.node);
  if (reception) reception->set_bans(std::ranges::count_if(bans, &cluster::BanView::is_theft));
}

/// Adds the services that need sockets or files of this daemon.
void Daemon::Impl::add_services() {
  const auto count = [this](std::string_view method, unsigned status, std::int64_t took_us) {
    if (metrics) metrics->count_http(method, status, took_us);
  };
  host->add<KeyService>(loop, *host, config, run_file->name(), count);
  host->add<ChoiceKeeper>(*host, platform->env(), *pins, *evictions);
  host->add<ScrubPlace>(*node, *platform, config.data_dir);
  host->add<BackupWatch>(*host, platform->env());
  host->add<MachineWatch>(loop, [this](cluster::Machine now) {
    machine = now;
    machine.is_metered &= !config.fetch_when_metered;
    node->set_machine(machine);
    if (local) local->set_machine(machine);
  });
}

void Daemon::Impl::start_metrics() {
  if (config.metrics_listen.empty()) return;
  metrics.emplace(
      loop, config.metrics_listen,
      Metrics::Sources{[this] { return host->fresh_status(); }, [this] { return host->conflicts().count(); }});
  metrics->listen();
  loop.every(kReopenAgainMs, [this] { metrics->listen(); });
}

void Daemon::Impl::start_local_holders() {
  const auto local_store = [this]() -> Result<const Reader*> {
    if (!local && ::access(LocalNode::path_of(config).c_str(), F_OK) != 0 && errno == ENOENT) return nullptr;
    if (auto opened = open_local(); !opened) return pass(std::move(opened));
    return &local->store();
  };
  const auto is_gone = [this](NodeId member) {
    const auto& roles = node->layouts().head().roles;
    const auto role = roles.find(member);
    return role != roles.end() && role->second.part != Role::Part::kMember;
  };
  host->copies().count_local_folders([this]() -> Result<CopyService*> {
    if (!local && local_failure) return tl::unexpected(local_failure->first);
    return local ? &local->copies() : nullptr;
  });
  host->instants().include_local_folders([this]() -> Result<Instants*> {
    if (!local && local_failure) return tl::unexpected(local_failure->first);
    return local ? &local->instants() : nullptr;
  });
  auto& health = host->add<LocalHealth>(config, [this]() -> Result<const LocalNode*> {
    if (!local && local_failure) return tl::unexpected(local_failure->first);
    return local.get();
  });
  local_holders = &host->add<LocalHolders>(
      host->client(), platform->env(),
      LocalHolders::Host{self, local_store, is_gone, std::bind_front(&LocalHealth::holds, &health)});
  for (const auto& key : health.note_loss(*store, self)) local_holders->note(key);
  host->add<LeaveWatch>(*node, [this] { local_holders->note_gone_holders(*store); });
  // A store that exists is opened before any request waits. If that fails, the shared files are still served.
  if (const auto opened = local_store(); !opened || *opened != nullptr) local_holders->look_through();
}

Result<void> Daemon::Impl::open_local() {
  if (local) return {};
  const auto now_ms = EventLoop::mono_ms();
  if (local_failure && now_ms - local_failure->second < kReopenAgainMs) return tl::unexpected(local_failure->first);
  LocalNode::Hooks hooks;
  hooks.saved = [this](const Batch& batch) { local_holders->saved_locally(batch); };
  hooks.fatal = [this](const Error& error) {
    fatal = error;
    loop.stop();
  };
  auto opened = LocalNode::open(loop, config, machine_boot_id(), std::move(hooks));
  if (!opened) {
    if (!local_failure || local_failure->first != opened.error()) spdlog::error("{}", opened.error().text);
    local_failure.emplace(opened.error(), now_ms);
    return pass(std::move(opened));
  }
  local = std::move(*opened);
  local->set_sealed(node->is_sealed());
  local->set_machine(machine);
  return {};
}

void Daemon::Impl::ask_local(const Asker& asker, cluster::Request request, std::uint32_t ttl_ms) {
  if (asker.way != Caller::kUser)
    return reply(asker, Error{Errc::kRefused, "local folders are served to their own host only"});
  if (const auto opened = open_local(); !opened) return reply(asker, opened.error());
  local->request(std::move(request), ttl_ms, std::bind_front(&Impl::reply, this, asker));
}

void Daemon::Impl::set_sealed(bool is_sealed) {
  spdlog::info("{}", is_sealed ? "taking no writes while `kinfs replace-disk` runs" : "taking writes again");
  node->set_sealed(is_sealed);
  if (local) local->set_sealed(is_sealed);
}

/// Whether the clients of this host can go on through another one.
bool Daemon::Impl::has_stand_in() const {
  return !node->roams(self) && !line->is_paused() && std::ranges::any_of(was_up, [this](const auto& peer) {
    return peer.second && !node->roams(peer.first) && node->shows_to(peer.first);
  });
}

/// Finding the user takes a system call, so it is left out for the requests of mounts.
Caller Daemon::Impl::caller_of(const Asker& asker, const cluster::Request& request) const {
  if (asker.way != Caller::kUser || rule_of(request, nullptr).access == Access::kClients) return asker.way;
  const auto user = server->user_of(asker.connection);
  return !config.only_owner_admits || user == uid_t{0} || user == ::geteuid() ? Caller::kAdmin : Caller::kUser;
}

void Daemon::Impl::on_request(Caller way, std::uint64_t connection, std::uint64_t id, cluster::Request request,
                              std::uint32_t ttl_ms) {
  const Asker asker{way, connection, id};
  if (way == Caller::kRemoteClient) {
    if (const auto from = transport->visitor_of(cluster::Visitor::kClient, connection); !node->shows_to(from)) {
      host_log->heard(from, EventLoop::mono_ms());
      return reply(asker, Error{Errc::kRefused, "that host is no longer a member of this cluster"});
    }
    if (line->is_paused()) return hang_up(asker);
  }
  // The client then asks the next daemon, or another host's.
  if (stopping_since) return hang_up(asker);
  if (is_for_local_volume(request)) return ask_local(asker, std::move(request), ttl_ms);
  const auto caller = caller_of(asker, request);
  const auto* change = std::get_if<cluster::ChangeMemberRequest>(&request);
  if (caller == Caller::kAdmin && change != nullptr && change->change == cluster::ChangeMemberRequest::Change::kLeave &&
      local_holders->holds_any(change->force ? host->copies().counted_local_tops() : std::set<fs::DirectoryId>())) {
    return reply(asker, Error{Errc::kRefused,
                              "this host has files in local folders, and no other host has a copy of them. Mount it, "
                              "and remove them or move them elsewhere first; `kinfs local --list` shows the folders"});
  }
  const auto begun = metrics ? Metrics::begin(request) : std::nullopt;
  const bool is_for_node = !std::holds_alternative<cluster::AdminRequest>(request);
  const auto answered = [this, asker, begun, is_for_node](cluster::Answer answer) {
    if (begun) metrics->end(*begun, answer);
    const auto* error = std::get_if<Error>(&answer);
    if (is_for_node && error != nullptr && error->code == Errc::kBusy && node->is_sealed() && has_stand_in())
      return hang_up(asker);
    reply(asker, std::move(answer));
  };
  host->serve(caller, std::move(request), ttl_ms, answered, connection);
}

/// Returns for how long the loop needs no timer.
std::int64_t Daemon::Impl::quiet_ms() const {
  if (stopping_since || !line->idle() || (local && local->is_busy())) return 0;
  return host->next_tick_ms() - cluster::awake_ms();
}

void Daemon::Impl::hang_up(const Asker& asker) {
  if (asker.way == Caller::kUser) return server->hang_up(asker.connection);
  const auto visitor = asker.way == Caller::kGuest ? cluster::Visitor::kGuest : cluster::Visitor::kClient;
  transport->hang_up(visitor, asker.connection);
}

void Daemon::Impl::reply(const Asker& to, cluster::Answer answer) {
  if (to.way == Caller::kUser) return server->reply(to.connection, to.id, std::move(answer));
  if (to.way == Caller::kGuest) return reception->reply(to.connection, to.id, std::move(answer));
  transport->reply(cluster::Visitor::kClient, to.connection, to.id, std::move(answer));
}

/// Returns the text for `systemctl status`.
std::string Daemon::Impl::state_in_words() const {
  const auto others = node->members().size() - 1;
  const auto up = std::count_if(was_up.begin(), was_up.end(), [](const auto& peer) { return peer.second; });
  return others == 0 ? "Running; this is the only host of its cluster"
                     : fmt::format("Running; of the {} other hosts {} answer", others, up);
}

void Daemon::Impl::look_at_peers() {
  bool changed = false;
  for (const auto& peer : node->peers()) {
    if (peer.member.node == self) continue;
    const bool up = peer.last_heard_ms >= 0 && !peer.suspected;
    const auto [entry, fresh] = was_up.try_emplace(peer.member.node, false);
    if (entry->second == up) continue;
    entry->second = up;
    changed = true;
  }
  if (reception) reception->tick();
  host_log->look(EventLoop::mono_ms());
  if (changed && !stopping_since) notify_status(state_in_words());
}

void Daemon::Impl::on_signal() {
  signalfd_siginfo info{};
  if (::read(signals, &info, sizeof info) != static_cast<ssize_t>(sizeof info)) return;
  spdlog::info("{} received: stopping", info.ssi_signo == SIGTERM ? "SIGTERM" : "SIGINT");
  restarts = false;
  if (stopping_since) return loop.stop();
  begin_to_stop();
  notify_stopping();
}

void Daemon::Impl::begin_to_stop() {
  stopping_since = EventLoop::mono_ms();
  host->stop();
}

void Daemon::Impl::stop_when_idle() {
  if (!stopping_since) return;
  if (!host->has_requests() || EventLoop::mono_ms() - *stopping_since > kStopPatienceMs) loop.stop();
}

/// Restarts the daemon when its database is damaged or takes no writes. This must not wait long, because RocksDB
/// refuses all writes once it has to rewrite a damaged table.
void Daemon::Impl::look_for_damage() {
  if (stopping_since) return;
  const bool is_stuck = store->must_be_reopened() || (local && local->store().must_be_reopened());
  if (is_stuck && is_on_read_only_disk(config.data_dir)) return;  // it could not start again, and still serves reads
  if (is_stuck && EventLoop::mono_ms() - opened_ms >= kReopenAgainMs) {
    spdlog::error("the database takes no writes any more, after a disk error: restarting to open it again");
    return begin_anew();
  }
  const auto copies = copies_of(node->layouts().base(), config);
  if (noted_damage(config.data_dir).empty()) {
    if (!has_damaged_database || node->incomplete() != 0) return;
    has_damaged_database = false;
    return end_rebuild(config.data_dir, copies);
  }
  if (copies < 2) {
    if (std::exchange(rebuilt, Rebuilt::kCannotBe) != Rebuilt::kCannotBe) log_without_copy(config.data_dir);
    return;
  }
  // Repair failed at the last start, perhaps for lack of space. Try again after kRebuildAgainMs.
  if (rebuilt == Rebuilt::kCannotBe && EventLoop::mono_ms() - opened_ms < kRebuildAgainMs) return;
  spdlog::warn("a part of the database is damaged: restarting to rebuild it from the readable parts");
  begin_anew();
}

void Daemon::Impl::look_at_memory() {
  memory.tick(std::min(node->rested_ms(), local ? local->rested_ms() : INT64_MAX), [this] {
    store->release_memory();
    if (local) local->release_memory();
  });
}

void Daemon::Impl::begin_anew() {
  restarts = true;
  begin_to_stop();
}

/// The memory may be that of a snapshot, so no further write may get its number from it. A start copes with an old
/// disk.
bool Daemon::Impl::must_end_after_pause() {
  const auto missed_ms = pauses.missed_ms(EventLoop::mono_ms());
  if (missed_ms == 0) return false;
  restarts |= !stopping_since;
  spdlog::info("this virtual machine has missed {} seconds, in a pause or by a return to a snapshot: {}",
               missed_ms / 1000, restarts ? "restarting" : "stopping at once");
  run_file->forget();
  return true;
}

Daemon::Daemon(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Daemon::~Daemon() = default;

Result<std::unique_ptr<Daemon>> Daemon::open(Config config) {
  const bool is_known = !noted_damage(config.data_dir).empty();
  auto impl = std::make_unique<Impl>();
  impl->config = config;
  if (auto opened = impl->open_all(); !opened) {
    impl.reset();
    // This attempt found the damage, so the next one repairs it.
    if (!is_known && !noted_damage(config.data_dir).empty()) return open(std::move(config));
    return pass(std::move(opened));
  }
  return std::unique_ptr<Daemon>(new Daemon(std::move(impl)));
}

bool Daemon::restarts() const { return impl_->restarts; }

Result<void> Daemon::run() {
  auto& d = *impl_;
  sigset_t set;
  sigemptyset(&set);
  sigaddset(&set, SIGTERM);
  sigaddset(&set, SIGINT);
  d.signals = ::signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
  if (d.signals < 0) return fail(Errc::kIo, fmt::format("signalfd: {}", std::strerror(errno)));
  if (auto ok = d.loop.add(d.signals, EPOLLIN, [&d](std::uint32_t) { d.on_signal(); }); !ok) return ok;
  d.loop.end_when([&d] { return d.must_end_after_pause(); });
  d.loop.rest_by([&d] { return d.quiet_ms(); });
  d.loop.every(Host::kTickMs, [&d] {
    d.line->tick();
    d.host->tick();
    if (d.local) d.local->tick();
    d.stop_when_idle();
  });
  d.loop.every(kLookAtPeersMs, [&d] { d.look_at_peers(); });
  d.loop.every(kNoteRunMs, [&d] { d.run_file->note(d.store->written()); });
  d.loop.every(kLookForDamageMs, [&d] {
    d.look_for_damage();
    d.look_at_memory();
    d.store->tend();
    if (d.local) d.local->tend();
  });
  if (const auto interval_ms = watchdog_interval_ms(); interval_ms > 0) d.loop.every(interval_ms, notify_alive);
  const auto q = d.node->quorum();
  spdlog::info("{} serves: {} members, n {} r {} w {}, listening on {}, socket {}, data in {}", d.config.name,
               d.node->members().size(), q.n, q.r, q.w, d.config.listen, d.config.socket, d.config.data_dir);
  const auto copies = d.node->layouts().head().replicas;
  if (d.config.by_invitation && d.node->knows_members() && copies != d.config.quorum.n) {
    spdlog::warn("quorum.n = {} in the configuration is ignored: this cluster was created with {} copies",
                 d.config.quorum.n, copies);
  }
  d.start_metrics();
  notify_ready(d.state_in_words());
  notify_alive();  // a restart begins the timer anew, and may take a while
  d.loop.run();
  notify_alive();
  d.host->close();
  if (const auto closed = d.local ? d.local->close() : Result<void>(); !closed && !d.fatal) d.fatal = closed.error();
  if (d.fatal && !d.restarts) {
    return fail(Errc::kIo, fmt::format("{} cannot be synced any more: {}. Nothing that was confirmed is lost; look at "
                                       "the disk, then start kinfsd again",
                                       d.config.data_dir, d.fatal->text));
  }
  d.server.reset();
  d.transport.reset();
  if (auto synced = d.store->sync(); !synced) {
    d.run_file->forget();
    if (d.restarts) return {};
    return synced;
  }
  d.run_file->note(d.store->written());
  spdlog::info("stopped");
  return {};
}

Result<void> start_log(const Config& config) {
  try {
    if (config.log_file.empty()) {
      spdlog::set_default_logger(spdlog::stderr_logger_mt("stderr"));
    } else {
      spdlog::set_default_logger(spdlog::basic_logger_mt("file", config.log_file));
    }
  } catch (const spdlog::spdlog_ex& e) {
    return fail(Errc::kRefused,
                fmt::format("cannot log to {}: {}; make its folder, or set log.file", config.log_file, e.what()));
  }
  make_log_printable();
  spdlog::set_level(spdlog::level::from_str(config.log_level));
  spdlog::set_pattern("%Y-%m-%dT%H:%M:%S.%e %^%l%$ %v");
  // Flush each line, so that the log is complete after a crash. There are few lines at these levels.
  spdlog::flush_on(spdlog::level::info);
  return {};
}

}  // namespace kinfs::daemon
