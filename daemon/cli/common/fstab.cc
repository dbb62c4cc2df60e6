#include "daemon/cli/common/fstab.h"

#include <mntent.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <sstream>
#include <vector>

#include "daemon/base/config.h"
#include "daemon/cli/common/process.h"
#include "storage/base/whole_file.h"

namespace kinfs::daemon {
namespace {

struct FstabLine {
  std::string text;
  std::string directory, socket;  // empty unless the line mounts kinfs
  FstabMount mount;
};

FstabLine parse_fstab_line(const std::string& text) {
  FstabLine out{text};
  auto input = text + "\n";
  FILE* stream = ::fmemopen(input.data(), input.size(), "r");
  if (stream == nullptr) return out;
  std::vector<char> buffer(input.size() + 1);
  mntent entry{};
  const bool is_entry = ::getmntent_r(stream, &entry, buffer.data(), static_cast<int>(buffer.size())) != nullptr;
  (void)std::fclose(stream);
  if (!is_entry || std::string_view(entry.mnt_type) != "kinfs") return out;
  std::string socket = kDefaultSocket;
  std::istringstream options(entry.mnt_opts);
  for (std::string option; std::getline(options, option, ',');) {
    if (option.starts_with("socket=")) socket = option.substr(option.find('=') + 1);
  }
  const bool is_wanted =
      ::hasmntopt(&entry, "noauto") == nullptr || ::hasmntopt(&entry, "x-systemd.automount") != nullptr;
  return {text, absolute_path(entry.mnt_dir), absolute_path(socket), {entry.mnt_fsname, is_wanted}};
}

Result<std::vector<FstabLine>> read_fstab() {
  constexpr std::size_t kMostFstabBytes = 16 << 20;
  return read_whole_file(kFstab, kMostFstabBytes).map([](const std::string& text) {
    std::vector<FstabLine> out;
    std::istringstream lines(text);
    for (std::string line; std::getline(lines, line);) out.push_back(parse_fstab_line(line));
    return out;
  });
}

}  // namespace

std::map<std::string, FstabMount> fstab_directories(const std::string& socket) {
  std::map<std::string, FstabMount> out;
  for (const auto& line : read_fstab().value_or(std::vector<FstabLine>())) {
    if (line.socket == socket) out[line.directory] = line.mount;
  }
  return out;
}

bool is_in_fstab(const std::string& directory) {
  const auto lines = read_fstab();
  return lines && std::ranges::count(*lines, directory, &FstabLine::directory) != 0;
}

bool fstab_decides(const std::string& socket, const std::string& volume, const std::string& directory) {
  const auto mounts_it = [&](const auto& line) { return line.second.is_wanted && line.second.volume == volume; };
  return is_in_fstab(directory) || std::ranges::any_of(fstab_directories(absolute_path(socket)), mounts_it);
}

Result<void> comment_out_in_fstab(const std::string& directory) {
  auto lines = read_fstab();
  if (!lines) return pass(std::move(lines));
  std::string text;
  for (const auto& line : *lines) text += (line.directory == directory ? "# " : "") + line.text + "\n";
  std::error_code error;
  const auto file = std::filesystem::canonical(kFstab, error);
  struct stat st {};
  if (::stat(file.c_str(), &st) != 0) return file_error("cannot look at", kFstab, errno);
  return write_whole_file(file, text, st.st_mode & ACCESSPERMS);
}

}  // namespace kinfs::daemon
