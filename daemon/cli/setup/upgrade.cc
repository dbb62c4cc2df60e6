#include "daemon/cli/setup/upgrade.h"

#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>
#include <sstream>

#include "daemon/base/old_mounts.h"
#include "daemon/cli/common/fstab.h"
#include "daemon/cli/common/mounts.h"
#include "daemon/cli/common/user_mounts.h"
#include "daemon/cli/setup/launcher.h"
#include "daemon/cli/setup/mount_end.h"
#include "daemon/cli/setup/umount.h"
#include "fs/mount/mount_note.h"
#include "storage/base/whole_file.h"

namespace kinfs::daemon {
namespace {

/// The volume and the options of each directory that is to be mounted again.
using Remounts = std::map<std::string, std::pair<std::string, std::string>>;

bool runs_installed(const std::string& pid, const char* program) {
  std::error_code error;
  return std::filesystem::equivalent("/proc/" + pid + "/exe", find_program(program).value_or(""), error);
}

/// Fails unless this user has started the mount: root must not repeat the options of somebody else's process.
Result<std::string> options_to_repeat(const MountProcess& mount, const std::string& directory) {
  const auto folder = fmt::format("/proc/{}", mount.process.pid);
  struct stat st {};
  std::error_code error;
  if (::stat(folder.c_str(), &st) != 0 || st.st_uid != ::geteuid() ||
      !std::filesystem::read_symlink(folder + "/exe", error).filename().string().starts_with("mount.kinfs"))
    return fail(Errc::kRefused, fmt::format("user {} has mounted {}; unmount it", st.st_uid, printable(directory)));
  std::string out = "defaults", before;
  for (const auto& word : mount.arguments) {
    if (std::exchange(before, word) == "-o") out += "," + word;
    if (word.starts_with("-o") || word == "-r") out += word == "-r" ? ",ro" : "," + word.substr(2);
  }
  return out;
}

/// Returns the mounts that other programs than the installed ones serve. Fails unless all of them can end now.
Result<Remounts> outdated_mounts(const Config& config) {
  Remounts out;
  auto unseen = old_mounts(config);
  const auto served = mounted_through(config.socket);
  for (const auto& mount : fs::mount_table()) {
    if (mount.type != fs::kMountType) continue;
    const auto note = fs::read_mount_note(mount);
    const bool is_ours = note ? absolute_path(note->socket) == absolute_path(config.socket)
                              : std::ranges::count(served, mount.directory) != 0;
    const auto all = mount_processes_of(mount);
    if (!is_ours || all.empty() || runs_installed(std::to_string(all.back().process.pid), "mount.kinfs")) continue;
    auto options = options_to_repeat(all.back(), mount.directory);
    if (!options) return pass(std::move(options));
    if (auto can = check_can_unmount(mount.directory); !can) return pass(std::move(can));
    out[mount.directory] = {mount.source, *options};
    for (const auto& one : all) unseen.erase(one.process.pid);
  }
  if (unseen.empty()) return out;
  return fail(Errc::kBusy, fmt::format("process {} serves a mount that cannot be seen from here, as in a container, or "
                                       "is saving its last changes; unmount it, or wait for its end",
                                       *unseen.begin()));
}

/// Adds `ending` to the list that an unfinished run has left in `file`, and returns the whole list.
Result<Remounts> note_remounts(const std::string& file, Remounts ending) {
  std::istringstream earlier(read_small(file));
  const auto next = [&](std::string& word) { return !std::getline(earlier, word, '\0').fail(); };
  for (std::string directory, volume, options; next(directory) && next(volume) && next(options);)
    ending.try_emplace(directory, volume, options);
  std::string text;
  for (const auto& [directory, how] : ending) text += directory + '\0' + how.first + '\0' + how.second + '\0';
  return write_whole_file(file, text, 0600).map([&] { return ending; });
}

Result<void> restart_outdated_daemon(const Launcher& launcher, const Config& config) {
  if (auto alone = check_no_old_mount(config); !alone) return alone;
  const auto lock = read_small(config.data_dir + "/LOCK");  // has the number of the daemon's process
  const bool is_new = runs_installed(lock.substr(0, lock.find('\n')), "kinfsd");
  auto done = (is_new ? Result<void>() : launcher.stop(config)).and_then([&] { return launcher.start(config, true); });
  if (done) fmt::print("{}\n", is_new ? "kinfsd already runs the installed release" : "restarted kinfsd");
  return done;
}

/// Prefers systemd, because a mount that this command starts would end with its login session.
bool remount(const Launcher& launcher, const Config& config, const std::string& directory, const std::string& volume,
             const std::string& options) {
  constexpr std::int64_t kRemountMs = 120'000;
  if (has_kinfs_at(directory)) return true;
  if (fstab_directories(absolute_path(config.socket)).contains(directory)) {
    if (launcher.kind() == Launcher::Kind::kSystem)
      (void)run_program({"/usr/bin/systemctl", "start", directory}, kRemountMs);
    if (!has_kinfs_at(directory)) (void)run_program({"/bin/mount", directory}, kRemountMs);
  } else if (const auto known = user_mounts(config.socket)[directory]; !known.unit.empty() && known.volume == volume) {
    if (const auto started = launcher.start_mount(volume); !started) complain(started.error().text);
  }
  if (!has_kinfs_at(directory))
    (void)run_program({find_program("mount.kinfs").value_or(""), volume, directory, "-o", options}, kRemountMs);
  if (has_kinfs_at(directory)) fmt::print("mounted {} again\n", printable(directory));
  return has_kinfs_at(directory);
}

void name_other_releases(const Config& config) {
  constexpr std::int64_t kFirstWordsMs = 3000;
  std::map<std::string, std::string> words;  // by host
  wait_until(kFirstWordsMs, [&] {
    const auto status = daemon_status(config);
    if (!status) return false;
    words.clear();
    for (const auto& one : status->format.behind) words[one.host] = one.reason;
    for (const auto& host : status->hosts) {
      if (!host.is_up()) words.try_emplace(host.name, "does not answer, so its release is not known");
    }
    return words.size() == status->format.behind.size();
  });
  for (const auto& [host, state] : words) fmt::print("{} {}\n", printable(host), state);
}

}  // namespace

int upgrade(const UpgradeOptions& options, const std::string& socket) {
  const auto host = Launcher::of_host(options.config, socket);
  if (!host) return give_up(host.error());
  const auto& [launcher, config] = *host;
  if (options.only_asks) return old_mounts(config).empty() ? kExitAttention : kExitDone;
  const auto ending = outdated_mounts(config);
  if (!ending) return give_up({ending.error().code, ending.error().text + ". Nothing was changed"});
  const auto list = launcher.file() + ".upgrade";
  const auto remounts = note_remounts(list, *ending);
  if (!remounts) return give_up(remounts.error());
  const auto unfinished = [](int code) { return complain("the upgrade is not finished; run this again"), code; };
  int code = kExitDone;
  for (const auto& [directory, how] : *ending) {
    code = std::max(code, umount({directory, /*keeps=*/true}, config.socket));
    // Changes that could not be published are named, and are lost whatever follows.
    if (code != kExitDone && code != kExitUnreachable) return unfinished(code);
    (void)fs::close_mount_point(absolute_path(config.socket), directory);  // so no program saves beside the mount
    fmt::print("unmounted {}\n", printable(directory));
  }
  if (const auto done = restart_outdated_daemon(launcher, config); !done) return unfinished(give_up(done.error()));
  bool has_all = true;
  for (const auto& [directory, how] : *remounts) has_all &= remount(launcher, config, directory, how.first, how.second);
  if (!has_all) return unfinished(kExitRefused);
  ::unlink(list.c_str());
  name_other_releases(config);
  return code;
}

}  // namespace kinfs::daemon
