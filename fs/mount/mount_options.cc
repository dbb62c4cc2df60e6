#include "fs/mount/mount_options.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <climits>

#include "fs/mount/mount_helper.h"
#include "storage/base/bytes.h"
#include "storage/base/user_paths.h"

namespace kinfs::fs {
namespace {

constexpr const char* kUsageText =
    "usage: mount.kinfs VOLUME DIRECTORY [-o OPTION,...] [-f]\n"
    "  socket=PATH   of kinfsd (that of the user's own host, else /run/kinfs/kinfsd.sock)\n"
    "  host=NAME     by which siblings name this host (the host's name)\n"
    "  client=HEX    identity of this mount, up to 16 hexadecimal digits (a new one at each start)\n"
    "  host_id=HEX   show the own folders and files of the host with this id; for kinfs new-key\n"
    "  instant=HEX   show that instant of the daemon, read-only; for kinfs backup\n"
    "  accounts=FILE show owners by the numbers of another machine's accounts; for kinfs backup --restore\n"
    "  backup        keep the mount from other commands, and show hidden files in .kinfs; for kinfs backup\n"
    "  pidfile=FILE  gets the number of the process that serves\n"
    "  log=FILE      (the system's log; with -f: standard error)\n"
    "  wait=SECONDS  for a kinfsd that is not there yet (30 for mount(8) and fstab, else 0)\n"
    "  uidmap=STORED:HERE, gidmap=STORED:HERE\n"
    "                swap a stored user or group number with one of this host; may be repeated\n"
    "  uid=N, gid=N  show all files as those of this user or group\n"
    "  watch=auto|all|off\n"
    "                raise inotify events for changes of other hosts: where /proc shows a watcher, always, or never\n"
    "  writethrough  each change waits for kinfsd and the other near hosts, also while this host works alone\n"
    "  allow_other   let root and other users into a user's mount; needs user_allow_other in /etc/fuse.conf\n"
    "  fuse_debug    log every request of the kernel\n"
    "  and what mount(8) has for all file systems: ro, nosuid, nodev, noexec, noatime, _netdev, ...\n"
    "-f: stay in the foreground\n";

bool one_of(const std::string& word, std::initializer_list<const char*> words) {
  return std::any_of(words.begin(), words.end(), [&](const char* w) { return word == w; });
}

std::optional<Refusal> take_watching(const std::string& value, Options& out) {
  out.watching = value == "all" ? Watching::kAll : value == "off" ? Watching::kOff : Watching::kAuto;
  if (one_of(value, {"auto", "all", "off"})) return std::nullopt;
  return Refusal{kUsage, fmt::format("watch={}: auto, all or off is expected", value)};
}

std::optional<Refusal> take_option(const std::string& word, Options& out) {
  const auto equals = word.find('=');
  const auto name = word.substr(0, equals);
  const auto value = equals == std::string::npos ? std::string() : word.substr(equals + 1);
  const bool has_value = !value.empty();
  std::string* target = name == "socket"     ? &out.socket
                        : name == "host"     ? &out.host
                        : name == "pidfile"  ? &out.pidfile
                        : name == "log"      ? &out.log
                        : name == "accounts" ? &out.accounts
                                             : nullptr;
  if (target != nullptr) {
    if (!has_value) return Refusal{kUsage, fmt::format("option {} needs a value: {}=...", name, name)};
    *target = value;
    return std::nullopt;
  }
  if (one_of(name, {"client", "host_id", "instant"})) {
    std::uint64_t number = 0;
    const auto* end = value.data() + value.size();
    const auto parsed = std::from_chars(value.data(), end, number, 16);
    if (!has_value || parsed.ec != std::errc() || parsed.ptr != end) {
      return Refusal{kUsage, fmt::format("{}={}: up to 16 hexadecimal digits are expected", name, value)};
    }
    (name == "client" ? out.client : name == "host_id" ? out.host_id : out.instant) = number;
    if (name == "instant") out.kernel.emplace_back("ro");
    return std::nullopt;
  }
  if (IdMap::is_option(name)) {
    if (const auto taken = out.ids.take_option(word); !taken) return Refusal{kUsage, taken.error().text};
    return std::nullopt;
  }
  if (name == "watch") return take_watching(value, out);
  if (word == "backup") return out.is_for_backup = true, std::nullopt;
  if (name == "wait") {
    const auto* end = value.data() + value.size();
    const auto parsed = std::from_chars(value.data(), end, out.wait_s.emplace());
    if (parsed.ec == std::errc() && parsed.ptr == end) return std::nullopt;
    return Refusal{kUsage, fmt::format("wait={}: a number of seconds is expected, such as wait=30", value)};
  }
  out.is_for_fstab |= one_of(name, {"nofail", "_netdev"}) || name.starts_with("x-systemd.");
  if (one_of(name, {"fuse_debug", "allow_other", "writethrough"})) {
    (name == "fuse_debug" ? out.debug : name == "allow_other" ? out.allows_others : out.writes_through) = true;
    return std::nullopt;
  }
  if (one_of(word, {"ro", "rw", "nosuid", "suid", "nodev", "dev", "noexec", "exec", "noatime", "atime", "sync", "async",
                    "dirsync"})) {
    out.kernel.push_back(word);
    return std::nullopt;
  }
  if (name == "remount") {
    return Refusal{
        kRefused,
        "a mount keeps the options that it was mounted with; to change them unmount it (umount), then mount it again"};
  }
  // These options are for mount(8) and systemd only, or have no effect here.
  if (one_of(name, {"defaults",    "_netdev",       "auto",     "noauto",     "user",     "nouser",
                    "users",       "owner",         "group",    "nofail",     "relatime", "norelatime",
                    "strictatime", "nostrictatime", "lazytime", "nolazytime", "diratime", "nodiratime",
                    "silent",      "loud",          "nomand",   "comment",    "uhelper",  "default_permissions"}) ||
      name.starts_with("x-") || name.starts_with("X-")) {
    return std::nullopt;
  }
  return Refusal{kUsage, fmt::format("unknown option {}\n{}", name, kUsageText)};
}

std::optional<Refusal> take_options(const std::string& list, Options& out) {
  for (const auto& word : nonempty_parts(list, ',')) {
    if (auto refusal = take_option(word, out)) return refusal;
  }
  return std::nullopt;
}

}  // namespace

std::optional<Refusal> parse_command_line(int argc, char** argv, Options& out) {
  out.socket = usual_socket(out.socket, "");  // a line of fstab means one cluster, whatever KINFS_INSTANCE says
  std::vector<std::string> places;
  bool is_by_mount = is_run_by_mount();
  for (int i = 1; i < argc; ++i) {
    const std::string word = argv[i];
    if (word == "-o" && i + 1 < argc) {
      if (auto refusal = take_options(argv[++i], out)) return refusal;
    } else if (word.starts_with("-o") && word.size() > 2) {
      if (auto refusal = take_options(word.substr(2), out)) return refusal;
    } else if (word == "-f") {
      out.foreground = true;
    } else if (one_of(word, {"-n", "-s", "-v", "-w"})) {
      is_by_mount |= one_of(word, {"-n", "-s"});  // mount(8) passes all four on, and a person has no use for these
    } else if (word == "-t" && i + 1 < argc) {
      ++i;  // mount(8) passes the type
    } else if (word == "-N" && i + 1 < argc) {
      out.mount_namespace = argv[++i];
    } else if (word == "-r") {
      out.kernel.push_back("ro");
    } else if (word.starts_with("-")) {
      return Refusal{kUsage, fmt::format("unknown option {}\n{}", word, kUsageText)};
    } else {
      places.push_back(word);
    }
  }
  if (places.size() != 2) return Refusal{kUsage, kUsageText};
  out.is_fake = is_by_mount && out.foreground;
  out.is_for_fstab |= is_by_mount;
  // mount(8) turns the volume's name into a path if a file has that name: from /, where systemd runs it, home
  // becomes /home.
  out.volume = places[0].substr(places[0].rfind('/') + 1);
  out.directory = places[1];
  if (out.host.empty()) {
    std::array<char, HOST_NAME_MAX + 1> name{};
    gethostname(name.data(), name.size() - 1);
    out.host = name.data();
    out.host = out.host.substr(0, out.host.find('.'));
  }
  return std::nullopt;
}

}  // namespace kinfs::fs
