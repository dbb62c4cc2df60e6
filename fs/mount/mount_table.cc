#include "fs/mount/mount_table.h"

#include <libmount.h>
#include <sys/sysmacros.h>

#include <cstdio>
#include <cstdlib>
#include <fstream>
#include <memory>
#include <utility>

namespace kinfs::fs {

std::optional<std::string> Mounted::option(std::string_view name) const {
  std::optional<std::string> out;
  auto copy = options;
  char *rest = copy.data(), *key = nullptr, *value = nullptr;
  for (std::size_t key_size = 0, size = 0; mnt_optstr_next_option(&rest, &key, &key_size, &value, &size) == 0;) {
    if (std::string_view(key, key_size) == name) out = std::string_view(value, size);
  }
  return out;
}

/// Each line gets a table of its own, because libmount takes the format of a whole table from its first line.
std::optional<Mounted> mount_in_line(std::string line) {
  // libmount would search all disks for the device behind exactly this source.
  if (const auto at = line.find(" /dev/root ", line.find(" - ")); at != std::string::npos)
    line.insert(at + 1, "/dev/..");
  line += '\n';
  const std::unique_ptr<FILE, int (*)(FILE*)> stream(::fmemopen(line.data(), line.size(), "r"), std::fclose);
  const std::unique_ptr<libmnt_table, void (*)(libmnt_table*)> table(mnt_new_table(), mnt_unref_table);
  if (!stream || !table || mnt_table_parse_stream(table.get(), stream.get(), "") != 0) return std::nullopt;
  libmnt_fs* found = nullptr;
  if (mnt_table_first_fs(table.get(), &found) != 0) {
    // libmount refuses a comment in place of the last numbers of fstab, but systemd mounts such a line.
    const auto comment = line.find('#');
    return comment == std::string::npos ? std::nullopt : mount_in_line(line.substr(0, comment));
  }
  const auto text = [found](auto field) { return field(found) != nullptr ? field(found) : ""; };
  Mounted out{text(mnt_fs_get_fstype), "", text(mnt_fs_get_target), 0, text(mnt_fs_get_source),
              text(mnt_fs_get_options)};
  if (mnt_fs_is_kernel(found) == 0) return out;
  out.device = std::to_string(major(mnt_fs_get_devno(found))) + ':' + std::to_string(minor(mnt_fs_get_devno(found)));
  out.user = static_cast<uid_t>(std::strtoul(out.option("user_id").value_or("").c_str(), nullptr, 10));
  return out;
}

std::vector<Mounted> mounts_in(const std::string& file) {
  std::vector<Mounted> out;
  std::ifstream lines(file);
  for (std::string line; std::getline(lines, line);) {
    if (auto mount = mount_in_line(line)) out.push_back(std::move(*mount));
  }
  return out;
}

std::vector<Mounted> mount_table(const std::string& process) { return mounts_in("/proc/" + process + "/mountinfo"); }

std::optional<Mounted> mounted_at(const std::string& directory, const std::string& process) {
  std::optional<Mounted> topmost;
  for (auto& mount : mount_table(process)) {
    if (mount.directory == directory) topmost = std::move(mount);
  }
  return topmost;
}

bool enlarge_read_ahead(const std::string& directory, std::size_t bytes) {
  const auto mounted = mounted_at(directory);
  if (!mounted) return false;
  std::ofstream setting("/sys/class/bdi/" + mounted->device + "/read_ahead_kb");
  setting << bytes / 1024 << '\n';
  return static_cast<bool>(setting.flush());
}

}  // namespace kinfs::fs
