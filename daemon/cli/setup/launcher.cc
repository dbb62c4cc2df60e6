#include "daemon/cli/setup/launcher.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <pwd.h>
#include <sys/file.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>

#include "daemon/cli/common/conflict_search.h"
#include "daemon/cli/common/process.h"
#include "daemon/cli/common/user_mounts.h"
#include "daemon/cli/setup/unit_files.h"
#include "storage/base/user_paths.h"
#include "storage/base/whole_file.h"

namespace kinfs::daemon {
namespace {

constexpr std::int64_t kLaunchMs = 60'000;
constexpr std::int64_t kSystemdMs = 16 * 60'000ll;  // longer than the unit's TimeoutStartSec
constexpr std::int64_t kEarlierLaunchMs = 5000;     // for a daemon that an interrupted run has just started
constexpr std::size_t kSelfLogLines = 12;

std::string drop_in_path() { return "/etc/systemd/system/" + daemon_unit() + ".d/kinfs-data-dir.conf"; }

/// Asks the kernel, so it also finds a daemon that hangs or has lost its disk.
std::optional<ProcessId> listener_at(const std::string& socket) {
  const int file = ::open(socket.c_str(), O_PATH | O_CLOEXEC);  // the path may be too long for an address
  if (file < 0) return std::nullopt;
  sockaddr_un address{AF_UNIX, {}};
  fmt::format("/proc/self/fd/{}", file).copy(address.sun_path, sizeof address.sun_path - 1);
  ucred peer{};
  socklen_t size = sizeof peer;
  if (const int fd = ::socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0); fd >= 0) {
    if (::connect(fd, reinterpret_cast<sockaddr*>(&address), sizeof address) == 0)
      ::getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &size);
    ::close(fd);
  }
  ::close(file);
  return read_small(fmt::format("/proc/{}/comm", peer.pid)) == "kinfsd\n" ? process_of(peer.pid) : std::nullopt;
}

}  // namespace

Result<Status> daemon_status(const Config& config) { return status_at(config.socket, 1000); }

bool daemon_listens(const Config& config) { return listener_at(config.socket).has_value(); }

Launcher::Launcher(std::string file) : file_(std::move(file)) {
  if ((!is_of_user() && file_ != system_config_file()) || !path_exists("/run/systemd/system")) return;
  kind_ = is_of_user() ? Kind::kUser : Kind::kSystem;
  if (!(is_of_user() ? systemctl({"show-environment"}) : systemctl({"cat", daemon_unit()}))) kind_ = Kind::kBackground;
}

Result<std::pair<Launcher, Config>> Launcher::of_host(const std::string& config, const std::string& socket) {
  const auto file = !config.empty()   ? absolute_path(config)
                    : has_user_host() ? user_config_file()
                                      : system_config_file();
  auto loaded = load_config(file);
  if (!loaded && loaded.error().code == Errc::kNotFound) {
    return fail(
        Errc::kRefused,
        fmt::format(
            "no host is set up here: there is no {}. `kinfs init` or `kinfs join` sets one up; see kinfs-howto(7)",
            file));
  }
  if (!loaded) return pass(std::move(loaded));
  if (::access(folder_above(file).c_str(), W_OK) != 0) {
    return fail(Errc::kRefused, fmt::format("cannot change {}: {}; run this as root", file, std::strerror(errno)));
  }
  const auto named = socket_path_of(socket);
  if ((!socket.empty() || named != usual_socket()) && absolute_path(named) != absolute_path(loaded->socket)) {
    return fail(Errc::kRefused, fmt::format("the socket {} is not that of the host in {}; choose the host with "
                                            "--config, and without --socket or KINFS_SOCKET",
                                            printable(named), file));
  }
  return std::pair(Launcher(file), std::move(*loaded));
}

bool Launcher::is_of_user() const { return ::geteuid() != 0 && file_ == user_config_file(); }

bool Launcher::is_known_to_systemd() const {
  return is_of_user() ? path_exists(user_unit_path(daemon_unit())) : kind_ == Kind::kSystem;
}

std::string Launcher::start_command() const {
  return kind_ == Kind::kBackground ? "kinfsd --config " + pasteable(file_)
                                    : fmt::format("systemctl{} start {}", scope(), daemon_service());
}

Result<std::string> Launcher::systemctl(std::vector<std::string> words) const {
  if (kind_ == Kind::kUser) words.insert(words.begin(), "--user");
  words.insert(words.begin(), "/usr/bin/systemctl");
  std::string said;
  auto code = run_program(words, kSystemdMs, &said);
  if (!code) return pass(std::move(code));
  if (said.ends_with('\n')) said.pop_back();
  if (*code != 0) return fail(Errc::kInternal, said);
  return said;
}

std::optional<SystemdService> Launcher::service(const std::string& granted) const {
  if (kind_ != Kind::kSystem) return std::nullopt;
  auto out = service_of(systemctl({"show", daemon_unit()}).value_or(""));
  out.granted = granted;
  return out;
}

Result<void> Launcher::install(const std::string& path, const std::string& text) const {
  if (auto made = make_folders(folder_above(path), 0755); !made) return made;
  if (auto written = write_whole_file(path, text, 0644); !written) return written;
  return systemctl({"daemon-reload"}).map([](const auto&) {});
}

Result<void> Launcher::uninstall(const std::string& path) const {
  if (::unlink(path.c_str()) != 0 && errno != ENOENT) return file_error("cannot remove", path, errno);
  if (kind_ != Kind::kBackground) (void)systemctl({"daemon-reload"});
  return {};
}

Result<void> Launcher::give_to_daemon(const std::string& path) {
  if (::geteuid() != 0) return {};
  const auto* user = ::getpwnam("kinfs");
  if (user == nullptr || ::chown(path.c_str(), user->pw_uid, user->pw_gid) == 0) return {};
  return fail(Errc::kRefused,
              fmt::format("cannot give {} to the user kinfs, who runs kinfsd: {}", path, std::strerror(errno)));
}

Result<void> Launcher::make_data_dir(const std::string& path) const {
  if ((::mkdir(path.c_str(), 0700) != 0 && errno != EEXIST) || ::chmod(path.c_str(), 0700) != 0) {
    return fail(Errc::kRefused,
                fmt::format("cannot make {} a private data directory: {}; name another one with --data-dir", path,
                            std::strerror(errno)));
  }
  return kind_ == Kind::kSystem ? give_to_daemon(path) : Result<void>();
}

Result<void> Launcher::use_data_dir(const std::string& path) const {
  if (kind_ != Kind::kSystem) return {};
  if (path == system_data_dir()) return path_exists(drop_in_path()) ? uninstall(drop_in_path()) : Result<void>();
  return install(drop_in_path(), data_dir_drop_in(path, lies_in_a_home(path)));
}

Result<void> Launcher::start_by_systemd(bool is_repeat) const {
  // With its path, systemd also finds a unit below an XDG_CONFIG_HOME that only the shell knows.
  const auto unit = kind_ == Kind::kUser ? user_unit_path(daemon_unit()) : daemon_unit();
  if (kind_ == Kind::kUser) {
    const auto write = [&](const std::string& program) {
      return install(unit, user_daemon_unit({program, "--config", file_}));
    };
    if (auto written = find_program("kinfsd").and_then(write); !written) return written;
  }
  // systemd refuses to start a unit that has failed too often.
  if (is_repeat) (void)systemctl({"reset-failed", daemon_unit()});
  if (const auto started = systemctl({"enable", "--now", unit}); !started) {
    return fail(started.error().code, fmt::format("systemd could not start kinfsd; `journalctl{} -u {}` says why:\n{}",
                                                  scope(), daemon_service(), started.error().text));
  }
  // `systemctl start` also succeeds for a unit that was skipped because a condition does not hold.
  const auto state = systemctl({"is-active", daemon_unit()});
  if (state) return {};
  return fail(state.error().code, fmt::format("systemd was asked to start kinfsd, but it does not run ({1}); "
                                              "`systemctl{0} status {2}` and `journalctl{0} -u {2}` say why",
                                              scope(), state.error().text, daemon_service()));
}

Result<void> Launcher::start_in_background(const Config& config, bool is_repeat) const {
  auto program = find_program("kinfsd");
  if (!program) return pass(std::move(program));
  const auto log = is_of_user()                    ? user_state_folder() + "/kinfsd.log"
                   : file_ == system_config_file() ? of_instance("/var/log/kinfsd", "-") + ".log"
                                                   : file_ + ".log";
  if (auto made = make_folders(folder_above(log), 0700); !made) return made;
  auto started = start_program({*program, "--config", file_}, log);
  if (!started) return pass(std::move(started));
  const auto answers = [&] { return daemon_status(config).has_value(); };
  if (wait_until(kLaunchMs, [&] { return !runs(*started) || answers(); }) && runs(*started)) return {};
  if (is_repeat && wait_until(kEarlierLaunchMs, answers)) return {};
  return fail(Errc::kInternal,
              fmt::format("kinfsd {}; the last lines of {}:\n{}", runs(*started) ? "does not answer" : "ended", log,
                          tail_of(log, kSelfLogLines)));
}

Result<void> Launcher::start(const Config& config, bool is_repeat) const {
  if (is_of_user()) {
    const auto link = user_socket_link();
    ::unlink(link.c_str());
    if (::symlink(config.socket.c_str(), link.c_str()) != 0) return file_error("cannot make", link, errno);
    if (auto synced = sync_folder_of(link); !synced) return synced;
  }
  if (is_repeat && daemon_status(config)) {
    if (kind_ != Kind::kUser || is_known_to_systemd()) return {};
    // The earlier run had no login session. systemd takes the daemon over now.
    if (auto stopped = stop(config); !stopped) return stopped;
  }
  return kind_ == Kind::kBackground ? start_in_background(config, is_repeat) : start_by_systemd(is_repeat);
}

Result<bool> Launcher::wait_for_members(const Config& config) {
  Result<Status> status;
  const bool knows = wait_until(kLaunchMs, [&] {
    status = daemon_status(config);
    return status && status->cluster.id == config.cluster_id && status->cluster.knows_members;
  });
  if (knows) return status->cluster.is_member;
  return fail(Errc::kUnavailable,
              "kinfsd runs, but no other host has answered it. Check the network and the firewalls; `kinfs status` "
              "shows the hosts");
}

Result<void> Launcher::stop(const Config& config) const {
  if (kind_ != Kind::kBackground) (void)systemctl({"stop", daemon_unit()});
  const auto process = listener_at(config.socket);
  if (process) end_process(*process, kLaunchMs);
  const int lock = ::open((config.data_dir + "/LOCK").c_str(), O_RDONLY | O_CLOEXEC);
  const bool is_locked = lock >= 0 && ::flock(lock, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK;
  if (lock >= 0) ::close(lock);
  if (!is_locked && !(process && runs(*process))) return {};
  return fail(Errc::kBusy, fmt::format("{} is still in use; stop kinfsd, then run this again", config.data_dir));
}

Result<void> Launcher::keep_mounted(const std::string& socket, const std::string& volume, const std::string& directory,
                                    const std::vector<std::string>& options) const {
  auto program = find_program("kinfs");
  if (!program) return pass(std::move(program));
  std::vector<std::string> command{*program, "--socket", socket, "mount", volume, directory};
  if (!own_instance().empty()) command.insert(command.end(), {"--share", own_instance()});
  for (const auto& option : options) command.insert(command.end(), {"-o", option});
  const auto unit = unit_path(mount_unit_of(volume), is_of_user()), earlier = read_small(unit);
  if (is_of_user()) (void)systemctl({"stop", mount_unit_of(volume)});  // it may serve another directory
  auto done = install(unit, mount_unit(command, directory, is_of_user()))
                  .and_then([&] {
                    return systemctl({"enable", unit});
                  })
                  .and_then([&](const std::string&) { return start_mount(volume); });
  if (done || is_of_user()) return done;
  // systemd would try again and again.
  if (!systemctl({"is-active", mount_unit_of(volume)})) (void)systemctl({"stop", mount_unit_of(volume)});
  (void)(earlier.empty() ? forget_mount(volume) : install(unit, earlier));
  return done;
}

Result<void> Launcher::start_mount(const std::string& volume) const {
  const auto unit = mount_unit_of(volume);
  if (kind_ == Kind::kBackground || !path_exists(unit_path(unit, is_of_user()))) return {};
  (void)systemctl({"reset-failed", unit});
  if (systemctl({"start", unit})) return {};
  return fail(Errc::kRefused,
              fmt::format("systemd could not mount the directory; `journalctl{} -u {}` says why", scope(), unit));
}

/// Works without a running systemd too, as outside of a login session.
Result<void> Launcher::remove_unit(const std::string& unit) const {
  if (kind_ != Kind::kBackground) (void)systemctl({"disable", unit});
  const auto file = unit_path(unit, is_of_user());
  const auto target = unit.ends_with(".timer") ? "timers.target" : start_target(is_of_user());
  ::unlink(unit_path(target + ".wants/" + unit, is_of_user()).c_str());
  if (auto removed = uninstall(file); !removed) return removed;
  return path_exists(folder_above(file)) ? sync_folder_of(file) : Result<void>();
}

Result<void> Launcher::forget_mount(const std::string& volume) const { return remove_unit(mount_unit_of(volume)); }

Result<void> Launcher::keep_backup_timer(const std::vector<std::string>& command) const {
  const auto stem = unit_path(backup_unit_stem(), is_of_user());
  // With their paths, systemd also finds units below an XDG_CONFIG_HOME that only the shell knows.
  const auto done = install(stem + ".service", backup_service_unit(command, is_of_user()))
                        .and_then([&] { return install(stem + ".timer", backup_timer_unit(is_of_user())); })
                        .and_then([&] {
                          return systemctl({"link", stem + ".service"});
                        })
                        .and_then([&](const std::string&) {
                          return systemctl({"enable", stem + ".timer"});
                        })
                        .and_then([&](const std::string&) {
                          return systemctl({"start", backup_unit_stem() + ".timer"});
                        });
  if (done) return {};
  return fail(Errc::kRefused, "systemd could not set the timer up: " + done.error().text);
}

Result<void> Launcher::forget_backup_timer() const {
  for (const auto& unit : {backup_unit_stem() + ".timer", backup_unit_stem() + ".service"}) {
    if (!path_exists(unit_path(unit, is_of_user()))) continue;
    if (kind_ != Kind::kBackground) (void)systemctl({"stop", unit});
    if (auto removed = remove_unit(unit); !removed) return removed;
  }
  return {};
}

Result<void> Launcher::forget() const {
  if (!is_of_user() && file_ != system_config_file()) return {};
  if (auto removed = forget_backup_timer(); !removed) return removed;
  auto units = volumes_with_units(is_of_user());
  for (auto& name : units) name = mount_unit_of(name);
  if (is_of_user()) units.push_back(daemon_unit());
  for (const auto& unit : units) {
    if (kind_ != Kind::kBackground) (void)systemctl({"stop", unit});
    if (auto removed = remove_unit(unit); !removed) return removed;
  }
  return is_of_user() || kind_ == Kind::kSystem ? uninstall(is_of_user() ? user_socket_link() : drop_in_path())
                                                : Result<void>();
}

}  // namespace kinfs::daemon
