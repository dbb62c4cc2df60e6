#include "daemon/cli/setup/mount_end.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstdio>
#include <filesystem>

#include "daemon/cli/common/fstab.h"
#include "daemon/cli/common/instances.h"
#include "daemon/cli/common/mounts.h"
#include "daemon/cli/common/user_mounts.h"
#include "daemon/cli/setup/launcher.h"
#include "daemon/cli/setup/umount.h"
#include "storage/base/whole_file.h"

namespace kinfs::daemon {
namespace {

/// umount(2) cannot tell this, because the calling command uses the mount too.
Result<void> check_unused(const fs::Mounted& mount) {
  std::vector<std::string> users;
  std::error_code error;
  for (std::filesystem::directory_iterator it("/proc", error), end; it != end; it.increment(error)) {
    const auto pid = it->path().filename().string();
    if (pid.find_first_not_of("0123456789") != std::string::npos) continue;
    if (!uses_device(it->path(), mount.device)) continue;
    const auto line = read_small(it->path() / "cmdline");
    const auto program = std::filesystem::path(line.substr(0, line.find('\0'))).filename().string();
    if (program != "mount.kinfs") users.push_back(fmt::format("{} ({})", printable(program), pid));
  }
  if (users.empty()) return {};
  return fail(Errc::kBusy, fmt::format("{} is in use by {}; close its files, and `cd` out of it in every shell",
                                       printable(mount.directory), fmt::join(users, ", ")));
}

/// Returns the output of a program of systemd; it is empty without systemd.
std::string tell_systemd(const std::vector<std::string>& command) {
  constexpr std::int64_t kPatienceMs = 120'000;
  std::string said;
  if (path_exists("/run/systemd/system")) (void)run_program(command, kPatienceMs, &said);
  return said.substr(0, said.find('\n'));
}

void stop_automount(const std::string& directory) {
  if (fs::mounted_at(directory).value_or(fs::Mounted{}).type != "autofs") return;
  const auto unit = tell_systemd({"/usr/bin/systemd-escape", "--path", "--suffix=automount", directory});
  tell_systemd({"/usr/bin/systemctl", "stop", unit});
}

/// Returns an exit code. A line that stays harms no file, since no mount covers a folder that has files.
int take_out_of_fstab(const std::string& directory) {
  if (!is_in_fstab(directory)) return kExitDone;
  if (const auto done = comment_out_in_fstab(directory); !done) {
    complain(done.error().text + "; remove the line for " + printable(directory) + " yourself");
    return kExitAttention;
  }
  tell_systemd({"/usr/bin/systemctl", "daemon-reload"});
  fmt::print("The line for {} in {} is now a comment.\n", printable(directory), kFstab);
  return kExitDone;
}

/// This must not fail unnoticed: a user's unit would take the plain files in again.
Result<void> forget_for_boots(const std::string& socket, const std::string& directory) {
  // The directory decides about the instance, whatever the command line has said.
  for (const auto& one : instances()) {
    const auto config = load_config(one.config_file);
    if (!config || absolute_path(config->socket) != absolute_path(socket)) continue;
    if (auto chosen = choose_instance(one.name, "", InstanceBy::kAnyName); !chosen) return chosen;
    const auto kept = user_mounts(socket)[directory];
    if (kept.unit.empty()) continue;
    if (auto removed = Launcher(one.config_file).forget_mount(kept.volume); !removed) return removed;
  }
  forget_user_mounts(socket, directory);
  return fs::open_mount_points(socket, directory);
}

}  // namespace

Result<void> check_can_unmount(const std::string& directory) {
  const auto mount = fs::mounted_at(directory);
  const auto refuse = [&](const std::string& why) { return fail(Errc::kRefused, printable(directory) + " " + why); };
  if (!mount || mount->type != fs::kMountType) return refuse("is no mount of kinfs; `kinfs status` lists them");
  if (mount->user != ::geteuid())
    return refuse(fmt::format("was mounted by user {}; run this as that user", mount->user));
  for (const auto& other : fs::mount_table()) {
    if (other.directory.starts_with(directory + "/"))
      return refuse("has a mount below it; unmount " + printable(other.directory));
  }
  // The copies of the mount that services have at the same path end with it.
  for (const auto& place : places_of_device(mount->device)) {
    if (place.directory == directory) continue;
    return refuse(fmt::format("is mounted at {} too{}; end that mount first", printable(place.directory),
                              place.process == "self" ? "" : ", in the container of process " + place.process));
  }
  return check_unused(*mount);
}

Result<void> check_mount_can_end(const std::string& directory) {
  if (has_kinfs_at(directory) && is_in_fstab(directory) && ::access(kFstab, W_OK) != 0) {
    return fail(Errc::kRefused, fmt::format("{} is in {}, which this command cannot change; remove its line first",
                                            printable(directory), kFstab));
  }
  return check_can_unmount(directory);
}

Result<int> end_mount(const std::string& directory, const std::function<Result<void>()>& last_use) {
  constexpr std::int64_t kLateUserMs = 10'000;
  const auto mount = fs::mounted_at(directory).value_or(fs::Mounted{});
  if (auto can = check_mount_can_end(directory); !can) return pass(std::move(can));
  const auto socket = socket_of_mount(directory, "");
  Result<void> used = fail(Errc::kRefused, printable(directory) + " is still mounted");
  const auto while_hidden = [&] {
    stop_automount(directory);
    // A program may have come in since the check. None can come from now on.
    while (!wait_until(kLateUserMs, [&] { return (used = check_unused(mount)).has_value(); }))
      complain("waiting: " + used.error().text);
    used = last_use();
  };
  const int code = umount({directory, /*keeps=*/true, while_hidden}, socket);
  forget_interrupts();
  return used.and_then([&] { return forget_for_boots(socket, directory); }).map([&] {
    return std::max(code, take_out_of_fstab(directory));
  });
}

}  // namespace kinfs::daemon
