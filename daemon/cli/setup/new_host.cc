#include "daemon/cli/setup/new_host.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netdb.h>
#include <pwd.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <filesystem>

#include "cluster/net/guest.h"
#include "daemon/base/numbers.h"
#include "daemon/cli/common/mounts.h"
#include "daemon/cli/common/process.h"
#include "daemon/cli/common/session.h"
#include "daemon/cli/setup/host_config.h"
#include "daemon/cli/setup/mounting.h"
#include "daemon/join/key_file.h"
#include "storage/base/whole_file.h"
#include "storage/disk/data_directory.h"

namespace kinfs::daemon {
namespace {

constexpr std::size_t kMaxConfigBytes = 4 << 20;
constexpr std::int64_t kStartMs = 60'000;
constexpr std::int64_t kSystemdMs = 16 * 60'000ll;  // longer than the unit's TimeoutStartSec
constexpr std::uint32_t kSelfAskMs = 1000;
constexpr std::int64_t kEarlierStartMs = 5000;  // for a daemon that an interrupted run has just started
constexpr std::size_t kSelfLogLines = 12;
constexpr const char* kUnit = "kinfsd.service";
constexpr const char* kAnywhere = "tcp://192.0.2.1:9";  // RFC 5737: reached by the default route; nothing is sent

/// Returns the machine's first address that other hosts may reach; empty when there is none.
std::string interface_address() {
  ifaddrs* all = nullptr;
  if (::getifaddrs(&all) != 0) return "";
  std::string found;
  for (const auto* i = all; i != nullptr && found.empty(); i = i->ifa_next) {
    if (i->ifa_addr == nullptr || i->ifa_addr->sa_family != AF_INET) continue;
    if ((i->ifa_flags & IFF_LOOPBACK) != 0 || (i->ifa_flags & IFF_UP) == 0) continue;
    std::array<char, NI_MAXHOST> text{};
    if (::getnameinfo(i->ifa_addr, sizeof(sockaddr_in), text.data(), text.size(), nullptr, 0, NI_NUMERICHOST) == 0) {
      found = text.data();
    }
  }
  ::freeifaddrs(all);
  return found;
}

Result<void> make_folder(const std::string& folder) {
  if (::mkdir(folder.c_str(), 0755) == 0 || errno == EEXIST) return {};
  return fail(Errc::kRefused, fmt::format("cannot make {}: {}{}", folder, std::strerror(errno),
                                          errno == EACCES ? "; run this as root" : ""));
}

Result<void> may_write_in(const std::string& folder) {
  if (::access(folder.c_str(), W_OK) == 0) return {};
  return fail(Errc::kRefused, fmt::format("cannot write in {}: {}; run this as root, or name another configuration "
                                          "with --config",
                                          folder, std::strerror(errno)));
}

/// Fails with kInvalid when the address has a host name that cannot be resolved. Every invitation would contain it.
Result<void> check_known(const std::string& address) {
  auto host = parse_address(address)->first;
  if (host.starts_with('[')) host = host.substr(1, host.size() - 2);
  addrinfo* found = nullptr;
  const int error = ::getaddrinfo(host.c_str(), nullptr, nullptr, &found);
  if (error == 0) ::freeaddrinfo(found);
  if (error != EAI_NONAME) return {};  // without a name server, accept the name
  return fail(Errc::kInvalid,
              fmt::format("{}: no host is called {}; say with --address under which name or address the "
                          "other hosts reach this one",
                          address, printable(host)));
}

std::string parent_of(const std::string& file) { return std::filesystem::path(file).parent_path().string(); }

/// Writes the characters that end a field of fstab as octal numbers.
std::string fstab_field(const std::string& text) {
  std::string out;
  for (const char c : text) {
    out += std::strchr(" \t\n\\", c) != nullptr ? fmt::format("\\{:03o}", static_cast<int>(c)) : std::string(1, c);
  }
  return out;
}

}  // namespace

std::string machine_address(const std::string& towards) {
  const auto own = cluster::own_address_towards(towards.empty() ? kAnywhere : towards);
  return own ? *own : interface_address();
}

Result<NewHost> NewHost::look(const SetUpOptions& options) {
  NewHost host;
  host.options_ = options;
  host.file_ = options.config.empty() ? kDefaultConfigFile : absolute_path(options.config);
  host.config_ = default_config();
  auto text = read_whole_file(host.file_, kMaxConfigBytes);
  if (!text && text.error().code != Errc::kNotFound) return pass(std::move(text));
  if (text) {
    auto config = load_config(host.file_);
    if (!config) return pass(std::move(config));
    host.has_file_ = true;
    host.text_ = std::move(*text);
    host.config_ = std::move(*config);
  }
  if (host.is_configured()) return host;
  for (const char* section : {"[cluster", "[[cluster", "[quorum", "cluster.", "quorum."}) {
    if (("\n" + host.text_).find(fmt::format("\n{}", section)) == std::string::npos) continue;
    return fail(Errc::kRefused, fmt::format("{} says already what cluster this host is of (it has a line that begins "
                                            "with {}); take that out first, or set the cluster up by hand",
                                            host.file_, section));
  }
  if (!options.name.empty() && host.has_file_ && options.name != host.config_.name) {
    return fail(Errc::kRefused, fmt::format("{} is there, and this host is called {} by it; say node.name there "
                                            "instead of --name",
                                            host.file_, host.config_.name));
  }
  if (!options.name.empty()) host.config_.name = options.name;
  const auto folder = parent_of(host.file_);
  if (auto made = make_folder(folder); !made) return pass(std::move(made));
  if (auto may = may_write_in(folder); !may) return pass(std::move(may));
  if (auto free = host.is_free(); !free) return pass(std::move(free));
  return host;
}

std::string NewHost::belongs_already() const {
  // The configuration of a host that joined lists other hosts.
  const auto* alone = config_.members.empty()
                          ? "`kinfs init` made that cluster here. If no other host has joined it, and this one is to "
                            "join another cluster instead, copy the files in it to another place, unmount it, and stop "
                            "kinfsd. Then, or if"
                          : "If";
  return fmt::format(
      "this host belongs to cluster {} already, by {}; `kinfs status` shows whether its daemon runs, {} starts it. An "
      "address that was wrong is corrected there, as cluster.address, and holds after a restart of the daemon. {} this "
      "host has left that cluster, move {} and {} away, take all from [cluster] on out of that file, and do this again",
      config_.cluster_id, file_, under_systemd() ? "systemctl start kinfsd" : fmt::format("kinfsd --config {}", file_),
      alone, config_.data_dir, config_.key_file);
}

bool NewHost::daemon_answers() const {
  auto session = Session::open(config_.socket, kSelfAskMs);
  return session && session->admin("status");
}

bool NewHost::is_mounted() const {
  if (options_.mount.empty()) return true;
  const auto all = mounted_through(config_.socket);
  return std::find(all.begin(), all.end(), absolute_path(options_.mount)) != all.end();
}

Result<void> NewHost::resume(bool is_same_job, const std::function<Result<void>()>& ask_again) {
  const auto is_there = [](const std::string& path) { return ::access(path.c_str(), F_OK) == 0; };
  const bool is_unfinished = is_there(unfinished_mark());
  const bool has_same_options = (options_.name.empty() || options_.name == config_.name) &&
                                (options_.address.empty() || find_address("").value_or("") == config_.address);
  // A host that has lost its key or its data needs a person.
  const bool is_whole = is_there(config_.key_file) &&
                        (is_unfinished || is_there(founding_mark()) || is_there(config_.data_dir + "/FORMAT"));
  if (!is_same_job || !has_same_options || !is_whole || (!is_unfinished && daemon_answers() && is_mounted())) {
    return fail(Errc::kExists, belongs_already());
  }
  // A host that was shut out, or removed while it was off, does not know that.
  if (auto welcome = is_unfinished || !ask_again ? Result<void>() : ask_again(); !welcome) {
    return fail(Errc::kExists, fmt::format("{}\nkinfs: {}", welcome.error().text, belongs_already()));
  }
  is_resumed_ = true;
  if (auto may = may_write_in(parent_of(file_)); !may) return may;
  if (auto good = check_start(config_); !good) return good;
  complain(
      fmt::format("this host belongs to cluster {} already; going on with what is left to do", config_.cluster_id));
  return make_data_dir();
}

Result<void> NewHost::check_start(const Config& config) const {
  if (!is_resumed_ ? !options_.mount.empty() : !is_mounted()) {
    if (auto good = check_mount_point(absolute_path(options_.mount), config, file_); !good) return good;
  }
  if (is_resumed_ && daemon_answers()) return {};
  std::optional<Service> service;
  if (under_systemd()) {
    std::string shown;
    (void)run_program({"/usr/bin/systemctl", "show", kUnit}, kSystemdMs, &shown);
    service = service_of(shown);
  } else if (auto program = find_program("kinfsd"); !program) {
    return pass(std::move(program));
  }
  if (auto good = check_places(config, service, file_); !good) return good;
  auto free = check_port(config, service, file_);
  if (!free && is_resumed_ && wait_until(kEarlierStartMs, [&] { return daemon_answers(); })) return {};
  return free;
}

/// Fails when the host has data already, or a running kinfsd.
Result<void> NewHost::is_free() const {
  if (auto session = Session::open(config_.socket, kSelfAskMs)) {
    return fail(Errc::kExists, fmt::format("a kinfsd runs on this host already (socket {}); stop it first{}",
                                           config_.socket, under_systemd() ? ": systemctl stop kinfsd" : ""));
  }
  auto foreign = foreign_entry(config_.data_dir);
  if (!foreign) return pass(std::move(foreign));
  if (!foreign->empty()) {
    return fail(Errc::kRefused, fmt::format("{} is not empty and no data directory of kinfs: it holds {}; name another "
                                            "node.data_dir in {}",
                                            config_.data_dir, *foreign, file_));
  }
  if (::access((config_.data_dir + "/FORMAT").c_str(), F_OK) != 0) return {};
  return fail(Errc::kExists, fmt::format("{} holds the data of a kinfsd that was of another cluster, or alone; move it "
                                         "away, or name another node.data_dir in {}",
                                         config_.data_dir, file_));
}

Result<cluster::KeyPair> NewHost::keys() const {
  auto keys = read_key_file(config_.key_file);
  if (!keys && keys.error().code == Errc::kNotFound) {
    if (auto made = make_folder(parent_of(config_.key_file)); !made) return pass(std::move(made));
    keys = make_key_file(config_.key_file);
  }
  if (!keys) return keys;
  // Do this for an existing file too: if root made it by hand, it may still belong to root.
  if (auto given = give_to_daemon(config_.key_file); !given) return pass(std::move(given));
  return keys;
}

Result<std::string> NewHost::find_address(const std::string& towards) const {
  const auto port = parse_address(config_.listen)->second;
  if (!options_.address.empty()) return decimal_address(full_address(options_.address, port));
  const auto host = machine_address(towards);
  if (!host.empty()) return fmt::format("tcp://{}:{}", host, port);
  return fail(Errc::kRefused,
              "this machine has no network address but that of itself; say with --address HOST under "
              "which name or address the other hosts reach it");
}

Result<void> NewHost::plan(const std::string& cluster_id, std::uint32_t copies, const std::string& towards) {
  if (auto good = check_name(config_.name); !good) {
    return fail(Errc::kInvalid, good.error().text + "; say another one with --name");
  }
  auto address = find_address(towards);
  if (!address) return pass(std::move(address));
  if (auto good = check_dialled(*address); !good) return good;
  if (auto known = check_known(*address); !known) return known;
  part_ = {cluster_id, copies, *address, {}};
  auto config = planned();
  if (!config) return pass(std::move(config));
  if (auto good = check_family(config->listen, *address); !good) return good;
  return check_start(*config);
}

std::string NewHost::planned_text() const {
  return config_text(has_file_ ? std::optional(text_) : std::nullopt, config_.name, part_);
}

Result<Config> NewHost::planned() const {
  auto config = parse_config(planned_text(), file_, config_.name);
  if (config || !has_file_) return config;
  return fail(config.error().code, fmt::format("{} makes no sense with what is to be added to it, [cluster] and where "
                                               "it listens; move it away, or set the cluster up by hand:\n{}",
                                               file_, config.error().text));
}

Result<void> NewHost::write_config(const std::vector<Member>& others) {
  part_.others = others;
  auto config = planned();
  if (!config) return pass(std::move(config));
  if (auto marked = write_whole_file(unfinished_mark(), "", 0644); !marked) return marked;
  if (auto written = write_whole_file(file_, planned_text(), 0644); !written) return written;
  config_ = std::move(*config);
  return {};
}

Result<void> NewHost::make_data_dir() const {
  const auto& folder = config_.data_dir;
  if (::mkdir(folder.c_str(), 0700) == 0) {
    // Under systemd, kinfsd writes as the unit's user. Started by root, it writes as root, so the directory may
    // stay root's.
    if (auto given = under_systemd() ? give_to_daemon(folder) : Result<void>{}; !given) return given;
  } else if (errno != EEXIST) {
    return fail(Errc::kRefused, fmt::format("cannot make the data directory {}: {}; make it, or set node.data_dir",
                                            folder, std::strerror(errno)));
  }
  return {};
}

Result<void> NewHost::allow_founding() const {
  if (auto made = make_data_dir(); !made) return made;
  return kinfs::allow_founding(config_.data_dir);
}

Result<void> NewHost::forbid_founding() const {
  const auto mark = founding_mark();
  if (::unlink(mark.c_str()) == 0) return sync_folder_of(mark);
  if (errno == ENOENT || errno == ENOTDIR) return {};
  return fail(Errc::kRefused, fmt::format("cannot remove {}, which an interrupted kinfs init has left: {}", mark,
                                          std::strerror(errno)));
}

std::string NewHost::founding_mark() const { return config_.data_dir + "/" + kFoundingFile; }

// --- The daemon ---

bool NewHost::under_systemd() const {
  if (file_ != kDefaultConfigFile || ::access("/run/systemd/system", F_OK) != 0) return false;
  std::string words;
  const auto code = run_program({"/usr/bin/systemctl", "cat", kUnit}, kSystemdMs, &words);
  return code && *code == 0;
}

/// Gives `path` to the unit's user, even if kinfsd is started in another way now.
Result<void> NewHost::give_to_daemon(const std::string& path) const {
  if (::geteuid() != 0) return {};
  const auto* user = ::getpwnam("kinfs");
  if (user == nullptr || ::chown(path.c_str(), user->pw_uid, user->pw_gid) == 0) return {};
  return fail(Errc::kRefused,
              fmt::format("cannot give {} to user kinfs, as whom kinfsd runs: {}", path, std::strerror(errno)));
}

Result<void> NewHost::start_by_systemd() const {
  std::string words;
  // systemd refuses to start a unit that has failed too often.
  if (is_resumed_) (void)run_program({"/usr/bin/systemctl", "reset-failed", kUnit}, kSystemdMs, &words);
  words.clear();
  auto code = run_program({"/usr/bin/systemctl", "enable", "--now", kUnit}, kSystemdMs, &words);
  if (!code) return pass(std::move(code));
  if (*code != 0) {
    return fail(Errc::kInternal,
                fmt::format("systemd could not start kinfsd; `journalctl -u kinfsd` says why:\n{}", words));
  }
  // `systemctl start` also succeeds for a unit that was skipped because a condition does not hold.
  std::string state;
  code = run_program({"/usr/bin/systemctl", "is-active", kUnit}, kSystemdMs, &state);
  if (!code) return pass(std::move(code));
  if (*code == 0) return {};
  return fail(Errc::kInternal, fmt::format("systemd was asked to start kinfsd, and it does not run ({}): `systemctl "
                                           "status kinfsd` and `journalctl -u kinfsd` say why",
                                           state.substr(0, state.find('\n'))));
}

Result<void> NewHost::start_in_background() const {
  auto program = find_program("kinfsd");
  if (!program) return pass(std::move(program));
  const auto log = file_ == kDefaultConfigFile ? std::string("/var/log/kinfsd.log") : file_ + ".log";
  auto started = start_program({*program, "--config", file_}, log);
  if (!started) return pass(std::move(started));
  bool ended = false;
  const bool answers = wait_until(kStartMs, [&] {
    ended = !runs(*started);
    return ended || daemon_answers();
  });
  if (answers && !ended) return {};
  if (is_resumed_ && wait_until(kEarlierStartMs, [&] { return daemon_answers(); })) return {};
  return fail(Errc::kInternal, fmt::format("kinfsd {}; the last lines of {}:\n{}", ended ? "ended" : "does not answer",
                                           log, tail_of(log, kSelfLogLines)));
}

Result<void> NewHost::start() const {
  if (!is_resumed_ || !daemon_answers()) {
    if (auto started = under_systemd() ? start_by_systemd() : start_in_background(); !started) return started;
  }
  bool is_member = false;
  const bool knows = wait_until(kStartMs, [&] {
    auto session = Session::open(config_.socket, kSelfAskMs);
    auto status = session ? session->admin("status") : Result<Json>(fail(Errc::kUnavailable, ""));
    const auto cluster = status ? status->value("cluster", Json::object()) : Json::object();
    is_member = cluster.value("is_member", false);
    return cluster.value("id", "") == config_.cluster_id && cluster.value("knows_members", false);
  });
  if (knows && is_resumed_ && !is_member) return fail(Errc::kExists, belongs_already());
  if (knows) return {};
  return fail(Errc::kUnavailable,
              "kinfsd runs, and has not heard from the other hosts who the members are: can it reach "
              "them, and they it? `kinfs status` shows whom it sees");
}

int NewHost::finish() const {
  const auto code = mount();
  if (code == kExitDone) ::unlink(unfinished_mark().c_str());
  return code;
}

int NewHost::mount() const {
  if (options_.mount.empty()) return kExitDone;
  const auto directory = absolute_path(options_.mount);
  if (auto made = make_folder(directory); !made) return give_up(made.error());
  const auto code =
      is_resumed_ && is_mounted() ? kExitDone : daemon::mount({config_.socket, "home", directory, options_.id_options});
  if (code != kExitDone) return code;
  auto options = config_.name == own_host_name() ? std::string() : fmt::format("host={},", config_.name);
  if (config_.socket != default_config().socket) options += fmt::format("socket={},", config_.socket);
  for (const auto& option : options_.id_options) options += option + ",";
  // No _netdev: systemd would wait for a network, and a laptop needs its files without one.
  fmt::print(
      "mounted at {}; for each start of the machine, add to /etc/fstab:\n"
      "  home {} kinfs {}nofail,x-systemd.automount,x-systemd.after=kinfsd.service 0 0\n",
      directory, fstab_field(directory), fstab_field(options));
  return kExitDone;
}

}  // namespace kinfs::daemon
