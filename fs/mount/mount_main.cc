// mount.kinfs: one mount, a process of its own, with a guardian (guardian.h).
//
//   mount.kinfs VOLUME DIRECTORY [-o OPTION,...] [-f]
//
// Exit codes: 0 mounted and serving (with -f: unmounted again), 2 usage, 3 no daemon, or changes that could not be
// published at the end, 4 refused, 5 internal.
//
// Order at the end: the mount serves the kernel until the directory is unmounted or a signal comes; at a shutdown,
// until the other programs have ended too (shutdown.h). Then it puts all unpublished changes. Only then do the mount
// and the process end.
#include <fcntl.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <signal.h>
#include <spdlog/sinks/basic_file_sink.h>
#include <spdlog/sinks/stdout_sinks.h>
#include <spdlog/sinks/syslog_sink.h>
#include <spdlog/spdlog.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <optional>
#include <string>
#include <vector>

#include "cluster/net/introduction.h"
#include "cluster/net/socket_client.h"
#include "fs/control/service.h"
#include "fs/files/filesystem.h"
#include "fs/format/space_call.h"
#include "fs/format/tops.h"
#include "fs/local/routing_client.h"
#include "fs/mount/connection.h"
#include "fs/mount/crash.h"
#include "fs/mount/directory_log.h"
#include "fs/mount/fuse_ops.h"
#include "fs/mount/guardian.h"
#include "fs/mount/kept_ids.h"
#include "fs/mount/mount_helper.h"
#include "fs/mount/mount_note.h"
#include "fs/mount/mount_options.h"
#include "fs/mount/mount_point.h"
#include "fs/mount/mount_table.h"
#include "fs/mount/replay_gate.h"
#include "fs/mount/shutdown.h"
#include "fs/mount/system_env.h"
#include "fs/past/instant.h"
#include "fs/past/tree.h"
#include "fs/watch/relay.h"
#include "storage/base/heap.h"
#include "storage/base/lost_note.h"
#include "storage/base/printable_log.h"
#include "storage/base/standard_streams.h"
#include "storage/base/whole_file.h"

namespace kinfs::fs {
namespace {

// How far the kernel reads ahead: one request of the largest size. Its default of 128 KiB is too little, because a
// program that reads from another host waits for each request.
constexpr std::size_t kReadAheadBytes = 1 << 20;

// systemd gives an automount up after five failures in ten seconds, and a mount after 90 seconds. It restarts a kinfsd
// that has failed after 15.
constexpr std::uint32_t kFstabWaitS = 30;
constexpr int kPublishAttempts = 3;
constexpr std::int64_t kTickMs = 250;
constexpr int kTicksBeforeRest = 40;  // without a request of the kernel; then a tick comes once a second

// --- the place ---

/// Whether autofs waits for this very mount (x-systemd.automount). Looking into the directory would then wait for
/// the mount too.
bool awaits_mount(const std::string& directory) {
  const auto there = mounted_at(directory);
  return there && there->type == "autofs";
}

bool is_mount_point(const std::string& directory) {
  const auto there = mounted_at(directory);
  return there && there->type != "autofs";
}

std::optional<Refusal> check_directory(Options& options) {
  std::error_code error;
  auto& directory = options.directory;
  const auto whole = std::filesystem::absolute(directory, error).lexically_normal();
  std::string path = whole.string();
  if (path.size() > 1 && path.back() == '/') path.pop_back();
  if (is_mount_point(path)) {
    return Refusal{kRefused, fmt::format("{} is a mount point already; unmount it first (umount {})", path, path)};
  }
  struct stat st {};
  if (::stat(path.c_str(), &st) != 0) {
    const int why = errno;
    return Refusal{kRefused, fmt::format("cannot mount at {}: {}{}", path, std::strerror(why),
                                         why == ENOENT ? "; make it with mkdir" : "")};
  }
  if (!S_ISDIR(st.st_mode)) return Refusal{kRefused, fmt::format("{} is no directory", path)};
  directory = std::filesystem::canonical(path, error).string();
  if (error) return Refusal{kRefused, fmt::format("cannot mount at {}: {}", path, error.message())};
  if (is_mount_point(directory)) {
    return Refusal{kRefused,
                   fmt::format("{} is a mount point already; unmount it first (umount {})", directory, directory)};
  }
  if (awaits_mount(directory) || is_closed_mount_point(options.socket, directory)) return std::nullopt;
  if (!std::filesystem::is_empty(directory, error) || error) {
    return Refusal{
        kRefused, fmt::format("{} is not empty: mounting would hide what is in it; use an empty directory", directory)};
  }
  return std::nullopt;
}

std::optional<Refusal> check_volume(const Options& options) {
  if (options.volume != "kv") return std::nullopt;
  return Refusal{kRefused, "volume kv is of kind kv and holds no files; mount volume home"};
}

/// A mistyped name must not give a new, empty directory.
std::optional<Refusal> find_volume(const std::string& name, Client& client, std::mutex& strand) {
  if (name == kHomeName) return std::nullopt;
  const auto page = cluster::wait_for(strand, client.scan(kVolumeHome, kTopsPartition, "", {}));
  if (!page) return Refusal{kUnreachable, fmt::format("cannot look for volume {:?}: {}", name, page.error().text)};
  const auto names = volumes_in(page->rows);
  if (std::ranges::find(names, name) != names.end()) return std::nullopt;
  return Refusal{
      kRefused,
      fmt::format(
          "this host knows no volume {:?} with files; it knows: {}. Make one with `kinfs volume create NAME --files`",
          name, fmt::join(names, ", "))};
}

// --- serving ---

/// Reports the outcome once to the process that started this one: exit code and text.
class Launch {
 public:
  explicit Launch(int fd) : fd_(fd) {}
  void tell(int code, const std::string& text) {
    if (fd_ < 0) {
      if (code != kDone) fmt::print(stderr, "mount.kinfs: {}\n", text);
      return;
    }
    std::string message(1, static_cast<char>(code));
    message += text;
    [[maybe_unused]] const auto n = ::write(fd_, message.data(), message.size());
    ::close(fd_);
    fd_ = -1;
  }
  /// Detaches from the terminal. Call it only after the mount: systemd recognizes the answer to its automount by
  /// the process group. A mount(2) from another group would wait for itself.
  void let_go() {
    ::setsid();
    const int null = ::open("/dev/null", O_RDWR | O_CLOEXEC);
    if (null < 0) return;
    for (int fd = 0; fd < 3; ++fd) ::dup2(null, fd);
    ::close(null);
  }
  /// Leaves the report to the child that has the same pipe.
  void leave_to_child() {
    if (fd_ >= 0) ::close(fd_);
    fd_ = -1;
  }

 private:
  int fd_;
};

struct MountEnv : SystemEnv {
  cluster::SocketClient* client = nullptr;  // set before the file system is made
  std::int64_t real_ms() override { return mono_ms() + client->missed_ms(); }
};

struct Mount {
  std::optional<LiveIds> ids;
  std::mutex strand;
  std::unique_ptr<cluster::SocketClient> client;
  std::optional<InstantClient> instant;
  std::optional<RoutingClient> routes;
  MountEnv env;
  std::unique_ptr<DirectoryLog> directories;
  std::unique_ptr<Filesystem> filesystem;
  std::optional<ControlService> control;
  std::optional<PastTree> past;
  std::unique_ptr<FuseServer> server;
  const Replayer* replayer = nullptr;
  std::optional<Stage> stage;
  std::optional<Relay> relay;
  std::atomic<bool> is_unmounted{false};
  std::atomic<int> ticks_to_rest{kTicksBeforeRest};
};

void log_counters(Mount& mount) {
  const std::lock_guard lock(mount.strand);
  std::string requests;
  for (const auto& [name, count] : mount.server->counters()) requests += fmt::format(" {}={}", name, count);
  const auto sent = mount.client->counters();
  spdlog::info("requests of the kernel:{}", requests);
  spdlog::info("round trips: gets={} scans={} puts={} (rows={}) blocks_put={} blocks_got={} flushes={}", sent.gets,
               sent.scans, sent.puts, sent.put_rows, sent.blocks_put, sent.blocks_got, sent.flushes);
  spdlog::info("other hosts' daemons: went_over={} came_back={}", sent.went_over, sent.came_back);
  spdlog::default_logger()->flush();
}

/// Runs the timer and handles signals, which are blocked in all threads. Returns when the directory is unmounted, or
/// when a signal asks for that.
void run_timer(Mount& mount, const sigset_t& signals) {
  MemoryAtRest memory;
  std::int64_t worked_ms = 0;
  std::optional<ShutdownWait> ending;
  while (!mount.is_unmounted) {
    const bool rests = mount.ticks_to_rest == 0 || --mount.ticks_to_rest == 0;
    if (!rests) worked_ms = mount.env.mono_ms();
    memory.tick(mount.env.mono_ms() - worked_ms, [&mount] {
      const std::lock_guard lock(mount.strand);
      mount.filesystem->shrink_caches();
    });
    const auto pause = rests && !ending ? timespec{1, 0} : timespec{0, kTickMs * 1'000'000};
    const int signal = sigtimedwait(&signals, nullptr, &pause);
    if (signal == SIGUSR1) log_counters(mount);
    if ((signal == SIGTERM || signal == SIGINT) && !ending) {
      spdlog::info("signal {}: unmounting", signal);
      ending.emplace();
    }
    if (ending && ending->is_over()) {
      if (!mount.server->write_back_maps()) spdlog::error("changes through shared memory maps may be lost");
      return;
    }
    std::vector<std::uint64_t> stale;
    std::vector<std::string> given_up;
    {
      const std::lock_guard lock(mount.strand);
      mount.filesystem->tick();
      mount.past->reader().tick();
      if (mount.instant) mount.instant->tick(mount.env.mono_ms());
      if (mount.control) mount.control->tick();
      stale = mount.filesystem->take_stale();
      given_up = mount.filesystem->take_given_up();
    }
    for (const auto& words : given_up) spdlog::error("lost, because the cluster refuses it for good: {}", words);
    if (const auto read = mount.ids->refresh(); !read) spdlog::error("{}", read.error().text);
    if (mount.ids->take_change()) mount.server->forget_owners();
    mount.server->invalidate(stale);
    mount.server->end_dying();
    mount.server->limit_inodes();
  }
}

/// Has the client's I/O thread serve the kernel while run_timer() runs. A call then begins and ends on one thread.
void serve_kernel(Mount& mount, const sigset_t& signals) {
  const auto served = mount.client->watch(mount.server->requests(), [&mount] {
    if (mount.ticks_to_rest.exchange(kTicksBeforeRest) == 0) ::kill(::getpid(), SIGUSR2);  // ends the rest
    reserve_crash_stack();
    if (mount.server->serve_next()) return true;
    mount.is_unmounted = true;
    ::kill(::getpid(), SIGUSR2);  // ends the pause of run_timer()
    return false;
  });
  if (served) {
    run_timer(mount, signals);
  } else {
    spdlog::error("{}", served.error().text);
  }
  mount.relay.reset();
  mount.client->unwatch();
  mount.server->end();
}

/// Puts all unpublished changes, and returns whether that succeeded.
bool publish_everything(Mount& mount) {
  for (int attempt = 1; attempt <= kPublishAttempts; ++attempt) {
    std::vector<std::string> left;
    {
      const std::lock_guard lock(mount.strand);
      left = mount.filesystem->unpublished();
    }
    if (left.empty() && attempt > 1) break;  // the first attempt also tells of closes
    auto task = mount.filesystem->publish_all();
    const auto done = cluster::wait_for(mount.strand, std::move(task));
    if (!done) spdlog::error("publishing {} files: {}", left.size(), done.error().text);
  }
  const auto flushed = cluster::wait_for(mount.strand, mount.client->flush());
  if (flushed) cluster::wait_for(mount.strand, mount.filesystem->locks().end_reservations());
  const std::lock_guard lock(mount.strand);
  auto left = mount.filesystem->unpublished();
  for (auto& words : mount.filesystem->take_given_up()) left.push_back(std::move(words));
  if (left.empty() && flushed) return true;
  std::vector<std::string> lines;
  if (!left.empty())
    lines.push_back(
        fmt::format("lost, because it could not be published: the last changes to {}", fmt::join(left, ", ")));
  if (!flushed) {
    lines.push_back(
        fmt::format("the last closed files wait in memory, and are lost if this machine is shut down before kinfsd can "
                    "store them: {}",
                    flushed.error().text));
  }
  const auto words = fmt::format("{}", fmt::join(lines, "; "));
  spdlog::critical("{}", words);
  if (const auto noted = write_whole_file(lost_note(::getpid(), ::geteuid()), words, 0600); !noted) {
    spdlog::error("{}", noted.error().text);
  }
  return false;
}

/// Does not wait for a daemon that is known to be away.
Task<Result<std::string>> ask_own_daemon(Mount* mount, std::string command, std::vector<std::string> arguments) {
  if (!mount->client || mount->client->is_elsewhere())
    co_return fail(Errc::kUnavailable, "kinfsd does not answer; is it running?");
  co_return co_await mount->client->admin(std::move(command), std::move(arguments));
}

Result<std::unique_ptr<FuseServer>> close_and_mount(const Options& options, Mount& mount, FuseOptions fuse) {
  const bool was_closed = looks_closed(options.directory);
  if (const auto closed = close_mount_point(options.socket, options.directory); !closed)
    spdlog::warn("closing the mount point: {}", closed.error().text);
  std::optional<MountPermit> permit(options.directory);
  auto server = FuseServer::mount(*mount.filesystem, mount.strand, std::move(fuse));
  permit.reset();
  if (!server && !was_closed) (void)open_mount_points(options.socket, options.directory);
  return server;
}

/// Mounts the directory, or continues the mount of a process that has died.
Result<std::unique_ptr<FuseServer>> connect_kernel(const Options& options, Mount& mount, const Shift& shift) {
  FuseOptions fuse;
  fuse.source = options.volume;
  fuse.directory = options.directory;
  fuse.device = shift.device;
  fuse.kernel_options = options.kernel;
  fuse.allow_other = options.allows_others || ::geteuid() == 0;
  fuse.ids = &*mount.ids;
  fuse.past = &*mount.past;
  fuse.debug = options.debug;
  fuse.gate = ReplayGate{*mount.replayer, mount.stage.emplace(*mount.filesystem), mount.strand, *mount.ids};
  const auto owner_words = [&live = *mount.ids](std::uint32_t stored, bool is_group) {
    return std::to_string((is_group ? live.now().groups() : live.now().users()).shown(stored));
  };
  fuse.control = &mount.control.emplace(*mount.filesystem, &*mount.past, std::bind_front(ask_own_daemon, &mount),
                                        options.volume, owner_words);
  mount.control->set_mounter(mount.ids->now().users().stored(::geteuid()));
  mount.directories = std::make_unique<DirectoryLog>(shift.directories);
  std::map<std::uint64_t, Bytes> locks;
  const bool continues = shift.connection >= 0;
  if (continues) {
    // No process makes a handle each microsecond: this number is beyond all that the one before has made.
    mount.filesystem->resume(mount.directories->read(&locks), static_cast<std::uint64_t>(mount.env.mono_us()));
  }
  mount.filesystem->watch_directories(
      [&mount](std::uint64_t node, const Place* place) { mount.directories->note(node, place); });
  mount.filesystem->locks().resume(
      locks, [&mount](std::uint64_t node, const Bytes& held) { mount.directories->note_locks(node, held); });
  if (continues) return FuseServer::resume(*mount.filesystem, mount.strand, std::move(fuse), shift.connection);
  auto server = close_and_mount(options, mount, std::move(fuse));
  if (server && !hand_over(shift, (*server)->connection(), (*server)->device())) {
    spdlog::warn("this mount cannot recover by itself if its process dies");
  }
  return server;
}

/// Makes the live files and their past, on top of the client.
void make_trees(const Options& options, Mount& mount) {
  Client* rows = mount.client.get();
  if (options.instant)
    rows = &mount.instant.emplace(*rows, Instant(std::bind_front(ask_own_daemon, &mount), *options.instant));
  mount.routes.emplace(*rows, [inner = mount.client.get()] { return inner->is_elsewhere(); });
  mount.env.client = mount.client.get();
  mount.filesystem = std::make_unique<Filesystem>(*mount.routes, mount.env, kVolumeHome);
  const auto uid = mount.ids->now().users().stored(::geteuid()), gid = mount.ids->now().groups().stored(::getegid());
  mount.filesystem->own_top(uid, gid);
  mount.filesystem->ask_for_space_by(std::bind_front(ask_own_daemon, &mount, SpaceCall::kName));
  const auto ask_past = [daemon = mount.client.get()](Bytes question) {
    return daemon->admin(kPastCommand, {std::move(question)});
  };
  mount.past.emplace(*rows, mount.env, mount.filesystem->shared().rows, ask_past, uid, gid, mount.env.mono_us());
  mount.filesystem->shared().inodes.set_top(top_of(options.volume));
  mount.past->views().set_top(top_of(options.volume));
  if (!options.instant) mount.past->hold_through(mount.filesystem->holder());
  if (options.is_for_backup) mount.past->show_hidden_files({top_of(options.volume), uid, gid, ::geteuid() != 0});
}

std::optional<Refusal> begin(const Options& options, Mount& mount, const Shift& shift) {
  cluster::SocketClientOptions how;
  how.socket_path = options.socket;
  how.client = ClientId{options.client ? *options.client : cluster::fresh_random()};
  how.boot = static_cast<std::uint64_t>(mount.env.wall_ns() / 1'000'000);
  how.host = options.host;
  if (options.host_id) how.host_id = NodeId{*options.host_id};
  // Another host stands in during each restart of kinfsd. Only the lack of one deserves a warning.
  how.notice = [](const std::string& words) {
    spdlog::log(words.find("no other host") == std::string::npos ? spdlog::level::info : spdlog::level::warn, "{}",
                words);
  };
  // Programs wait, also for the history. Commands such as `kinfs status` report the stall instead.
  how.waits_for_disk = [](const cluster::Request& request) {
    const auto* admin = std::get_if<cluster::AdminRequest>(&request);
    return admin == nullptr || admin->command == kPastCommand || admin->command == kInstantCommand ||
           admin->command == SpaceCall::kName;
  };
  auto client = cluster::SocketClient::connect(how, mount.strand);
  if (!client) {
    const auto code = client.error().code;
    if (code == Errc::kInvalid || code == Errc::kAccess) return Refusal{kRefused, client.error().text};
    return Refusal{kUnreachable,
                   fmt::format("{}; start it (`systemctl start kinfsd`, where it is a "
                               "service, else `kinfsd --config FILE`), or name its socket with -o socket=PATH",
                               client.error().text)};
  }
  mount.client = std::move(*client);
  if (!options.writes_through && !options.instant) mount.client->want_queue();
  if (shift.connection < 0) {
    const auto met = cluster::wait_for(mount.strand, mount.client->admin(cluster::kReadyCommand, {}));
    if (!met && met.error().code == Errc::kFormat) return Refusal{kRefused, met.error().text};
    if (auto refusal = find_volume(options.volume, *mount.client, mount.strand)) return refusal;
  }
  make_trees(options, mount);
  const auto has = [&](const char* option) {
    return std::find(options.kernel.begin(), options.kernel.end(), option) != options.kernel.end();
  };
  mount.filesystem->sync_all(has("dirsync"), has("sync"));
  mount.filesystem->shared().is_read_only = has("ro");
  // A new mount has no owners to forget. Linux would drop an answer that crosses the notice, and without any attributes
  // of the top folder it denies access to all but root.
  if (shift.connection < 0) (void)mount.ids->take_change();
  auto server = connect_kernel(options, mount, shift);
  if (!server) return Refusal{kRefused, server.error().text};
  mount.server = std::move(*server);
  if (options.watching != Watching::kOff && !has("ro")) {
    mount.relay.emplace(*mount.filesystem, *mount.stage, mount.strand, mount.env, *mount.replayer,
                        RelayOptions{options.socket, options.directory, mount.server->device(), how.client,
                                     options.watching == Watching::kAll, shift.connection >= 0});
  }
  if (const auto noted = write_mount_note(mount.server->device(), {::getppid(), ::getpid(), options.socket}); !noted) {
    spdlog::info("kinfs status does not know of this mount: {}", noted.error().text);
  }
  return std::nullopt;
}

/// Whether `pidfile` has the number of this process, and not that of a later mount.
bool names_this_process(const std::string& pidfile) {
  std::ifstream file(pidfile);
  pid_t process = 0;
  return !pidfile.empty() && file >> process && process == ::getpid();
}

std::optional<Refusal> open_log(const Options& options) {
  try {
    std::shared_ptr<spdlog::logger> logger;
    if (!options.log.empty()) {
      logger = spdlog::basic_logger_mt("file", options.log);
    } else if (options.foreground) {
      logger = spdlog::stderr_logger_mt("stderr");
    } else {
      logger = spdlog::syslog_logger_mt("syslog", "mount.kinfs", LOG_PID, LOG_DAEMON);
    }
    logger->flush_on(spdlog::level::info);
    spdlog::set_default_logger(std::move(logger));
    make_log_printable();
  } catch (const spdlog::spdlog_ex& e) {
    return Refusal{kRefused, fmt::format("cannot write the log {}: {}", options.log, e.what())};
  }
  return std::nullopt;
}

int serve(const Options& options, Launch launch, const Shift& shift, const Replayer& replayer) {
  sigset_t signals;
  sigemptyset(&signals);
  for (const int signal : {SIGTERM, SIGINT, SIGUSR1, SIGUSR2}) sigaddset(&signals, signal);
  pthread_sigmask(SIG_BLOCK, &signals, nullptr);
  signal(SIGHUP, SIG_IGN);
  close_descriptors_on_crash();
  Mount mount;
  mount.replayer = &replayer;
  auto refusal = open_log(options);
  const bool continues = shift.connection >= 0;
  if (continues && !is_connected(shift.connection)) {
    spdlog::error("{}; the directory is unmounted", shift.died);
    return kDone;
  }
  if (const auto read = mount.ids.emplace(options.socket, options.ids, options.accounts).refresh(); !read && !refusal)
    refusal = Refusal{kRefused, read.error().text};
  if (!refusal) refusal = begin(options, mount, shift);
  if (refusal) {
    if (continues) spdlog::error("{}; the mount cannot be continued: {}", shift.died, refusal->text);
    if (!continues) launch.tell(refusal->code, refusal->text);
    return continues && refusal->code == kUnreachable ? kTryAgain : refusal->code;
  }
  ::unlink(lost_note(::getpid(), ::geteuid()).c_str());  // of an older process with this number
  if (!options.pidfile.empty()) {
    std::ofstream file(options.pidfile, std::ios::trunc);
    file << ::getpid() << '\n';
    if (!file.flush()) spdlog::warn("cannot write {}", options.pidfile);
  }
  if (continues) {
    spdlog::error("{}; process {} continues the mount at {}", shift.died, ::getpid(), options.directory);
  } else {
    spdlog::info("{} mounted at {}, served by process {}", options.volume, options.directory, ::getpid());
  }
  mount.server->begin([&] {
    if (continues) return;
    if (!enlarge_read_ahead(options.directory, kReadAheadBytes)) {
      spdlog::info("the kernel's read-ahead cannot be raised here, so large files may be read more slowly");
    }
    launch.tell(kDone, "");
    if (!options.foreground) launch.let_go();
  });
  serve_kernel(mount, signals);
  const bool all = publish_everything(mount);
  log_counters(mount);
  mount.client.reset();  // ends all calls; those that waited still reply, so the other objects must still exist
  mount.server.reset();
  mount.filesystem.reset();
  if (names_this_process(options.pidfile)) ::unlink(options.pidfile.c_str());
  spdlog::info("{} {}", options.directory, mount.is_unmounted ? "was unmounted from outside" : "is unmounted");
  if (!continues) launch.tell(kInternal, "the kernel did not start the FUSE session");
  return all ? kDone : kUnreachable;
}

/// Serves in a child, and in another one if that dies. Returns its exit code.
int serve_guarded(const Options& options, Launch launch) {
  const Replayer replayer(options.directory);
  std::string device;
  const auto mounted = [&](const std::string& its_device) {
    device = its_device;
    launch.leave_to_child();
    if (!options.foreground) launch.let_go();
  };
  const int code = guard([&](const Shift& shift) { return serve(options, launch, shift, replayer); },
                         {mounted, [&] { unmount_now(options.directory, device); }});
  remove_mount_note(device);
  return code;
}

/// Starts the processes of the mount, and returns once it answers or has failed.
int launch(const Options& options) {
  int pipe_fds[2];
  if (::pipe2(pipe_fds, O_CLOEXEC) != 0) {
    fmt::print(stderr, "mount.kinfs: cannot create a pipe: {}\n", std::strerror(errno));
    return kInternal;
  }
  const pid_t child = ::fork();
  if (child < 0) {
    fmt::print(stderr, "mount.kinfs: cannot start a process: {}\n", std::strerror(errno));
    return kInternal;
  }
  if (child == 0) {
    ::close(pipe_fds[0]);
    [[maybe_unused]] const int moved = ::chdir("/");
    std::_Exit(serve_guarded(options, Launch(pipe_fds[1])));
  }
  ::close(pipe_fds[1]);
  std::string message;
  std::array<char, 512> buffer{};
  for (ssize_t n = 0; (n = ::read(pipe_fds[0], buffer.data(), buffer.size())) != 0;) {
    if (n > 0) message.append(buffer.data(), static_cast<std::size_t>(n));
    if (n < 0 && errno != EINTR) break;
  }
  if (message.empty()) {
    fmt::print(stderr, "mount.kinfs: the process of the mount ended without giving a reason{}\n",
               options.log.empty() ? std::string() : fmt::format("; see {}", options.log));
    return kInternal;
  }
  if (message[0] != kDone) fmt::print(stderr, "mount.kinfs: {}\n", message.substr(1));
  return message[0];
}

int main_of(int argc, char** argv) {
  Options options;
  auto refusal = parse_command_line(argc, argv, options);
  if (!refusal) refusal = check_volume(options);
  if (!refusal && options.is_fake) return kDone;
  if (!refusal && !options.mount_namespace.empty()) {
    const auto entered = enter_mount_namespace(options.mount_namespace);
    if (!entered) refusal = Refusal{kRefused, entered.error().text};
  }
  if (!refusal) refusal = check_directory(options);
  if (!refusal) {
    wait_for_socket(options.socket, options.wait_s.value_or(options.is_for_fstab ? kFstabWaitS : 0));
    refusal = check_directory(options);  // another program may have mounted or written there meanwhile
  }
  if (!refusal) {
    const auto added = add_kept_ids(options.socket, options.volume, options.ids);
    if (!added) refusal = Refusal{kRefused, added.error().text};
  }
  if (refusal) {
    fmt::print(stderr, "mount.kinfs: {}\n", refusal->text);
    return refusal->code;
  }
  const auto absolute = [](std::string& path) {
    if (!path.empty()) path = std::filesystem::absolute(path).string();
  };
  absolute(options.socket);
  absolute(options.log);
  absolute(options.accounts);
  absolute(options.pidfile);
  if (options.foreground) return serve_guarded(options, Launch(-1));
  return launch(options);
}

}  // namespace
}  // namespace kinfs::fs

int main(int argc, char** argv) {
  kinfs::keep_block_memory();
  try {
    kinfs::guard_standard_streams();
    return kinfs::fs::main_of(argc, argv);
  } catch (const std::exception& e) {
    fmt::print(stderr, "mount.kinfs: internal error: {}\n", e.what());
    return kinfs::fs::kInternal;
  }
}
