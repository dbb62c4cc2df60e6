#include "fs/watch/watched_nodes.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <charconv>
#include <climits>
#include <fstream>
#include <optional>

#include <set>
#include "fs/mount/mount_table.h"

namespace kinfs::fs {
namespace {

/// Calls `visit` with the descriptor of `folder` and with each number in it. Returns false if it cannot be read.
template <class Visit>
bool for_each_number(const std::string& folder, Visit visit) {
  DIR* listing = ::opendir(folder.c_str());
  if (listing == nullptr) return false;
  while (const dirent* entry = ::readdir(listing)) {
    if (entry->d_name[0] >= '0' && entry->d_name[0] <= '9') visit(::dirfd(listing), std::string(entry->d_name));
  }
  ::closedir(listing);
  return true;
}

std::string link_at(int folder, const std::string& name) {
  std::array<char, PATH_MAX> target;
  const auto size = ::readlinkat(folder, name.c_str(), target.data(), target.size());
  return size < 0 ? std::string() : std::string(target.data(), static_cast<std::size_t>(size));
}

std::optional<std::uint64_t> hex_after(std::string_view line, std::string_view label) {
  const auto at = line.find(label);
  if (at == std::string_view::npos) return std::nullopt;
  std::uint64_t value = 0;
  std::from_chars(line.data() + at + label.size(), line.data() + line.size(), value, 16);
  return value;
}

/// Whether the process has a mount within kinfs whose path has the part `/name`. A container has other paths above it.
bool has_mount_through(const std::string& pid, const std::string& part) {
  const auto all = mount_table(pid);
  return std::ranges::any_of(all, [&](const Mounted& outer) {
    return outer.type == kMountType && std::ranges::any_of(all, [&](const Mounted& inner) {
             return inner.directory.starts_with(outer.directory + '/') &&
                    (inner.directory + '/').find(part + '/', outer.directory.size()) != std::string::npos;
           });
  });
}

}  // namespace

void add_watched_nodes(std::istream& fdinfo, dev_t device, WatchedNodes* out) {
  const auto in_kernel = std::uint64_t{major(device)} << 20 | minor(device);
  for (std::string line; std::getline(fdinfo, line);) {
    if (hex_after(line, " sdev:") != in_kernel) continue;
    const auto node = hex_after(line, " ino:");
    if (node) out->nodes.insert(*node);
    // The mark is for the whole file system, or the kernel has cut the number to 32 bits.
    out->all |= !node || sizeof(long) < sizeof *node;
  }
}

WatchedNodes find_watched_nodes(dev_t device) {
  WatchedNodes out;
  const bool is_root = ::geteuid() == 0;
  const bool has_proc = for_each_number("/proc", [&](int proc, const std::string& process) {
    bool is_hidden = false;
    const bool is_listed = for_each_number("/proc/" + process + "/fd", [&](int folder, const std::string& fd) {
      const auto target = link_at(folder, fd);
      is_hidden |= target.empty() && errno == EACCES;
      if (target != "anon_inode:inotify" && target != "anon_inode:[fanotify]") return;
      std::ifstream info("/proc/" + process + "/fdinfo/" + fd);
      add_watched_nodes(info, device, &out);
    });
    is_hidden |= !is_listed && errno == EACCES;
    // In a container, root may lack the right to look at other users. Only a mount of root serves these.
    struct stat owner {};
    out.all |= is_hidden && is_root && ::fstatat(proc, process.c_str(), &owner, 0) == 0 && owner.st_uid != 0;
  });
  out.all |= !has_proc;
  return out;
}

bool is_occupied(const std::string& path, bool is_directory) {
  const auto is_within = [&](const std::string& other) { return other == path || other.starts_with(path + '/'); };
  bool out = std::ranges::any_of(mount_table(), is_within, &Mounted::directory);
  if (out || !is_directory) return out;
  std::set<std::string> namespaces{link_at(AT_FDCWD, "/proc/self/ns/mnt"), ""};
  for_each_number("/proc", [&](int proc, const std::string& pid) {
    out |= is_within(link_at(proc, pid + "/cwd"));
    if (namespaces.insert(link_at(proc, pid + "/ns/mnt")).second)
      out |= has_mount_through(pid, path.substr(path.rfind('/')));
  });
  return out;
}

}  // namespace kinfs::fs
