#include "daemon/cli/setup/remounts.h"

#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <sstream>

#include "daemon/cli/common/fstab.h"
#include "daemon/cli/common/user_mounts.h"
#include "daemon/cli/setup/mount_end.h"
#include "daemon/cli/setup/umount.h"
#include "fs/mount/mount_note.h"
#include "storage/base/whole_file.h"

namespace kinfs::daemon {
namespace {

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

}  // namespace

Result<Remounts> mounts_to_end(const Config& config,
                               const std::function<bool(const std::vector<MountProcess>&)>& is_meant) {
  Remounts out;
  const auto served = mounted_through(config.socket);
  for (const auto& mount : fs::mount_table()) {
    if (mount.type != fs::kMountType) continue;
    const auto note = fs::read_mount_note(mount);
    const bool is_ours = note ? absolute_path(note->socket) == absolute_path(config.socket)
                              : std::ranges::count(served, mount.directory) != 0;
    const auto all = mount_processes_of(mount);
    if (!is_ours || all.empty() || !is_meant(all)) continue;
    auto options = options_to_repeat(all.back(), mount.directory);
    if (!options) return pass(std::move(options));
    if (auto can = check_can_unmount(mount.directory); !can) return pass(std::move(can));
    out[mount.directory] = {mount.source, *options};
  }
  return out;
}

Result<Remounts> note_remounts(const std::string& file, Remounts ending) {
  std::istringstream earlier(read_small(file));
  const auto next = [&](std::string& word) { return !std::getline(earlier, word, '\0').fail(); };
  for (std::string directory, volume, options; next(directory) && next(volume) && next(options);)
    ending.try_emplace(directory, volume, options);
  std::string text;
  for (const auto& [directory, how] : ending) text += directory + '\0' + how.first + '\0' + how.second + '\0';
  return write_whole_file(file, text, 0600).map([&] { return ending; });
}

int end_mounts(const Config& config, const Remounts& ending) {
  int code = kExitDone;
  for (const auto& [directory, how] : ending) {
    code = std::max(code, umount({directory, /*keeps=*/true}, config.socket));
    // Changes that could not be published are named, and are lost whatever follows.
    if (code != kExitDone && code != kExitUnreachable) return code;
    (void)fs::close_mount_point(absolute_path(config.socket), directory);  // so no program saves beside the mount
    fmt::print("unmounted {}\n", printable(directory));
  }
  return code;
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

}  // namespace kinfs::daemon
