#include "daemon/cli/common/mounts.h"

#include <dirent.h>
#include <fcntl.h>
#include <fmt/format.h>
#include <signal.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <memory>
#include <set>
#include <sstream>
#include <tuple>
#include <utility>

#include "daemon/base/config.h"
#include "daemon/cli/common/session.h"
#include "fs/mount/mount_note.h"
#include "storage/base/user_paths.h"

namespace kinfs::daemon {
namespace {

std::vector<std::string> arguments_of(pid_t pid) {
  std::istringstream line(read_small(fmt::format("/proc/{}/cmdline", pid)));
  std::vector<std::string> args;
  for (std::string word; std::getline(line, word, '\0');) args.push_back(word);
  return args;
}

/// Parses the options after -o. An option without a value gets an empty one.
std::map<std::string, std::string> options_among(const std::vector<std::string>& args) {
  std::map<std::string, std::string> out;
  for (std::size_t i = 1; i < args.size(); ++i) {
    std::string options;
    if (args[i] == "-o" && i + 1 < args.size()) {
      options = args[++i];
    } else if (args[i].rfind("-o", 0) == 0) {
      options = args[i].substr(2);
    }
    std::istringstream words(options);
    for (std::string word; std::getline(words, word, ',');) {
      const auto equals = word.find('=');
      out[word.substr(0, equals)] = equals == std::string::npos ? "" : word.substr(equals + 1);
    }
  }
  return out;
}

/// Whether `theirs`, a path as process `pid` sees it, is the socket `ours`. In a container the same path may be
/// another socket. If one of the two cannot be read, compares the paths.
bool is_same_socket(pid_t pid, const std::string& theirs, const std::string& ours) {
  struct stat a {
  }, b{};
  const bool seen =
      ::stat(fmt::format("/proc/{}/root{}", pid, theirs).c_str(), &a) == 0 && ::stat(ours.c_str(), &b) == 0;
  return seen ? a.st_dev == b.st_dev && a.st_ino == b.st_ino : theirs == absolute_path(ours);
}

/// Returns the socket of a mount process that has no option socket=.
std::string unnamed_socket_of(pid_t pid) {
  struct stat st {};
  if (::stat(fmt::format("/proc/{}", pid).c_str(), &st) != 0 || st.st_uid == 0) return kDefaultSocket;
  for (const auto& mount : kinfs::fs::mount_table()) {
    const auto note = kinfs::fs::read_mount_note(mount);
    if (note && (note->server == pid || note->guardian == pid)) return note->socket;
  }
  return st.st_uid == ::geteuid() ? usual_socket(kDefaultSocket, "") : kDefaultSocket;
}

/// Follows a link in /proc. Asks no file system, so it cannot hang on one.
bool lies_on(const std::filesystem::path& link, const std::string& device) {
  struct statx st {};
  return ::statx(AT_FDCWD, link.c_str(), AT_STATX_DONT_SYNC, 0, &st) == 0 &&
         fmt::format("{}:{}", st.stx_dev_major, st.stx_dev_minor) == device;
}

}  // namespace

bool MountProcess::names(const std::string& directory) const {
  return std::find(arguments.begin() + 1, arguments.end(), directory) != arguments.end();
}

std::optional<fs::Mounted> mount_above(const std::string& path) {
  std::optional<fs::Mounted> best;
  for (auto& m : fs::mount_table()) {
    const bool within = path == m.directory || m.directory == "/" || path.rfind(m.directory + "/", 0) == 0;
    if (within && (!best || m.directory.size() >= best->directory.size())) best = std::move(m);
  }
  if (best && !is_kinfs(*best)) return std::nullopt;
  return best;
}

bool has_kinfs_at(const std::string& directory) { return is_kinfs(fs::mounted_at(directory).value_or(fs::Mounted{})); }

std::vector<MountProcess> mount_processes() {
  std::vector<MountProcess> out;
  DIR* proc = ::opendir("/proc");
  if (proc == nullptr) return out;
  const std::unique_ptr<DIR, int (*)(DIR*)> closing(proc, ::closedir);
  while (const dirent* entry = ::readdir(proc)) {
    pid_t pid = 0;
    const std::string_view name = entry->d_name;
    if (std::from_chars(name.data(), name.data() + name.size(), pid).ec != std::errc()) continue;
    auto args = arguments_of(pid);
    if (args.size() < 3 || std::filesystem::path(args[0]).filename() != "mount.kinfs") continue;
    if (auto process = process_of(pid)) out.push_back({*process, std::move(args), {}});
  }
  for (auto& found : out) found.options = options_among(found.arguments);
  return out;
}

std::vector<MountProcess> mount_processes_of(const std::string& directory) {
  std::error_code ignored;
  const auto own = std::filesystem::read_symlink("/proc/self/ns/mnt", ignored);
  auto out = mount_processes();
  std::erase_if(out, [&](const MountProcess& p) {
    if (!p.names(directory)) return true;
    // A container may have its own mount at the same path.
    const auto theirs = std::filesystem::read_symlink(fmt::format("/proc/{}/ns/mnt", p.process.pid), ignored);
    return !theirs.empty() && theirs != own;
  });
  std::sort(out.begin(), out.end(), [](const MountProcess& a, const MountProcess& b) {
    return std::tie(a.process.start, a.process.pid) < std::tie(b.process.start, b.process.pid);
  });
  return out;
}

std::vector<MountProcess> mount_processes_of(const kinfs::fs::Mounted& mount) {
  std::vector<MountProcess> out;
  const auto note = kinfs::fs::read_mount_note(mount).value_or(kinfs::fs::MountNote{});
  for (auto& found : mount_processes()) {
    const auto pid = found.process.pid;
    if (pid == note.guardian || pid == note.server) out.insert(pid == note.server ? out.end() : out.begin(), found);
  }
  return out.empty() ? mount_processes_of(mount.directory) : out;
}

std::optional<MountProcess> mount_process_of(const std::string& directory) {
  auto all = mount_processes_of(directory);
  if (all.empty()) return std::nullopt;
  return std::move(all.back());  // the process of an earlier mount may still publish
}

std::string socket_of_mount(const std::string& directory, const std::string& option) {
  const auto mount = option.empty() ? kinfs::fs::mounted_at(directory) : std::nullopt;
  if (const auto note = mount ? kinfs::fs::read_mount_note(*mount) : std::nullopt) return note->socket;
  const auto process = option.empty() ? mount_process_of(directory) : std::nullopt;
  return process && process->options.contains("socket") ? process->options.at("socket") : socket_path_of(option);
}

ProcessId mount_process_in(const std::string& pid_file) {
  std::ifstream in(pid_file);
  pid_t pid = 0;
  if (!(in >> pid)) return {};
  const auto process = process_of(pid);
  const auto args = arguments_of(pid);
  if (!process || args.empty() || std::filesystem::path(args[0]).filename() != "mount.kinfs") return {};
  return *process;
}

std::vector<std::string> mounted_through(const std::string& socket) {
  std::vector<std::string> out;
  const auto processes = mount_processes();
  const auto all = fs::mount_table();
  const auto uses_socket = [&](const MountProcess& p) {
    const auto option = p.options.find("socket");
    return is_same_socket(p.process.pid, option == p.options.end() ? unnamed_socket_of(p.process.pid) : option->second,
                          socket);
  };
  // A process whose argument is a relative path, or one with links, matches no mount by name. It may serve any
  // mount that no other process names.
  const bool serves_any = std::any_of(processes.begin(), processes.end(), [&](const MountProcess& p) {
    return uses_socket(p) &&
           std::none_of(all.begin(), all.end(), [&](const fs::Mounted& m) { return p.names(m.directory); });
  });
  for (const auto& mount : all) {
    if (!is_kinfs(mount)) continue;
    const auto here = kinfs::fs::mounted_at(mount.directory);
    const MountProcess* serves = nullptr;  // the newest, as in mount_process_of()
    for (const auto& p : processes) {
      if (!p.names(mount.directory) || (serves != nullptr && serves->process.start > p.process.start)) continue;
      const auto theirs = kinfs::fs::mounted_at(mount.directory, std::to_string(p.process.pid));
      if (here && theirs && here->device == theirs->device) serves = &p;
    }
    if (serves != nullptr ? uses_socket(*serves) : serves_any) out.push_back(mount.directory);
  }
  return out;
}

std::vector<MountPlace> places_of_device(const std::string& device) {
  std::vector<MountPlace> out;
  std::set<std::string> namespaces;
  const auto look = [&](const std::string& process) {
    std::error_code hidden;
    const auto name = std::filesystem::read_symlink(fmt::format("/proc/{}/ns/mnt", process), hidden);
    if (!hidden && !namespaces.insert(name).second) return;
    for (auto& mount : kinfs::fs::mount_table(process)) {
      if (mount.device == device) out.push_back({process, std::move(mount.directory)});
    }
  };
  look("self");
  std::error_code error;
  for (std::filesystem::directory_iterator entry("/proc", error), end; entry != end; entry.increment(error)) {
    const auto name = entry->path().filename().string();
    if (name.find_first_not_of("0123456789") == std::string::npos) look(name);
  }
  return out;
}

bool uses_device(const std::filesystem::path& process, const std::string& device) {
  const bool is_self = process.filename() == std::to_string(::getpid());
  std::error_code error;
  for (std::filesystem::directory_iterator it(process / "fd", error), end; it != end; it.increment(error)) {
    if (is_self && ::fcntl(std::stoi(it->path().filename()), F_GETFD) != 0) continue;
    if (lies_on(it->path(), device)) return true;
  }
  const auto in_maps =
      fmt::format(" {:02x}:{:02x} ", std::stoul(device), std::stoul(device.substr(device.find(':') + 1)));
  return lies_on(process / "cwd", device) || lies_on(process / "root", device) ||
         read_small(process / "maps").find(in_maps) != std::string::npos;
}

Result<void> unmount(const std::string& directory, bool detach) {
  if (::umount2(directory.c_str(), UMOUNT_NOFOLLOW | (detach ? MNT_DETACH : 0)) == 0) return {};
  if (errno == EPERM) {
    std::vector<std::string> argv = {"/usr/bin/fusermount3", "-u", "-q"};
    if (detach) argv.push_back("-z");
    argv.push_back(directory);
    std::string words;
    auto code = run_program(argv, 30'000, &words);
    if (code && *code == 0) return {};
    if (fs::mounted_at(directory)) errno = code && *code != 127 ? EBUSY : EPERM;
  }
  if (errno == EBUSY) {
    return fail(Errc::kBusy, fmt::format("{} is in use: close its files, and `cd` out of it in every shell "
                                         "(`fuser -vm {}` names them)",
                                         directory, directory));
  }
  return fail(Errc::kRefused, fmt::format("cannot unmount {}: {}", directory, std::strerror(errno)));
}

bool mount_answers(const std::string& directory, std::int64_t timeout_ms) {
  std::fflush(nullptr);
  const pid_t child = ::fork();
  if (child == 0) {
    detail::reset_signals();
    struct stat st {};
    DIR* d = ::stat(directory.c_str(), &st) == 0 ? ::opendir(directory.c_str()) : nullptr;
    errno = 0;
    ::_exit(d != nullptr && (::readdir(d) != nullptr || errno == 0) ? 0 : 1);
  }
  if (child < 0) return false;
  int status = 0;
  const bool ended = wait_until(timeout_ms, [&] { return ::waitpid(child, &status, WNOHANG) == child; });
  if (ended) return status == 0;
  // The child may be stuck in the kernel and not end even now, so do not wait for it.
  ::kill(child, SIGKILL);
  ::waitpid(child, nullptr, WNOHANG);
  return false;
}

}  // namespace kinfs::daemon
