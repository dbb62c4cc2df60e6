#include "daemon/cli/backup/backup_sources.h"

#include <fmt/format.h>
#include <unistd.h>

#include "daemon/cli/common/host_status.h"
#include "daemon/cli/common/mounts.h"
#include "daemon/cli/common/user_mounts.h"
#include "daemon/cli/common/volume_lookup.h"
#include "daemon/cli/local/ignored_files.h"
#include "daemon/cli/local/local_calls.h"
#include "daemon/cli/setup/folders.h"
#include "daemon/cli/setup/umount.h"

namespace kinfs::daemon {
namespace {

constexpr std::int64_t kBackupMountMs = 60'000;

/// A bind mount may show only a folder of its volume.
bool is_top_of_volume(const OpenPath& folder) {
  const auto st = folder.status();
  return st && st->st_ino == fs::kRootNode && has_kinfs_at(folder.path());
}

/// Keeps a mount point that lies in another volume, because it is a restored folder of that volume.
void remove_mount_point(const std::string& directory) {
  if (!mount_above(directory)) ::rmdir(directory.c_str());
}

/// Returns an open mount of each volume that has one outside of `mounts_folder`.
Result<std::map<std::string, OpenPath>> open_mounts(Status& status, const std::string& socket,
                                                    const std::string& mounts_folder) {
  add_mount_status(status, socket);
  for (const auto& problem : status.problems) {
    if (problem.kind == Problem::Kind::kMount && !problem.subject.starts_with(mounts_folder + "/"))
      return fail(Errc::kUnavailable, problem.way_out);
  }
  std::map<std::string, OpenPath> out;
  for (const auto& mount : items_of(status.mounts)) {
    if (mount.directory.starts_with(mounts_folder + "/")) continue;
    auto top = OpenPath::folder(mount.directory);  // this starts an automount
    if (!top) return pass(std::move(top));
    if (is_top_of_volume(*top)) out.try_emplace(volume_at(mount.directory), std::move(*top));
  }
  for (const auto& [directory, mount] : user_mounts(socket)) {
    if (out.contains(mount.volume)) continue;
    return fail(Errc::kUnavailable,
                fmt::format("{} is not mounted; mount it, or give it up with `kinfs umount`", printable(directory)));
  }
  if (out.empty()) return fail(Errc::kUnavailable, "kinfs is not mounted on this host; run: kinfs mount home DIR");
  return out;
}

}  // namespace

PassingMounts::~PassingMounts() {
  for (; !directories_.empty(); directories_.pop_back()) {
    (void)unmount(directories_.back(), /*detach=*/true);
    remove_mount_point(directories_.back());
  }
}

Result<void> PassingMounts::mount(const std::string& volume, const std::string& directory, const std::string& options) {
  if (fs::mounted_at(directory)) (void)unmount(directory, /*detach=*/true);  // a command that was killed has left it
  auto helper = make_folders(directory, 0700).and_then([] { return find_program("mount.kinfs"); });
  if (!helper) return pass(std::move(helper));
  directories_.push_back(directory);
  std::string words;
  auto code = run_program({*helper, volume, directory, "-o", options}, kBackupMountMs, &words);
  if (!code) return pass(std::move(code));
  if (*code == kExitDone) return {};
  return fail(Errc::kUnavailable, fmt::format("cannot mount the volume {}: {}", volume, printable_lines(words)));
}

Result<void> PassingMounts::end(const std::string& socket) {
  for (; !directories_.empty(); directories_.pop_back()) {
    if (umount({directories_.back(), /*keeps=*/true}, socket) != kExitDone)
      return fail(Errc::kUnavailable, "the last files may not be stored");
    remove_mount_point(directories_.back());
  }
  return {};
}

Result<void> BackupSources::open(Session& session, Status status, const std::string& socket,
                                 const std::string& mounts_folder) {
  const auto own_folder = absolute_path(mounts_folder);
  if (status.own_copy.first_copy_percent < 100 || (status.node.roaming && status.database.incomplete != 0))
    return fail(Errc::kUnavailable,
                "this host is still being given names and small files; `kinfs sync` waits for them");
  auto mounted = open_mounts(status, socket, own_folder);
  if (!mounted) return pass(std::move(mounted));
  auto volumes = file_volumes(session);
  if (!volumes) return pass(std::move(volumes));
  for (const auto& volume : *volumes) {
    const auto directory = fmt::format("{}/{}", own_folder, volume);
    auto top = mounted->contains(volume)
                   ? Result<OpenPath>(std::move(mounted->at(volume)))
                   : own_mounts_.mount(volume, directory, fmt::format("ro,socket={},host={}", socket, status.node.name))
                         .and_then([&directory] { return OpenPath::folder(directory); });
    if (!top) return pass(std::move(top));
    tops_.push_back(std::move(*top));
  }
  return {};
}

std::vector<std::string> BackupSources::folders() const {
  std::vector<std::string> out(tops_.size());
  std::ranges::transform(tops_, out.begin(), &OpenPath::path);
  return out;
}

Result<void> BackupSources::check_still_mounted() const {
  for (const auto& top : tops_) {
    const auto then = top.status();
    const auto now = OpenPath::folder(top.path()).and_then([](const OpenPath& again) { return again.status(); });
    if (!then || !now || then->st_dev != now->st_dev)
      return fail(Errc::kUnavailable, printable(top.path()) + " was unmounted or has failed during the backup");
  }
  return {};
}

void BackupSources::print_left_out(const Status& status) const {
  std::vector<std::string> paths;
  for (const auto& top : tops_) {
    if (description_of(top).value_or(settle::Folder()).hides_owners())
      paths.push_back(top.path() + " (the owners of its files, since the mount shows one owner for all)");
    const auto is_around = [&](const OpenPath& outer) { return &outer != &top && lies_in(top.path(), outer.path()); };
    if (std::ranges::any_of(tops_, is_around))
      paths.push_back(top.path() + " (files of the outer volume that this mount covers, if other hosts put any there)");
    (void)visit_shared_folders(OpenPath::folder(top.path()), [&](const OpenPath& folder) {
      add_unshown(folder, status.node.name, paths);
      return Result<void>();
    });
  }
  add_unarrived(status, paths);
  print_paths("This host does not show these, so the backup lacks them", paths);
}

}  // namespace kinfs::daemon
