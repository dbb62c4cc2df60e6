#include "daemon/cli/backup/backup_sources.h"

#include <fmt/format.h>
#include <unistd.h>

#include <filesystem>
#include <set>

#include "daemon/cli/common/host_status.h"
#include "daemon/cli/common/mounts.h"
#include "daemon/cli/common/user_mounts.h"
#include "daemon/cli/common/volume_lookup.h"
#include "daemon/cli/history/instant.h"
#include "daemon/cli/local/ignored_files.h"
#include "daemon/cli/local/local_calls.h"
#include "daemon/cli/setup/folders.h"
#include "daemon/cli/setup/umount.h"
#include "daemon/cli/tree/file_attributes.h"
#include "fs/mount/kept_ids.h"
#include "fs/past/control.h"
#include "fs/past/hidden_files.h"
#include "storage/base/whole_file.h"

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

/// Returns the directory of a mount of each volume that has one outside of `mounts_folder`.
Result<std::map<std::string, std::string>> usual_mounts(Status& status, const std::string& socket,
                                                        const std::string& mounts_folder) {
  add_mount_status(status, socket);
  for (const auto& problem : status.problems) {
    if (problem.kind == Problem::Kind::kMount && !problem.subject.starts_with(mounts_folder + "/"))
      return fail(Errc::kUnavailable, problem.way_out);
  }
  std::map<std::string, std::string> out;
  for (const auto& mount : items_of(status.mounts)) {
    if (mount.directory.starts_with(mounts_folder + "/")) continue;
    auto top = OpenPath::folder(mount.directory);  // this starts an automount
    if (!top) return pass(std::move(top));
    if (is_top_of_volume(*top)) out.try_emplace(volume_at(mount.directory), mount.directory);
  }
  for (const auto& [directory, mount] : user_mounts(socket)) {
    if (out.contains(mount.volume)) continue;
    return fail(Errc::kUnavailable,
                fmt::format("{} is not mounted; mount it, or give it up with `kinfs umount`", printable(directory)));
  }
  if (out.empty()) return fail(Errc::kUnavailable, "kinfs is not mounted on this host; run: kinfs mount home DIR");
  return out;
}

/// Returns the options that give a private mount the owners which the mount at `directory` shows, each after a comma.
/// Root leaves out those that show one owner for all: it can read the files without them.
std::string owner_options_of(const std::string& directory) {
  const auto mounted = fs::mounted_at(directory);
  const auto processes = mounted ? mount_processes_of(*mounted) : std::vector<MountProcess>();
  std::string out;
  for (const auto& one :
       processes.empty() ? std::vector<std::string>() : fs::id_options_in(processes.back().arguments)) {
    if (::geteuid() != 0 || one.find("map=") != std::string::npos) out += "," + one;
  }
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

BackupSources::BackupSources(std::string socket, const std::string& mounts_folder)
    : socket_(std::move(socket)),
      folder_(absolute_path(mounts_folder)),
      root_(folder_ + "/" + kInstantFolder),
      hidden_(folder_ + "/" + kHiddenFolder) {}

BackupSources::~BackupSources() {
  tops_.clear();
  mounts_.reset();
  clear_root();
  (void)release_instant();  // else the daemon does that a minute later
}

/// Returns whether the instant has lasted until now.
bool BackupSources::release_instant() {
  const auto instant = std::exchange(instant_, std::nullopt);
  return instant && Session::open(socket_).and_then([&](Session open) { return end_instant(open, *instant); });
}

/// A command that was killed has left its mounts.
void BackupSources::clear_root() const {
  const auto is_below = [this](const fs::Mounted& one) { return one.directory.starts_with(root_ + "/"); };
  auto all = fs::mount_table();
  for (; !all.empty(); all.pop_back()) {
    if (is_below(all.back()) && unmount(all.back().directory, /*detach=*/true)) ::rmdir(all.back().directory.c_str());
  }
  std::error_code ignored;
  if (std::ranges::none_of(fs::mount_table(), is_below)) std::filesystem::remove_all(root_, ignored);
}

/// A volume must not cover files of another one. And only root can mount inside of a read-only mount.
bool BackupSources::can_mount_at(const std::string& path) const {
  const auto directory = root_ + path;
  if (std::ranges::none_of(tops_, [&](const OpenPath& top) { return directory.starts_with(top.path() + "/"); }))
    return true;
  std::error_code error;
  return ::geteuid() == 0 && std::filesystem::canonical(directory, error) == directory &&
         std::filesystem::is_directory(directory, error) && std::filesystem::is_empty(directory, error);
}

/// Takes volumes with the paths of their usual mounts, or with none, and gives each its path in the backup.
Result<void> BackupSources::mount_volumes(const Status& status, std::vector<BackupContents::Volume>& volumes) {
  std::ranges::sort(volumes, {}, &BackupContents::Volume::path);  // a mount may lie in another one
  auto& mounts = mounts_.emplace();
  for (auto& volume : volumes) {
    const auto usual = volume.path;
    const auto options = fmt::format("backup,instant={:x},socket={},host={}{}", instant_.value_or(0), socket_,
                                     status.node.name, usual.empty() ? "" : owner_options_of(usual));
    if (usual.empty() || !can_mount_at(usual)) volume.path = fmt::format("{}/{}", folder_, volume.name);
    if (!usual.empty() && volume.path != usual) displaced_.push_back(fmt::format("{} is at {}", usual, volume.path));
    auto top = mounts.mount(volume.name, root_ + volume.path, options).and_then([&] {
      return OpenPath::folder(root_ + volume.path);
    });
    if (!top) return pass(std::move(top));
    if (description_of(*top).value_or(settle::Folder()).hides_owners())
      lacking_.push_back(volume.path + " (the owners of its files, since the mount shows one owner for all)");
    tops_.push_back(std::move(*top));
    paths_.push_back(volume.path);
  }
  return {};
}

/// restic follows a symbolic link on the way to a path. So the hidden files get a place outside of their volume, and
/// no restore of that volume puts them among the others.
Result<void> BackupSources::add_hidden_files(const BackupContents::Volume& volume) {
  const auto past = OpenPath::folder(fmt::format("{}{}/{}", root_, volume.path, fs::kPastFolder));
  auto names = past.and_then(&OpenPath::names);
  if (!names) return pass(std::move(names));
  const auto link = hidden_ + "/" + volume.name;
  for (const auto& name : *names) {
    if (name != fs::kMissingSnapshotsFolder) {
      paths_.push_back(fmt::format("{}/{}", link, name));
      continue;
    }
    auto missing = past->open_folder(name).and_then(&OpenPath::names);
    if (!missing) return pass(std::move(missing));
    for (const auto& one : *missing)
      lacking_.push_back(fmt::format("the snapshot {} of {}, of which parts are missing", one, volume.path));
  }
  if (auto made = make_folders(root_ + hidden_, 0700); !made) return made;
  if (::symlink(past->path().c_str(), (root_ + link).c_str()) != 0) return failure_at("make", root_ + link);
  return {};
}

void BackupSources::note_local_files(const BackupContents::Volume& volume, const std::string& host) {
  for (const auto& folder : volume.folders) {
    const auto path = volume.path + folder.path;
    const auto about = OpenPath::folder(root_ + path).and_then(description_of).value_or(settle::Folder());
    for (const auto& holder : about.holders()) {
      if (about.is_top() && holder != host) lacking_.push_back(fmt::format("{} (the local files of {})", path, holder));
    }
  }
}

/// restic saves the folders above each path too, and a restore to "/" gives their attributes to the real ones.
void BackupSources::copy_folders_above() const {
  std::set<std::string> above;
  for (const auto& path : paths_) {
    for (auto folder = folder_above(path); folder.size() > 1; folder = folder_above(folder)) above.insert(folder);
  }
  const auto root = OpenPath::folder(root_).and_then([](const OpenPath& open) { return open.status(); });
  Keeping keeping(Keep::kWhatDiskCan);
  for (const auto& folder : above) {
    const auto real = OpenPath::folder(folder), copy = OpenPath::folder(root_ + folder);
    const auto st = copy.and_then([](const OpenPath& open) { return open.status(); });
    if (!real || !st || !root || st->st_dev != root->st_dev || !copy_attributes(*real, *copy, keeping)) continue;
    // The copy of a user who is not root belongs to that user, who must be able to remove it.
    if (::geteuid() != 0) ::fchmod(copy->fd(), copy->status().value_or(*st).st_mode | S_IRWXU);
  }
}

Result<void> BackupSources::open(Status status) {
  if (status.own_copy.first_copy_percent < 100 || (status.node.roaming && status.database.incomplete != 0))
    return fail(Errc::kUnavailable,
                "this host is still being given names and small files; `kinfs sync` waits for them");
  clear_root();
  auto usual = usual_mounts(status, socket_, folder_);
  if (!usual) return pass(std::move(usual));
  auto session = Session::open(socket_);
  auto names = session.and_then([](Session& open) { return file_volumes(open); });
  if (!names) return pass(std::move(names));
  std::vector<BackupContents::Volume> volumes;
  for (const auto& name : *names) volumes.push_back({name, usual->contains(name) ? usual->at(name) : ""});
  auto instant = take_instant(*session, mounted_through(socket_));
  if (!instant) return pass(std::move(instant));
  instant_ = *instant;
  auto contents = mount_volumes(status, volumes).and_then([&] { return BackupContents::of(volumes, root_, status); });
  if (!contents) return pass(std::move(contents));
  for (const auto& volume : contents->volumes) {
    if (auto added = add_hidden_files(volume); !added) return added;
    note_local_files(volume, status.node.name);
  }
  add_unarrived(status, lacking_);
  const auto text = contents->file_text();
  contents_bytes_ = text.size();
  paths_.push_back(folder_ + "/" + kContentsFile);
  return write_whole_file(root_ + paths_.back(), text, 0600).map([this] { copy_folders_above(); });
}

Result<void> BackupSources::end() {
  for (const auto& top : tops_) {
    const auto then = top.status();
    const auto now = OpenPath::folder(top.path()).and_then([](const OpenPath& again) { return again.status(); });
    if (!then || !now || then->st_dev != now->st_dev)
      return fail(Errc::kUnavailable, printable(top.path()) + " was unmounted or has failed during the backup");
  }
  if (release_instant()) return {};
  return fail(Errc::kUnavailable, "kinfsd has stopped during the backup, so it may lack files; run it again");
}

void BackupSources::print_notes() const {
  print_paths("These volumes are mounted inside of another one, so the backup has them at a path of their own",
              displaced_);
  print_paths("This host does not have these, so the backup lacks them", lacking_);
}

}  // namespace kinfs::daemon
