#include "daemon/cli/lab/lab_hosts.h"

#include <fmt/format.h>
#include <signal.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <map>
#include <vector>

#include "daemon/cli/common/mounts.h"
#include "daemon/cli/common/session.h"
#include "fs/mount/mount_point.h"

namespace kinfs::daemon {
namespace {

constexpr std::int64_t kEndPatienceMs = 10'000;
constexpr std::size_t kLogLines = 12;
constexpr std::uint32_t kAskMs = 1000;  // for the status of one daemon; many are asked within one deadline

tl::unexpected<Error> fail_with_log(Errc code, const std::string& words, const std::string& log) {
  const auto tail = tail_of(log, kLogLines);
  return fail(code, fmt::format("{}; the last lines of {}:\n{}", words, log, tail.empty() ? "(it is empty)" : tail));
}

/// Kills the processes of the host's mount, the guardian first: it would start the other one again.
bool kill_mount_processes(const LabHost& host) {
  return wait_until(kEndPatienceMs, [&] {
    const auto left = mount_processes_of(host.mountpoint);
    for (const auto& found : left) signal_process(found.process, SIGKILL);
    return left.empty();
  });
}

/// Detaches everything mounted at the host's mountpoint. Returns whether the mountpoint is free.
bool clear_mountpoint(const LabHost& host) {
  for (int i = 0; i < 8 && fs::mounted_at(host.mountpoint); ++i) {
    if (!unmount(host.mountpoint, /*detach=*/true)) return false;
  }
  return !fs::mounted_at(host.mountpoint);
}

Result<Status> status_of(const LabState& lab, const LabHost& host) {
  return status_at(lab.file(host, "kinfsd.sock"), kAskMs);
}

/// Returns the entry of host `name` in a status, if it is up there; else null.
const Status::Host* if_up(const Status& status, const std::string& name) {
  const auto found = std::ranges::find_if(status.hosts, [&](const auto& h) { return h.name == name && h.is_up(); });
  return found != status.hosts.end() ? &*found : nullptr;
}

/// Returns the reason why `host` does not see `other` as back; empty when it does. `all_are`: all hosts are up, so
/// none should still keep data for another. `whole`: `other` must also be sure that nothing is missing there.
std::string lacks(const Status& status, const std::string& host, const std::string& other, bool all_are, bool whole) {
  const auto* seen = if_up(status, other);
  if (seen == nullptr) return fmt::format("{} does not see it", host);
  if (seen->hints != 0) return fmt::format("{} still keeps {} rows and blocks for it", host, seen->hints);
  // This is the number that `other` last reported to `host`.
  const auto kept = all_are ? seen->keeps_for_others : 0;
  if (kept != 0) return fmt::format("{} has heard that it keeps {} rows and blocks for others", host, kept);
  return all_are && whole && seen->incomplete ? fmt::format("{} has heard that it may lack some data", host) : "";
}

/// Maps the name of each host that is not back to the reasons.
std::map<std::string, std::vector<std::string>> not_back(const LabState& lab, bool whole) {
  std::map<std::string, std::vector<std::string>> out;
  const bool all_are = lab.cut.empty() && std::all_of(lab.hosts.begin(), lab.hosts.end(),
                                                      [](const LabHost& host) { return runs(host.daemon); });
  for (const auto& host : lab.hosts) {
    if (!runs(host.daemon)) continue;
    const auto status = status_of(lab, host);
    if (!status) {
      out[host.name].push_back("its daemon does not answer");
      continue;
    }
    const auto away = lab.cut_from(host);
    for (const auto& other : lab.hosts) {
      if (other.name == host.name || !runs(other.daemon)) continue;
      if (std::find(away.begin(), away.end(), other.name) != away.end()) continue;
      if (auto words = lacks(*status, host.name, other.name, all_are, whole); !words.empty())
        out[other.name].push_back(words);
    }
  }
  return out;
}

}  // namespace

Result<void> start_daemon(LabState& lab, LabHost& host) {
  if (runs(host.daemon)) return {};
  auto program = find_program("kinfsd");
  if (!program) return pass(std::move(program));
  if (auto written = lab.write_config(host); !written) return written;
  const auto log = lab.file(host, "kinfsd.log");
  auto started = start_program({*program, "--config", lab.file(host, "kinfsd.toml")}, log);
  if (!started) return fail_with_log(started.error().code, started.error().text, log);
  host.daemon = *started;
  if (auto saved = lab.save(); !saved) return saved;
  bool ended = false;
  const bool answers = wait_until(kLabTimeoutMs, [&] {
    ended = !runs(host.daemon);
    return ended || status_at(lab.file(host, "kinfsd.sock"));
  });
  if (answers && !ended) return {};
  if (interrupted()) return fail(Errc::kCancelled, "interrupted");
  return fail_with_log(Errc::kInternal,
                       fmt::format("the daemon of {} {}", host.name, ended ? "ended" : "does not answer"), log);
}

Result<void> make_mountpoint(const LabHost& host) {
  if (!clear_mountpoint(host)) {
    return fail(Errc::kRefused, fmt::format("cannot unmount {}; try umount -l {}", host.mountpoint, host.mountpoint));
  }
  if (::mkdir(host.mountpoint.c_str(), 0755) != 0 && errno != EEXIST) {
    return fail(Errc::kRefused, fmt::format("cannot make {}: {}", host.mountpoint, std::strerror(errno)));
  }
  if (!kinfs::fs::has_early_files(host.mountpoint)) return {};
  std::error_code error;
  const std::filesystem::directory_iterator entry(host.mountpoint, error);
  if (error) return fail(Errc::kRefused, fmt::format("cannot mount at {}: {}", host.mountpoint, error.message()));
  if (entry == std::filesystem::directory_iterator()) return {};
  return fail(Errc::kRefused,
              fmt::format("{} lies in {} itself, not in the shared directory: move it away, then it can be mounted",
                          printable(entry->path().filename().string()), host.mountpoint));
}

Result<void> start_mount(LabState& lab, LabHost& host) {
  if (runs(host.mount)) return {};
  auto program = find_program("mount.kinfs");
  if (!program) return pass(std::move(program));
  if (auto made = make_mountpoint(host); !made) return made;
  const auto log = lab.file(host, "mount.log");
  const auto pid_file = lab.file(host, "mount.pid");
  ::unlink(pid_file.c_str());
  std::string output;
  auto code = run_program({*program, "home", host.mountpoint, "-o",
                           fmt::format("socket={},host={},client={},pidfile={},log={}", lab.file(host, "kinfsd.sock"),
                                       host.name, host.client, pid_file, log)},
                          kLabTimeoutMs, &output);
  // Read it after a failure too: a process that started too late must be ended later.
  host.mount = mount_process_in(pid_file);
  if (auto saved = lab.save(); !saved) return saved;
  if (!code) return pass(std::move(code));
  if (*code != 0) {
    const auto kind = *code == kExitUnreachable ? Errc::kUnavailable
                      : *code == kExitRefused   ? Errc::kRefused
                                                : Errc::kInternal;
    return fail_with_log(kind, fmt::format("mounting {} returned {}: {}", host.mountpoint, *code, output), log);
  }
  if (host.mount.pid == 0) {
    return fail_with_log(Errc::kInternal, fmt::format("mount.kinfs wrote no process number to {}", pid_file), log);
  }
  if (fs::mounted_at(host.mountpoint) && mount_answers(host.mountpoint, kLabTimeoutMs)) return {};
  if (interrupted()) return fail(Errc::kCancelled, "interrupted");
  return fail_with_log(Errc::kInternal, fmt::format("{} does not answer", host.mountpoint), log);
}

bool sees_all(const LabState& lab, const LabHost& host) {
  const auto status = status_of(lab, host);
  if (!status) return false;
  const auto away = lab.cut_from(host);
  return std::all_of(lab.hosts.begin(), lab.hosts.end(), [&](const LabHost& other) {
    return !runs(other.daemon) || std::find(away.begin(), away.end(), other.name) != away.end() ||
           if_up(*status, other.name) != nullptr;
  });
}

void wait_until_whole(const LabState& lab) {
  constexpr std::int64_t kFirstLookMs = 4000;
  (void)wait_until(kFirstLookMs, [&] { return not_back(lab, /*whole=*/true).empty(); });
}

Result<void> wait_until_back(const LabState& lab) {
  if (wait_until(kBackTimeoutMs, [&] { return not_back(lab, /*whole=*/true).empty(); })) return {};
  // A host with a new disk may be given data for hours, and works meanwhile.
  const auto left = not_back(lab, /*whole=*/false);
  if (left.empty()) return {};
  // If two hosts do not see each other, report the one that more of the others miss.
  std::size_t most = 0;
  for (const auto& [name, why] : left) most = std::max(most, why.size());
  std::string words;
  for (const auto& [name, why] : left) {
    if (why.size() < most) continue;
    words += fmt::format("{}{} is not back yet ({})", words.empty() ? "" : "; ", name, fmt::join(why, ", "));
  }
  return fail(Errc::kUnavailable, words);
}

Result<void> kill_daemon(LabState& lab, LabHost& host) {
  signal_process(host.daemon, SIGKILL);
  if (!wait_for_end(host.daemon, kEndPatienceMs)) {
    return fail(Errc::kInternal, fmt::format("process {} of {} still runs after SIGKILL", host.daemon.pid, host.name));
  }
  host.daemon = {};
  return lab.save();
}

Result<void> kill_mount(LabState& lab, LabHost& host) {
  // A process that waits in a request of its own mount ends only when the FUSE connection is closed. Detaching does
  // not close it; the kernel does, once the process is dead.
  if (!kill_mount_processes(host)) {
    return fail(Errc::kInternal, fmt::format("process {} of {} still runs after SIGKILL", host.mount.pid, host.name));
  }
  // Leave the dead mount in place, where every call fails: a plain directory would accept files that are not
  // shared.
  host.mount = {};
  return lab.save();
}

Result<void> end_host(LabHost& host) {
  std::string left;
  if (fs::mounted_at(host.mountpoint) && !unmount(host.mountpoint, /*detach=*/false) && !clear_mountpoint(host)) {
    left += fmt::format("{} cannot be unmounted; ", host.mountpoint);
  }
  // An unmounted process ends by itself once its last file is closed.
  const bool ended = wait_for_end(host.mount, runs(host.daemon) ? 2000 : 0) ||
                     (signal_process(host.mount, SIGTERM) && wait_for_end(host.mount, 2000));
  if (!ended && !kill_mount_processes(host)) {
    left += fmt::format("process {} does not end; ", host.mount.pid);
  }
  if (!end_process(host.daemon, kEndPatienceMs)) left += fmt::format("process {} does not end; ", host.daemon.pid);
  if (!left.empty()) return fail(Errc::kInternal, fmt::format("{}: {}", host.name, left));
  host.mount = {};
  host.daemon = {};
  return {};
}

}  // namespace kinfs::daemon
