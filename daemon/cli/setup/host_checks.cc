#include "daemon/cli/setup/host_checks.h"

#include <fmt/format.h>
#include <grp.h>
#include <netdb.h>
#include <netinet/in.h>
#include <pwd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <iomanip>
#include <set>
#include <sstream>

#include "daemon/base/numbers.h"
#include "daemon/cli/common/conflict_search.h"
#include "daemon/cli/common/instances.h"
#include "daemon/cli/common/mounts.h"
#include "daemon/cli/common/process.h"
#include "fs/mount/mount_point.h"
#include "fs/mount/mount_table.h"
#include "storage/base/descriptor.h"
#include "storage/base/whole_file.h"
#include "storage/disk/data_directory.h"

namespace kinfs::daemon {
namespace {

bool lies_in_any(const std::string& path, const std::vector<std::string>& folders) {
  return std::any_of(folders.begin(), folders.end(), [&](const std::string& folder) { return lies_in(path, folder); });
}

/// Returns the errno of access(2) for the user as whom kinfsd runs, or 0.
int daemon_access(const std::string& path, int mode, const std::optional<SystemdService>& service) {
  const auto ask = [&] { return ::access(path.c_str(), mode) == 0 ? 0 : errno; };
  const auto* user = service && ::geteuid() == 0 ? ::getpwnam(service->user.c_str()) : nullptr;
  if (user == nullptr) return ask();
  const auto uid = user->pw_uid;
  const auto gid = user->pw_gid;
  const pid_t child = ::fork();
  if (child == 0) {
    const bool is_user = ::initgroups(service->user.c_str(), gid) == 0 && ::setgid(gid) == 0 && ::setuid(uid) == 0;
    ::_exit(is_user ? ask() : 0);
  }
  int status = 0;
  return child > 0 && ::waitpid(child, &status, 0) == child && WIFEXITED(status) ? WEXITSTATUS(status) : 0;
}

/// A file or directory that kinfsd needs.
struct NeededPlace {
  const char* key;  // in the configuration
  std::string path;
  int mode;            // of access(2)
  bool is_made_first;  // by this command if it is missing; else by kinfsd
};

/// Returns why kinfsd cannot use the place, and what helps; empty if it can.
std::string obstacle_at(const NeededPlace& place, const std::optional<SystemdService>& service) {
  const auto& path = place.path;
  if (service && path == service->granted) {
    auto why = obstacle_at(place, std::nullopt);
    if (!why.empty() || lies_in_a_home(path) || daemon_access(folder_above(path), X_OK, service) == 0) return why;
    return fmt::format("user {} may not enter {}. Change its mode", service->user, folder_above(path));
  }
  if (service) {
    const auto is_it = [&](const std::string& own) { return absolute_path(own) == absolute_path(path); };
    if (std::any_of(service->own.begin(), service->own.end(), is_it)) return "";
    if (service->hides_homes && lies_in_a_home(path)) {
      return fmt::format("{0}.service hides home directories. Set ProtectHome=no with `systemctl edit {0}`",
                         daemon_service());
    }
    const bool is_allowed = lies_in_any(path, service->own) || lies_in_any(path, service->writable);
    if ((place.mode & W_OK) != 0 && service->is_read_only && !is_allowed) {
      return fmt::format("{0}.service may not write there. Add ReadWritePaths={1} with `systemctl edit {0}`",
                         daemon_service(), (place.mode & X_OK) != 0 ? path : folder_above(path));
    }
  }
  const auto user = service ? "user " + service->user : std::string("this user");
  if (path_exists(path)) {
    const int error = daemon_access(path, place.mode, service);
    if (error == 0) return "";
    return fmt::format("{} for {}. Change its owner or mode", std::strerror(error), user);
  }
  const auto above = folder_above(path);
  if (service && !path_exists(above) && lies_in_any(above, service->own)) return "";
  int error = place.is_made_first ? daemon_access(above, W_OK | X_OK, std::nullopt) : 0;
  if (error == 0) error = daemon_access(above, place.is_made_first ? X_OK : W_OK | X_OK, service);
  if (error == 0) return "";
  return fmt::format("it cannot be made in {} for {}: {}. Make it", above, user, std::strerror(error));
}

/// Returns why nothing can be mounted at `directory`; empty if something can.
std::string obstacle_to_mounting(const std::string& directory, bool imports) {
  if (const auto there = kinfs::fs::mounted_at(directory)) {
    // Looking into the directory of an automount would start it.
    return there->type == "autofs" ? "" : fmt::format("it is a mount point already. Run `umount {}`", directory);
  }
  std::error_code error;
  const std::filesystem::directory_iterator entry(directory, error);
  if (error == std::errc::no_such_file_or_directory) {
    const auto above = folder_above(directory);
    if (::access(above.c_str(), W_OK | X_OK) == 0) return "";
    return fmt::format("it cannot be made in {}: {}. Make it", above, std::strerror(errno));
  }
  if (error == std::errc::not_a_directory) return "it is no directory. Move it away";
  if (error) return error.message() + ". Correct that";
  if (::geteuid() != 0 && ::access(directory.c_str(), W_OK) != 0) return "you may not write in it. Change its owner";
  if (imports || entry == std::filesystem::directory_iterator()) return "";
  return fmt::format("it is not empty, and mounting would hide {}. Add --import to take the files in",
                     printable(entry->path().filename().string()));
}

/// Returns the mount point of kinfs above `directory`, mounted now or not; empty if there is none.
std::string share_around(const std::string& directory) {
  const auto all = instances();
  for (auto above = folder_above(directory); above != "/" && !above.empty(); above = folder_above(above)) {
    const auto closes = [&](const Instance& one) { return kinfs::fs::is_closed_mount_point(one.socket, above); };
    if (has_kinfs_at(above) || (::geteuid() == 0 && std::ranges::any_of(all, closes))) return above;
  }
  return {};
}

/// systemd knows one mount for each path, so no boot could put kinfs on top of the disk. The mount would also hide a
/// data directory there.
std::string advice_for_top_of_disk(const std::string& top, const std::string& data_dir) {
  std::string name = "shared";
  for (int number = 2; path_exists(std::filesystem::path(top) / name); ++number)
    name = fmt::format("shared-{}", number);
  auto stay = "! -name lost+found ! -name " + name;
  if (lies_in(data_dir, top) && path_exists(data_dir))
    stay += " ! -samefile " +
            pasteable((top / *std::filesystem::path(absolute_path(data_dir)).lexically_relative(top).begin()).native());
  struct stat st {};
  (void)::stat(top.c_str(), &st);
  const auto owner = ::geteuid() == 0 ? fmt::format(" -o {} -g {}", st.st_uid, st.st_gid) : "";
  return fmt::format(
      "{0} is the top of a disk, so kinfs cannot be mounted there. Move the files into a subfolder, which takes no "
      "room:\n"
      "  install -d -m {2:o}{3} {1}\n"
      "  find {0} -mindepth 1 -maxdepth 1 {4} -exec mv -t {1} {{}} +\n"
      "Then import {1}. To keep the files on this disk, give init or join --move --data-dir {5}",
      pasteable(top), pasteable(top + "/" + name), st.st_mode & ALLPERMS, owner, stay, pasteable(top + "/kinfs"));
}

}  // namespace

SystemdService service_of(const std::string& shown) {
  SystemdService out;
  std::istringstream lines(shown);
  for (std::string key, value; std::getline(lines, key);) {
    const auto equals = key.find('=');
    if (equals == std::string::npos) continue;
    value = key.substr(equals + 1);
    key.resize(equals);
    if (key == "User") out.user = value.empty() ? "root" : value;
    if (key == "ProtectSystem") out.is_read_only = value == "strict";
    if (key == "ProtectHome") out.hides_homes = value == "yes";
    std::istringstream words(value);
    for (std::string word; words >> std::quoted(word);) {
      if (key == "StateDirectory") out.own.push_back("/var/lib/" + word);
      if (key == "RuntimeDirectory") out.own.push_back("/run/" + word);
      if (key == "LogsDirectory") out.own.push_back("/var/log/" + word);
      if (key == "BindPaths") word.erase(0, word.find(":/") + 1);  // SOURCE:TARGET:OPTIONS
      if ((key != "ReadWritePaths" && key != "BindPaths") || word.find('/') == std::string::npos) continue;
      word.erase(0, word.find('/'));  // a prefix such as - says what happens if the path is missing
      out.writable.push_back(key == "BindPaths" ? word.substr(0, word.find(':')) : word);
    }
  }
  return out;
}

Result<void> check_places(const Config& config, const std::optional<SystemdService>& service, const std::string& file) {
  std::vector<NeededPlace> places = {{"node.data_dir", config.data_dir, W_OK | X_OK, true},
                                     {"node.socket", folder_above(config.socket), W_OK | X_OK, false},
                                     {"node.key_file", folder_above(config.key_file), X_OK, true}};
  if (!config.log_file.empty()) places.push_back({"log.file", config.log_file, W_OK, false});
  for (const auto& place : places) {
    const auto why = obstacle_at(place, service);
    if (why.empty()) continue;
    return fail(Errc::kRefused,
                fmt::format("kinfsd cannot use {}: {}, or name another {} in {}{}", place.path, why, place.key, file,
                            place.path == config.data_dir ? " or with --data-dir" : ""));
  }
  if (::access((config.data_dir + "/FORMAT").c_str(), F_OK) == 0 || !lacks_holes(config.data_dir)) return {};
  return fail(Errc::kRefused,
              fmt::format("kinfsd cannot use {}: its file system cannot punch holes into files, so the "
                          "space of removed files would never be free again. Choose a folder on ext4, XFS, "
                          "Btrfs or ZFS with --data-dir",
                          config.data_dir));
}

Result<void> check_port(const Config& config, const std::optional<SystemdService>& service, const std::string& file) {
  const auto address = parse_address(config.listen);
  if (!address) return tl::unexpected(address.error());
  const auto& [host, port] = *address;
  const auto refuse = [&](const std::string& why) {
    return fail(Errc::kRefused, fmt::format("kinfsd cannot listen on {}: {}; choose another port with --address "
                                            "HOST:PORT, or set node.listen in {}",
                                            config.listen, why, file));
  };
  const auto setting = read_small("/proc/sys/net/ipv4/ip_unprivileged_port_start");
  const auto first_free = parse_decimal(setting.substr(0, setting.find('\n'))).value_or(0);
  if (service && service->user != "root" && port < first_free) {
    return refuse(fmt::format("kinfsd.service may not use a port below {}", first_free));
  }
  const int error = listening_error(host, port);
  if (error == EADDRINUSE) return refuse(fmt::format("another program uses port {} (`ss -ltnp` names it)", port));
  if (error != 0) return refuse(error == EADDRNOTAVAIL ? "this machine has no such address" : std::strerror(error));
  return {};
}

Result<void> check_mount_point(const std::string& directory, const Config& config, const std::string& file,
                               bool imports) {
  if (auto program = find_program("mount.kinfs"); !program) return pass(std::move(program));
  if (::access("/dev/fuse", R_OK | W_OK) != 0) {
    return fail(Errc::kRefused, fmt::format("cannot mount without /dev/fuse: {}; run `modprobe fuse`, give the device "
                                            "to this container, or leave --mount out",
                                            std::strerror(errno)));
  }
  if (::geteuid() != 0 && !find_program("fusermount3")) {
    return fail(Errc::kRefused, "cannot mount without root, because fusermount3 is missing; install the package fuse3");
  }
  if (const auto outer = share_around(directory); !outer.empty()) {
    return fail(
        Errc::kRefused,
        fmt::format(
            "cannot mount at {0}: it lies in the shared folder {1}, and shares cannot lie in each other. Choose a "
            "place outside; to share files of {1}, move them there, and add --import",
            printable(directory), printable(outer)));
  }
  const bool is_ready = kinfs::fs::is_closed_mount_point(config.socket, directory) &&
                        (path_exists(config.data_dir + "/FORMAT") || !kinfs::fs::has_early_files(directory));
  auto why = is_ready ? "" : obstacle_to_mounting(directory, imports);
  for (const auto& own : {config.data_dir, config.socket, config.key_file, config.log_file, file}) {
    if (own.empty() || !(lies_in(own, directory) || lies_in(directory, own))) continue;
    why = fmt::format("kinfsd needs {} for itself. Leave --mount out", own);
  }
  if (why.empty()) return {};
  return fail(Errc::kRefused,
              fmt::format("cannot mount at {}: {}, or name another directory with --mount", directory, why));
}

Result<void> check_data_dir(const std::string& path) {
  const auto refuse = [&](const char* why) {
    return fail(Errc::kRefused, fmt::format("{} cannot be the data directory: {}; name another one with --data-dir",
                                            printable(path), why));
  };
  if (printable(path) != path) return refuse("its path has unprintable characters");
  if (mount_above(path)) return refuse("it lies in a mount of kinfs");
  for (const auto& other : instances()) {
    const auto config = load_config(other.config_file);
    const bool is_own = other.name == own_instance_name();
    if (!is_own && config && (lies_in(path, config->data_dir) || lies_in(config->data_dir, path)))
      return refuse(("it overlaps that of the share " + other.name).c_str());
  }
  std::error_code ignored;
  if (path_exists(path) && !std::filesystem::is_directory(path, ignored)) return refuse("it is a file");
  return {};
}

Result<void> check_import(const std::string& directory, const std::string& aside, const std::string& data_dir) {
  const auto refuse = [&](const std::string& why) {
    return fail(Errc::kRefused, printable(fmt::format("cannot import {}: {}", directory, why)));
  };
  if (directory == "/") return refuse("it holds the system; name a folder below it");
  if (const auto there = kinfs::fs::mounted_at(directory);
      there && there->type != kinfs::fs::kMountType && there->type != "autofs")
    return fail(Errc::kRefused, advice_for_top_of_disk(directory, data_dir));
  for (const auto& mount : kinfs::fs::mount_table()) {
    if (!(mount.directory + "/").starts_with(directory + "/")) continue;
    return refuse(
        fmt::format("{} is a mount point; unmount it, and take it out of /etc/fstab for now", mount.directory));
  }
  if (!path_exists(directory)) return refuse("there is no such folder; check the name, or leave --import out");
  if (path_exists(aside))
    return refuse(aside +
                  " may hold the only whole copy of the files of an unfinished import; move them back into the folder, "
                  "and remove the empty rest");
  if (path_exists(directory + "/.kinfs"))
    return refuse("kinfs needs the name .kinfs in it for the history; rename that");
  if (::access(folder_above(directory).c_str(), W_OK) != 0) {
    return refuse("you may not rename it; mount at an empty folder instead, and copy the files in");
  }
  return {};
}

int listening_error(std::string host, std::uint16_t port) {
  if (host == "*") host = "0.0.0.0";
  if (host.starts_with('[')) host = host.substr(1, host.size() - 2);
  addrinfo hints{};
  hints.ai_flags = AI_NUMERICHOST;
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  if (::getaddrinfo(host.c_str(), std::to_string(port).c_str(), &hints, &found) != 0) return 0;
  int error = 0;
  if (const int fd = ::socket(found->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0); fd >= 0) {
    const int on = 1, off = 0;  // both as ZeroMQ sets them
    ::setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    if (found->ai_family == AF_INET6) ::setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof off);
    if (::bind(fd, found->ai_addr, found->ai_addrlen) != 0 || ::listen(fd, 1) != 0) error = errno;
    ::close(fd);
  }
  ::freeaddrinfo(found);
  return error;
}

std::uint16_t unused_port() {
  auto port = parse_address(Config().listen)->second;
  std::set taken{port};
  for (const auto& one : instances()) {
    if (const auto config = load_config(one.config_file)) taken.insert(parse_address(config->listen)->second);
  }
  while (taken.contains(port) || listening_error("*", port) == EADDRINUSE) ++port;
  return port;
}

bool can_listen_on_ipv6() { return static_cast<bool>(Descriptor(::socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0))); }

bool is_foreign_address(const std::string& address) {
  const auto parsed = parse_address(address);
  return parsed && listening_error(parsed->first, 0) == EADDRNOTAVAIL;
}

}  // namespace kinfs::daemon
