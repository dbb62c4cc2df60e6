#include "daemon/cli/common/fstab.h"

#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <sstream>

#include "daemon/base/config.h"
#include "daemon/cli/common/process.h"
#include "storage/base/whole_file.h"

namespace kinfs::daemon {
namespace {

bool mounts_kinfs_at(const fs::Mounted& line, const std::string& directory) {
  return line.type == "kinfs" && absolute_path(line.directory) == directory;
}

}  // namespace

std::map<std::string, FstabMount> fstab_directories(const std::string& socket) {
  std::map<std::string, FstabMount> out;
  for (const auto& line : fs::mounts_in(kFstab)) {
    if (line.type != "kinfs" || absolute_path(line.option("socket").value_or(kDefaultSocket)) != socket) continue;
    out[absolute_path(line.directory)] = {line.source, !line.option("noauto") || line.option("x-systemd.automount")};
  }
  return out;
}

bool is_in_fstab(const std::string& directory) {
  return std::ranges::any_of(fs::mounts_in(kFstab), [&](const auto& line) { return mounts_kinfs_at(line, directory); });
}

bool fstab_decides(const std::string& socket, const std::string& volume, const std::string& directory) {
  const auto mounts_it = [&](const auto& line) { return line.second.is_wanted && line.second.volume == volume; };
  return is_in_fstab(directory) || std::ranges::any_of(fstab_directories(absolute_path(socket)), mounts_it);
}

Result<void> comment_out_in_fstab(const std::string& directory) {
  constexpr std::size_t kMostFstabBytes = 16 << 20;
  auto old = read_whole_file(kFstab, kMostFstabBytes);
  if (!old) return pass(std::move(old));
  std::string text;
  std::istringstream lines(*old);
  for (std::string line; std::getline(lines, line);)
    text += (mounts_kinfs_at(fs::mount_in_line(line).value_or(fs::Mounted{}), directory) ? "# " : "") + line + "\n";
  std::error_code error;
  const auto file = std::filesystem::canonical(kFstab, error);
  struct stat st {};
  if (::stat(file.c_str(), &st) != 0) return file_error("cannot look at", kFstab, errno);
  return write_whole_file(file, text, st.st_mode & ACCESSPERMS);
}

}  // namespace kinfs::daemon
