#include "fs/mount/mount_point.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include <algorithm>
#include <cerrno>
#include <climits>
#include <filesystem>
#include <optional>
#include <sstream>

#include "fs/mount/mount_table.h"
#include "storage/base/bytes.h"
#include "storage/base/printable.h"
#include "storage/base/user_paths.h"
#include "storage/base/whole_file.h"

namespace kinfs::fs {
namespace {

constexpr const char* kEarlySuffix = ".kinfs-early-";
constexpr mode_t kPermitMode = S_IWUSR | S_IXUSR;  // a MountPermit that was killed leaves it

mode_t closed_mode() { return ::geteuid() == 0 ? S_IRWXU : 0; }

/// A folder that nothing is mounted on, held so that the owner of the folder above cannot swap it for a link.
struct BareFolder {
  Descriptor fd;
  struct stat st {};

  static std::optional<BareFolder> open(const std::string& directory) {
    if (mounted_at(directory)) return std::nullopt;
    BareFolder out{Descriptor(::open(directory.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC))};
    std::error_code error;
    if (!out.fd || std::filesystem::read_symlink(path_of(out.fd), error) != directory ||
        ::fstat(out.fd.get(), &out.st) != 0)
      return std::nullopt;
    // A mount may have begun just now. And the rights of a folder in kinfs would change on all hosts.
    const auto device = fmt::format("{}:{}", major(out.st.st_dev), minor(out.st.st_dev));
    const auto is_shared = [&](const Mounted& mount) {
      return mount.device == device && mount.type.starts_with(kMountType);
    };
    if (std::ranges::any_of(mount_table(), is_shared)) return std::nullopt;
    return out;
  }
  static std::string path_of(const Descriptor& folder) { return fmt::format("/proc/self/fd/{}", folder.get()); }
  bool is_closed() const {
    return st.st_uid == ::geteuid() && (st.st_mode & ACCESSPERMS & ~kPermitMode) == (closed_mode() & ~kPermitMode);
  }
  bool set_mode(mode_t mode) const { return ::chmod(path_of(fd).c_str(), mode) == 0; }
  /// Only root changes the owner.
  bool set(uid_t uid, gid_t gid, mode_t mode) const {
    return (::geteuid() != 0 || ::chown(path_of(fd).c_str(), uid, gid) == 0) && set_mode(mode);
  }
};

struct ClosedRecord {
  uid_t uid = ::geteuid();
  gid_t gid = ::getegid();
  mode_t mode = 0755;
  ino_t inode = 0;
  bool hides_files = false;
  std::string directory;

  std::string text() const {
    return fmt::format("{} {} {:o} {} {:d}\n{}", uid, gid, mode, inode, hides_files, directory);
  }
  static std::optional<ClosedRecord> read(const std::string& file) {
    struct stat st {};
    // A user who may write beside the socket must not make root give folders away.
    const bool is_trusted = ::lstat(file.c_str(), &st) == 0 && (st.st_uid == 0 || st.st_uid == ::geteuid());
    std::istringstream in(is_trusted ? read_whole_file(file, std::size_t{2} * PATH_MAX).value_or("") : "");
    ClosedRecord out;
    in >> out.uid >> out.gid >> std::oct >> out.mode >> std::dec >> out.inode >> out.hides_files;
    if (in.ignore() && std::getline(in, out.directory, '\0')) return out;
    return std::nullopt;
  }
};

std::string record_prefix(const std::string& socket) {
  std::error_code error;
  const auto whole = [&](const std::string& path) { return std::filesystem::weakly_canonical(path, error).string(); };
  const bool is_root = ::geteuid() == 0;
  std::vector<std::string> names{""};
  const auto instances = (is_root ? system_config_folder("") : user_config_folder("")) + "/instances";
  for (std::filesystem::directory_iterator it(instances, error), end; it != end; it.increment(error))
    names.push_back(it->path().filename());
  for (const auto& name : names) {
    const auto folder = is_root ? system_config_folder(name) : user_config_folder(name);
    const auto usual = is_root ? system_socket(name) : usual_socket("", name);
    if (path_exists(folder) && whole(usual) == whole(socket)) return folder + "/closed-";
  }
  return whole(socket) + ".closed-";
}

std::string record_file(const std::string& socket, const std::string& directory) {
  return record_prefix(socket) + to_hex(bytes_view(md5(directory)));
}

/// Temporary mount points come and go.
void remove_stale_records(const std::string& socket) {
  for (const auto& file : paths_beginning(record_prefix(socket))) {
    const auto record = ClosedRecord::read(file);
    if (record && !mounted_at(record->directory) && !path_exists(record->directory)) ::unlink(file.c_str());
  }
}

}  // namespace

std::vector<std::string> paths_beginning(const std::string& prefix) {
  std::vector<std::string> out;
  std::error_code error;
  const auto folder = prefix.substr(0, prefix.rfind('/') + 1);
  for (std::filesystem::directory_iterator it(folder, error), end; it != end; it.increment(error)) {
    if (it->path().native().starts_with(prefix)) out.push_back(it->path());
  }
  std::ranges::sort(out);
  return out;
}

bool looks_closed(const std::string& directory) {
  const auto folder = BareFolder::open(directory);
  return folder && folder->is_closed();
}

bool is_closed_mount_point(const std::string& socket, const std::string& directory) {
  // Root has other folders of mode 700, such as /root.
  return looks_closed(directory) && (::geteuid() != 0 || ClosedRecord::read(record_file(socket, directory)));
}

bool has_early_files(const std::string& directory) {
  const auto folder = ::geteuid() != 0 ? BareFolder::open(directory) : std::nullopt;
  const bool is_unreadable = folder && folder->is_closed();
  if (is_unreadable) folder->set_mode(S_IRUSR);
  std::error_code error;
  const bool has_files = std::filesystem::directory_iterator(directory, error) != std::filesystem::directory_iterator();
  if (is_unreadable) folder->set_mode(closed_mode());
  return has_files;
}

std::vector<std::string> early_folders(const std::string& directory) {
  return paths_beginning(directory + kEarlySuffix);
}

Result<std::string> set_early_files_aside(const std::string& directory) {
  for (int number = 1;; ++number) {
    auto aside = fmt::format("{}{}{}", directory, kEarlySuffix, number);
    std::error_code error;
    if (std::filesystem::exists(std::filesystem::symlink_status(aside, error))) continue;
    std::filesystem::rename(directory, aside, error);
    if (error) {
      return fail(Errc::kRefused,
                  fmt::format("{} is not empty, and cannot be renamed: {}; move its files away, and mount again",
                              printable(directory), error.message()));
    }
    if (::geteuid() != 0 && looks_closed(aside)) ::chmod(aside.c_str(), S_IRWXU);
    return aside;
  }
}

bool hides_early_files(const std::string& socket, const std::string& directory) {
  return ClosedRecord::read(record_file(socket, directory)).value_or(ClosedRecord{}).hides_files;
}

Result<void> close_mount_point(const std::string& socket, const std::string& directory) {
  auto folder = BareFolder::open(directory);
  if (!folder) return {};  // autofs covers it, or it is shared
  const auto file = record_file(socket, directory);
  const auto earlier = ClosedRecord::read(file);
  auto record = folder->is_closed() ? earlier.value_or(ClosedRecord{})
                                    : ClosedRecord{folder->st.st_uid, folder->st.st_gid, folder->st.st_mode & ALLPERMS};
  record.directory = directory;
  record.hides_files = has_early_files(directory);
  if (record.hides_files && set_early_files_aside(directory)) {
    record.hides_files = false;
    if (::mkdir(directory.c_str(), closed_mode()) != 0 || !(folder = BareFolder::open(directory)))
      return file_error("cannot make", directory, errno);
  }
  record.inode = folder->st.st_ino;
  Result<void> noted;
  if (!earlier || earlier->text() != record.text()) {
    remove_stale_records(socket);
    noted = write_whole_file(file, record.text(), 0644);
  }
  if (!folder->is_closed() && !folder->set(0, 0, closed_mode())) return file_error("cannot close", directory, errno);
  return noted;
}

Result<void> open_mount_points(const std::string& socket, const std::string& directory) {
  const auto open_one = [](const ClosedRecord& record) -> Result<void> {
    const auto folder = BareFolder::open(record.directory);
    if (!folder || !folder->is_closed() || (record.inode != 0 && folder->st.st_ino != record.inode)) return {};
    if (folder->set(record.uid, record.gid, record.mode)) return {};
    return file_error("cannot give the earlier owner and mode to", record.directory, errno);
  };
  Result<void> done;
  for (const auto& file : paths_beginning(directory.empty() ? record_prefix(socket) : record_file(socket, directory))) {
    const auto record = ClosedRecord::read(file);
    if (!record || mounted_at(record->directory)) continue;
    const auto opened = open_one(*record);
    if (opened) ::unlink(file.c_str());
    if (!opened) done = opened;
  }
  // A user may have had no place for the record.
  return done && is_closed_mount_point(socket, directory) ? open_one({.directory = directory}) : done;
}

MountPermit::MountPermit(const std::string& directory) {
  auto folder = ::geteuid() != 0 ? BareFolder::open(directory) : std::nullopt;
  if (folder && folder->is_closed() && folder->set_mode(kPermitMode)) folder_ = std::move(folder->fd);
}

MountPermit::~MountPermit() {
  if (folder_) ::chmod(BareFolder::path_of(folder_).c_str(), closed_mode());
}

}  // namespace kinfs::fs
