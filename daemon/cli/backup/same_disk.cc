#include "daemon/cli/backup/same_disk.h"

#include <fmt/format.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include <algorithm>
#include <filesystem>
#include <set>

#include "daemon/cli/common/process.h"
#include "fs/mount/mount_table.h"

namespace kinfs::daemon {
namespace {

std::string first_line_of(const std::filesystem::path& file) {
  const auto text = read_small(file);
  return text.substr(0, text.find('\n'));
}

std::string device_number(dev_t device) { return fmt::format("{}:{}", major(device), minor(device)); }

/// Collects the names of all that a path is stored on: devices as MAJOR:MINOR, and pools of ZFS.
class DisksBelow {
 public:
  explicit DisksBelow(const std::string& path) { add_path(path); }
  const std::set<std::string>& names() const { return names_; }

 private:
  void add_path(std::filesystem::path path);
  void add_device(const std::string& number);

  std::set<std::string> names_;
};

void DisksBelow::add_path(std::filesystem::path path) {
  struct stat st {};
  while (::stat(path.c_str(), &st) != 0 && path.has_relative_path()) path = path.parent_path();
  add_device(device_number(st.st_dev));
  // Each subvolume and dataset has a number of its own, so only its mount names the disk.
  std::error_code ignored;
  auto folder = std::filesystem::canonical(path, ignored);
  while (folder.has_relative_path() && !fs::mounted_at(folder)) folder = folder.parent_path();
  const auto mount = fs::mounted_at(folder);
  if (!mount) return;
  add_device(mount->device);
  if (mount->type == "zfs") names_.insert("pool " + mount->source.substr(0, mount->source.find('/')));
  if (mount->source.starts_with("/dev/") && ::stat(mount->source.c_str(), &st) == 0 && S_ISBLK(st.st_mode))
    add_device(device_number(st.st_rdev));
}

void DisksBelow::add_device(const std::string& number) {
  if (!names_.insert(number).second) return;
  const std::filesystem::path device = "/sys/dev/block/" + number;
  std::error_code ignored;
  if (exists(device / "partition", ignored)) add_device(first_line_of(device / "../dev"));
  for (const auto& lower : std::filesystem::directory_iterator(device / "slaves", ignored))
    add_device(first_line_of(lower.path() / "dev"));
  // The name may be that of a removed file, or of one in another mount namespace.
  if (const auto image = first_line_of(device / "loop/backing_file"); std::filesystem::is_regular_file(image, ignored))
    add_path(image);
}

}  // namespace

bool share_a_disk(const std::string& one, const std::string& other) {
  const DisksBelow first(one), second(other);
  return std::ranges::any_of(first.names(), [&](const std::string& name) { return second.names().contains(name); });
}

}  // namespace kinfs::daemon
