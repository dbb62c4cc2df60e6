#include "daemon/cli/common/host_status.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <poll.h>
#include <signal.h>
#include <sys/syscall.h>
#include <sys/vfs.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <map>
#include <set>

#include "cluster/core/layout/layout.h"
#include "daemon/base/config.h"
#include "daemon/cli/common/conflict_search.h"
#include "daemon/cli/common/fstab.h"
#include "daemon/cli/common/mounts.h"
#include "daemon/cli/common/process.h"
#include "daemon/cli/common/user_mounts.h"
#include "daemon/cli/common/volume_lookup.h"
#include "fs/mount/mount_note.h"
#include "fs/mount/mount_table.h"
#include "storage/base/user_paths.h"

namespace kinfs::daemon {
namespace {

constexpr int kMountPatienceMs = 5000;

using MountState = Status::Mount::State;

struct MountVerdict {
  const char* words;    // {0} is the directory, {1} the command that mounts it
  const char* trouble;  // null: it needs no attention
};

MountVerdict verdict_of(MountState state) {
  switch (state) {
    case MountState::kUp:
      return {"{0}", nullptr};
    case MountState::kOnDemand:
      return {"{0}, at the first access", nullptr};
    case MountState::kFailed:
      return {"{0} could not be mounted at the last access. `systemctl status {0}` says why; `ls {0}` tries again",
              "has failed"};
    case MountState::kDead:
      return {
          "{0} has failed: its processes are gone, and programs get errors there. Run `umount -l {0}`, then mount "
          "it again",
          "has failed"};
    case MountState::kSilent:
      return {"{0} does not answer: check whether its process mount.kinfs is stopped, and read its log",
              "does not answer"};
    case MountState::kMissing:
      break;
  }
  return {"{0} is not mounted, so files that are put there are not shared. `{1}` mounts it, or says why it cannot",
          "is not mounted"};
}

/// Asks the mount for the size of its disk, which needs no other host. A child asks, because the call may never return.
MountState ask_mount(const std::string& directory) {
  const pid_t child = ::fork();
  if (child == 0) {
    ::close_range(0, ~0U, 0);  // a child that hangs must not keep a pipe of this command open
    struct statfs disk {};
    ::_exit(::statfs(directory.c_str(), &disk) != 0 && errno == ENOTCONN ? 1 : 0);
  }
  if (child < 0) return MountState::kSilent;
  pollfd end{static_cast<int>(::syscall(SYS_pidfd_open, child, 0)), POLLIN, 0};
  ::poll(&end, 1, kMountPatienceMs);
  if (end.fd >= 0) ::close(end.fd);
  int status = 0;
  if (::waitpid(child, &status, WNOHANG) == child) return status == 0 ? MountState::kUp : MountState::kDead;
  ::kill(child, SIGKILL);
  return MountState::kSilent;
}

/// The table of mounts shows an automount alike before its first attempt and after one that failed.
MountState ask_systemd(const std::string& directory) {
  std::string words;
  const auto code = run_program({"/usr/bin/systemctl", "is-failed", directory}, kMountPatienceMs, &words);
  return code && *code == 0 && words.starts_with("failed") ? MountState::kFailed : MountState::kOnDemand;
}

bool is_disabled(const UserMount& mount) {
  std::string words;
  return !mount.unit.empty() &&
         run_program({"/usr/bin/systemctl", mount.is_own ? "--user" : "--system", "is-enabled", mount.unit},
                     kMountPatienceMs, &words) &&
         words.starts_with("disabled");
}

using UserMounts = std::map<std::string, UserMount>;

/// /etc/fstab has the last word on a host with root. A volume that is mounted elsewhere is not missed either.
UserMounts mounts_beside_fstab(const std::string& socket) {
  auto out = user_mounts(socket);
  std::erase_if(out, [&](const auto& one) {
    const auto& mount = one.second;
    if (mount.is_own) return false;
    if (::access((one.first + kImportSuffix).c_str(), F_OK) == 0) return false;
    return !mount.is_wanted || fstab_decides(socket, mount.volume, one.first) ||
           (!fs::mounted_at(one.first) && mounted_volumes(socket).contains(mount.volume));
  });
  return out;
}

std::string mount_command(const std::string& socket, const std::string& directory, const UserMounts& of_user) {
  const auto found = of_user.find(directory);
  if (found == of_user.end()) return "mount " + pasteable(directory);
  const auto& mount = found->second;
  if (!mount.unit.empty()) return fmt::format("systemctl{} restart {}", mount.is_own ? " --user" : "", mount.unit);
  return fmt::format("{} mount {} {}{}", kinfs_command(socket), pasteable(mount.volume), pasteable(directory),
                     mount.options.empty() ? "" : " -o " + pasteable(mount.options));
}

std::map<std::string, MountState> states_of_mounts(const std::string& socket, const UserMounts& of_user) {
  std::map<std::string, kinfs::fs::Mounted> topmost;
  for (const auto& mount : kinfs::fs::mount_table()) topmost[mount.directory] = mount;
  const auto listed = fstab_directories(socket);
  std::map<std::string, MountState> out;
  std::map<std::string, MountState> by_device;
  for (const auto& [directory, mount] : topmost) {
    if (mount.type == "autofs" && listed.contains(directory)) out[directory] = ask_systemd(directory);
    if (!is_kinfs(mount)) continue;
    const auto note = kinfs::fs::read_mount_note(mount);
    const bool is_named = listed.contains(directory) || of_user.contains(directory);
    if (!is_named && !(note && absolute_path(note->socket) == socket)) continue;
    if (!by_device.contains(mount.device)) by_device[mount.device] = ask_mount(directory);
    out[directory] = by_device[mount.device];
  }
  for (const auto& [directory, line] : listed) {
    if (line.is_wanted) out.try_emplace(directory, MountState::kMissing);
  }
  for (const auto& [directory, mount] : of_user) {
    if (!out.contains(directory) && !is_disabled(mount)) out[directory] = MountState::kMissing;
  }
  return out;
}

/// Returns the first names in `folder`, in brackets; empty if this user may not list it.
std::string names_in(const std::string& folder) {
  constexpr std::size_t kMostNamed = 5;
  auto names = kinfs::fs::paths_beginning(folder + "/");
  const bool has_more = names.size() > kMostNamed;
  names.resize(std::min(names.size(), kMostNamed));
  for (auto& name : names) name = pasteable(name.substr(folder.size() + 1));
  return names.empty() ? "" : fmt::format(" ({}{})", fmt::join(names, ", "), has_more ? " and more" : "");
}

/// Returns a problem for each place with files that were meant for the mount, and are not in it.
std::vector<Problem> files_outside(const std::string& socket, const std::string& directory, MountState state,
                                   const UserMounts& of_user) {
  std::vector<Problem> out;
  const auto add = [&out](const std::string& place, const std::string& words, const std::string& way_out) {
    out.push_back({Problem::Kind::kFilesOutside, place, fmt::format("{}; {}", words, way_out), way_out});
  };
  if (state == MountState::kMissing && has_early_files(directory)) {
    const bool takes_them_in =
        of_user.contains(directory) && of_user.at(directory).is_own && !kinfs::fs::looks_closed(directory);
    add(directory, fmt::format("the files in {} are not shared{}", directory, names_in(directory)),
        takes_them_in ? "the mount takes them in when it starts"
                      : "mount it, which puts them into a folder beside it, and move them in from there");
  }
  if (state != MountState::kMissing && kinfs::fs::hides_early_files(socket, directory)) {
    add(directory, fmt::format("the mount {} hides files that were saved before it was up", directory),
        "unmount it, move them away as root, mount it, and move them in");
  }
  for (const auto& folder : early_folders(directory)) {
    add(folder,
        fmt::format("the files in {} were saved before the mount was up, and are not shared{}", folder,
                    names_in(folder)),
        fmt::format("move them into {}, and remove the folder", directory));
  }
  if (const auto originals = directory + kImportSuffix; ::access(originals.c_str(), F_OK) == 0)
    add(originals, fmt::format("the import of {} is not done", originals),
        "if it has stopped, run the same command again");
  return out;
}

std::string mount_words(MountState state, const std::string& directory, const std::string& command) {
  return printable(fmt::format(fmt::runtime(verdict_of(state).words), directory, command));
}

/// Only root and the user of the mount can tell, and only they can switch it.
bool runs_replaced_program(const std::string& directory) {
  const auto mount = kinfs::fs::mounted_at(directory);
  const auto note = mount ? kinfs::fs::read_mount_note(*mount) : std::nullopt;
  std::error_code hidden;
  return note && std::filesystem::read_symlink(fmt::format("/proc/{}/exe", note->server), hidden)
                     .native()
                     .ends_with(" (deleted)");
}

}  // namespace

std::string kinfs_command(const std::string& socket) {
  return of_instance("kinfs", " --share ") + (socket == usual_socket() ? "" : " --socket " + pasteable(socket));
}

void add_mount_status(Status& status, const std::string& socket) {
  auto& all = status.mounts.emplace();
  const auto of_user = mounts_beside_fstab(socket);
  for (const auto& [directory, state] : states_of_mounts(absolute_path(socket), of_user)) {
    const auto command = mount_command(socket, directory, of_user);
    all.push_back({directory, state});
    if (state == MountState::kMissing) all.back().command = command;
    if (state == MountState::kUp && runs_replaced_program(directory)) {
      status.notices.emplace(items_of(status.notices))
          .push_back(fmt::format("the mount {} still runs a program that has been replaced; `{} upgrade` switches it, "
                                 "and so does a reboot",
                                 printable(directory), kinfs_command(socket)));
    }
    if (const auto* trouble = verdict_of(state).trouble) {
      auto words = fmt::format("the mount {} {}", directory, trouble);
      if (state == MountState::kMissing && of_user.contains(directory) && !of_user.at(directory).is_fixed()) {
        words += fmt::format(
            ", and not in /etc/fstab; `{} --keep` mounts it and prints its line, and `kinfs umount {}` gives it up",
            command, pasteable(directory));
      }
      status.problems.push_back({Problem::Kind::kMount, directory, words, mount_words(state, directory, command)});
    }
    std::ranges::move(files_outside(socket, directory, state, of_user), std::back_inserter(status.problems));
  }
}

void print_mounts(const Status& status, std::FILE* out) {
  for (const auto& mount : items_of(status.mounts)) {
    fmt::print(out, "mount             {}\n", mount_words(mount.state, mount.directory, mount.command.value_or("")));
  }
}

bool complain_of_mounts(const std::string& socket) {
  bool has_files_outside = false;
  const auto of_user = mounts_beside_fstab(socket);
  for (const auto& [directory, state] : states_of_mounts(absolute_path(socket), of_user)) {
    if (verdict_of(state).trouble != nullptr)
      complain(mount_words(state, directory, mount_command(socket, directory, of_user)));
    for (const auto& problem : files_outside(socket, directory, state, of_user)) {
      complain(printable(problem.words));
      has_files_outside = true;
    }
  }
  return has_files_outside;
}

std::vector<std::string> gone_pins(const Status& status) {
  std::vector<std::string> out;
  for (const auto& pin : status.own_copy.pins) {
    if (!pin.found) out.push_back(pin.path);
  }
  return out;
}

std::string gone_pin_words(const std::string& path) {
  return fmt::format(
      "the pinned path {} is gone; if it was moved, `kinfs pin` its new path, or its files may leave this host; "
      "`kinfs unpin` removes the old pin",
      printable(path));
}

Result<settle::Choices> choices_in(const std::string& folder) {
  settle::Request request;
  request.mutable_choice();
  return call_mount_at(folder, request).map([](const settle::Answer& answer) { return answer.choices(); });
}

void show_own_choices(Status& status, const std::vector<std::string>& mounts) {
  auto& copy = status.own_copy;
  if (!status.hides_paths() || (copy.pins.empty() && copy.evictions.empty())) return;
  copy.pins = copy.evictions = {};
  std::set<std::string> volumes;
  for (const auto& mount : mounts) {
    const auto volume = volume_at(mount);
    const auto choices = choices_in(mount);  // it may be closed to this user
    if (!choices || !volumes.insert(volume).second) continue;
    for (const auto& one : choices->all()) {
      (one.is_eviction() ? copy.evictions : copy.pins)
          .push_back({fs::path_prefix_of(volume) + (one.path().empty() ? "/" : one.path()), one.is_found()});
    }
  }
}

void add_pin_status(Status& status) {
  std::vector<std::string> mounts;
  for (const auto& mount : items_of(status.mounts)) {
    if (mount.state == MountState::kUp) mounts.push_back(mount.directory);
  }
  show_own_choices(status, mounts);
  status.gone_pins = gone_pins(status);
  for (const auto& path : *status.gone_pins)
    status.problems.push_back(
        {Problem::Kind::kGonePin, path, gone_pin_words(path), "`kinfs pin` its new path, and `kinfs unpin` this one"});
}

void add_unsent_files(Status& status) {
  if (status.only_here == 0) return;
  auto& unsent = status.unsent;
  settle::Request request;
  request.set_unsent(true);
  std::set<std::string> volumes;
  for (const auto& mount : items_of(status.mounts)) {
    if (mount.state != MountState::kUp || volumes.contains(volume_at(mount.directory))) continue;
    const auto answer = call_mount_at(mount.directory, request);
    settle::UnsentFiles found;
    // The mount may be closed to this user. The status tells of the changes all the same.
    if (!answer || !found.ParseFromString(answer->text())) continue;
    volumes.insert(volume_at(mount.directory));
    unsent.files += found.count();
    unsent.at_least |= found.has_more();
    for (const auto& path : found.paths()) {
      if (unsent.paths.size() < Status::Unsent::kMostNamed) unsent.paths.push_back(mount.directory + path);
    }
  }
}

std::string withheld_words(const Status& status) {
  const auto count = status.withheld;
  if (count == 0) return {};
  constexpr std::size_t kMostNamed = 10;
  const auto& paths = status.withheld_paths;
  std::string names;
  for (std::size_t i = 0; i < std::min(paths.size(), kMostNamed); ++i)
    names += (i == 0 ? ": " : ", ") + pasteable(paths[i]);
  if (paths.size() > kMostNamed) names += " and more";
  return fmt::format(
      "changes that came from a stolen host stay on this host alone ({} in all){}. Other hosts do not show "
      "a folder "
      "that it made. Your own changes all stay here too if it has changed a folder that some user cannot read. `kinfs "
      "accept -n --all` "
      "lists the paths; check each, then share it with `kinfs accept PATH`",
      count, names);
}

std::string size_limit_words(std::size_t hosts) {
  if (hosts <= cluster::kMostTeamHosts) return {};
  return fmt::format(
      "Files are made for up to {} hosts. Each change of a file goes to all {}, so saves and the history get slower "
      "with each further host. Keys have no such limit.",
      cluster::kMostTeamHosts, hosts);
}

}  // namespace kinfs::daemon
