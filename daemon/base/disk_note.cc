#include "daemon/base/disk_note.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <linux/magic.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <filesystem>

#include "fs/mount/mount_table.h"
#include "storage/base/whole_file.h"
#include "storage/disk/data_directory.h"

namespace kinfs::daemon {
namespace {

constexpr std::size_t kMostDiskNoteBytes = 16 << 10;
constexpr const char* kLocalFilesSuffix = ".local";

/// The first one that exists counts. That of the service comes first: root may have left the other one, by a start
/// without systemd, and the service cannot correct that.
std::array<std::string, 2> disk_note_files(const Config& config) {
  return {fmt::format("/var/lib/kinfsd/{}.disk", to_hex(bytes_view(md5(config.key_file)))), config.key_file + ".disk"};
}

std::string disk_note_file(const Config& config) {
  const auto [of_service, beside_key] = disk_note_files(config);
  return path_exists(of_service) ? of_service : beside_key;
}

std::string refusal_file(const std::string& socket) { return socket + ".no-disk"; }

struct DataDisk {
  /// Most ids outlast a boot. One that does not can only cause a refusal too many, and only for an emptied directory.
  std::string id;
  std::string mount_point;  // with a slash at the end
  bool is_tmpfs = false;
};

/// Goes by devices and not by the table of mounts, in which systemd makes the data directory a mount point of its own.
std::string top_of_device(std::filesystem::path path, dev_t device) {
  struct stat above {};
  while (path.has_relative_path() && ::stat(path.parent_path().c_str(), &above) == 0 && above.st_dev == device)
    path = path.parent_path();
  return path / "";
}

/// Returns the file system on which `path` lies, or would be made.
DataDisk data_disk_at(const std::filesystem::path& path) {
  struct statvfs disk {};
  struct statfs kind {};
  struct stat folder {};
  if (::statvfs(path.c_str(), &disk) != 0 || ::statfs(path.c_str(), &kind) != 0 || ::stat(path.c_str(), &folder) != 0)
    return path.has_relative_path() ? data_disk_at(path.parent_path()) : DataDisk();
  std::error_code error;
  const auto top = top_of_device(std::filesystem::canonical(path, error), folder.st_dev);
  // Each boot makes a tmpfs anew, so only its place identifies it.
  if (kind.f_type == TMPFS_MAGIC) return {.id = "tmpfs " + to_hex(top), .mount_point = top, .is_tmpfs = true};
  return {fmt::format("{:x}", disk.f_fsid != 0 ? disk.f_fsid : folder.st_dev), top};
}

std::string empty_disk_advice(const Config& config) {
  return fmt::format(
      "Mount the disk, and start kinfsd again. If the disk is new or gone for good, {}. If each boot formats it, set "
      "node.scratch_disk = true",
      config.by_invitation
          ? "run `kinfs invite` on another host, and `kinfs replace-disk CODE` here; if there is no "
            "other host, run `kinfs reset`"
          : "run `truncate -s 0 " + disk_note_file(config) + "` first; any other hosts then fill the directory");
}

/// Whether /etc/fstab names a file system for this path that is not mounted.
bool awaits_disk(const std::string& path) {
  std::error_code error;
  const auto place = std::filesystem::weakly_canonical(path, error) / "";
  const auto mounted = data_disk_at(path).mount_point;
  return std::ranges::any_of(fs::mounts_in(fs::kFstab), [&](const fs::Mounted& line) {
    const auto point = (std::filesystem::path(line.directory) / "").string();
    const bool is_bound = line.option("bind").has_value();  // its device may be that of the folder above
    return !is_bound && point.size() > mounted.size() && place.native().starts_with(point);
  });
}

/// Earlier releases wrote no note. But a host that has joined has had data, unless its setup is still going on. A host
/// of a fixed list needs no setup, so it may be new; an empty note says that it is.
bool may_have_had_data(const Config& config) {
  if (config.by_invitation) {
    return !config.members.empty() && !path_exists(config.file + kUnfinishedSuffix) &&
           !path_exists(config.data_dir + "/" + kFoundingFile);
  }
  return awaits_disk(config.data_dir) && !path_exists(disk_note_file(config));
}

std::string refusal_without_note(const Config& config) {
  const auto can_be_written = [](const std::string& file) {
    return ::access(std::filesystem::path(file).parent_path().c_str(), W_OK) == 0;
  };
  if (!may_have_had_data(config) || path_exists(config.data_dir + "/FORMAT")) return "";
  if (config.scratch_disk || data_disk_at(config.data_dir).is_tmpfs) return "";
  // Such a host never gets a note, and could never have its directory filled again.
  if (std::ranges::none_of(disk_note_files(config), can_be_written)) return "";
  return fmt::format("the data disk is missing, or was emptied: {} has no data, although {}. {}", config.data_dir,
                     config.by_invitation ? "this host has run before" : "/etc/fstab names a disk for it",
                     empty_disk_advice(config));
}

/// Returns why the daemon must not start; empty if it may.
std::string disk_refusal(const Config& config, const DataDisk& noted) {
  const auto now = data_disk_at(config.data_dir);
  if (now.id == noted.id || (config.scratch_disk && now.mount_point == noted.mount_point)) return "";
  if (!path_exists(config.data_dir + "/FORMAT")) {
    return fmt::format("the data disk is missing: {} has no data, and lies on another file system than before. {}",
                       config.data_dir, empty_disk_advice(config));
  }
  // Releases without notes wrote no such mark either. So this is no copy of the noted data, which it hides.
  const bool lies_on_top = now.mount_point != noted.mount_point && now.mount_point.starts_with(noted.mount_point);
  if (lies_on_top && !config.by_invitation && !path_exists(config.data_dir + "/db/SYNCED")) {
    return fmt::format(
        "kinfsd has run without the disk at {}, which now hides what was saved in {} meanwhile. Unmount it, and get "
        "these "
        "files with `kinfs export`. Then mount it again, and remove {}",
        now.mount_point, config.data_dir, disk_note_file(config));
  }
  std::error_code error;
  const auto place = std::filesystem::canonical(config.data_dir, error) / "";
  if (!place.native().starts_with(noted.mount_point) || now.mount_point.starts_with(noted.mount_point)) return "";
  return fmt::format(
      "the data disk is missing: nothing is mounted at {}, so the data in {} may be an old copy. Mount the disk, and "
      "start kinfsd again. If you have moved the data there, remove {} first",
      noted.mount_point, config.data_dir, disk_note_file(config));
}

std::string disk_note_head(const Config& config, ByteView public_key) {
  return fmt::format("{}\n{}\n{}\n", to_hex(public_key), config.cluster_id, config.data_dir);
}

}  // namespace

Result<void> check_data_disk(const Config& config, ByteView public_key) {
  ::unlink(refusal_file(config.socket).c_str());
  const auto head = disk_note_head(config, public_key);
  const auto note = read_whole_file(disk_note_file(config), kMostDiskNoteBytes).value_or("");
  auto words = note.empty() ? refusal_without_note(config) : "";
  if (note.starts_with(head)) {
    const auto disk = note.substr(head.size());
    words = disk_refusal(config, {disk.substr(0, disk.find('\n')), disk.substr(disk.find('\n') + 1)});
  }
  if (words.empty()) return {};
  // The log has these words too, so a failure here does no harm.
  ::mkdir(std::filesystem::path(config.socket).parent_path().c_str(), 0755);
  (void)write_whole_file(refusal_file(config.socket), words, 0644);
  return fail(Errc::kRefused, words);
}

Result<void> note_data_disk(const Config& config, ByteView public_key) {
  const auto file = disk_note_file(config);
  const auto disk = data_disk_at(config.data_dir);
  const auto note = disk_note_head(config, public_key) + disk.id + "\n" + disk.mount_point;
  if (read_whole_file(file, kMostDiskNoteBytes).value_or("") == note) return {};
  auto written = write_whole_file(file, note, 0644);
  if (!written && write_whole_file(disk_note_files(config).front(), note, 0644)) return {};
  return written;
}

bool note_local_files(const Config& config, bool has_some) {
  if (has_some) {
    const int fd = ::open((disk_note_file(config) + kLocalFilesSuffix).c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0644);
    if (fd >= 0) ::close(fd);
  } else {
    for (const auto& file : disk_note_files(config)) ::unlink((file + kLocalFilesSuffix).c_str());
  }
  return has_noted_local_files(config) == has_some;
}

bool has_noted_local_files(const Config& config) {
  return std::ranges::any_of(disk_note_files(config),
                             [](const auto& file) { return path_exists(file + kLocalFilesSuffix); });
}

Result<void> forget_data_disk(const Config& config) {
  ::unlink(refusal_file(config.socket).c_str());
  for (const auto& file : disk_note_files(config)) {
    if (!path_exists(file)) continue;
    if (::unlink(file.c_str()) != 0) return file_error("cannot remove", file, errno);
    if (auto synced = sync_folder_of(file); !synced) return synced;
  }
  return {};
}

std::string missing_disk_words(const std::string& socket) {
  return read_whole_file(refusal_file(socket), kMostDiskNoteBytes).value_or("");
}

}  // namespace kinfs::daemon
