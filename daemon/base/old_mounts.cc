#include "daemon/base/old_mounts.h"

#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <fstream>

#include "storage/base/user_paths.h"
#include "storage/base/whole_file.h"
#include "storage/disk/data_directory.h"
#include "storage/model/format.h"

namespace kinfs::daemon {
namespace {

/// Compares the folders, because a daemon that has stopped leaves no socket. A container has its own below `root`.
bool names_socket(const std::string& root, const std::filesystem::path& theirs, const std::filesystem::path& ours) {
  std::error_code error;
  const auto folder = (path_exists(root) ? root : "") + theirs.parent_path().string();
  return theirs.filename() == ours.filename() && std::filesystem::equivalent(folder, ours.parent_path(), error);
}

/// `process` is a folder of /proc. A mount.kinfs with one thread serves nothing: it guards, or waits for this daemon.
bool serves_mount_of(const std::string& process, const std::string& socket) {
  std::ifstream words(process + "/cmdline");
  std::string word;
  struct stat threads {};
  constexpr nlink_t kLinksOfOneThread = 3;
  if (!std::getline(words, word, '\0') || std::filesystem::path(word).filename() != "mount.kinfs" ||
      ::stat((process + "/task").c_str(), &threads) != 0 || threads.st_nlink <= kLinksOfOneThread)
    return false;
  auto theirs = threads.st_uid == ::geteuid() ? usual_socket(kDefaultSocket, "") : kDefaultSocket;
  while (std::getline(words, word, '\0')) {
    constexpr std::string_view kOption = "socket=";
    const auto at = word.rfind(kOption);
    if (at != std::string::npos) theirs = word.substr(0, word.find(',', at)).substr(at + kOption.size());
  }
  return names_socket(process + "/root", theirs, socket);
}

}  // namespace

std::set<pid_t> old_mounts(const Config& config) {
  std::set<pid_t> out;
  if (stored_format(config.data_dir).value_or(kFormatNumber) == kFormatNumber) return out;
  std::error_code error;
  for (std::filesystem::directory_iterator it("/proc", error), end; it != end; it.increment(error)) {
    if (serves_mount_of(it->path(), config.socket)) out.insert(std::stoi(it->path().filename()));
  }
  for (std::filesystem::directory_iterator it("/run", error), end; it != end; it.increment(error)) {
    if (!it->path().string().starts_with("/run/kinfs-mount.")) continue;  // see fs/mount/mount_note.h
    std::ifstream note(it->path());
    pid_t guardian = 0, server = 0;
    std::string socket;
    if (!(note >> guardian >> server >> std::ws) || !std::getline(note, socket, '\0')) continue;
    const bool is_hidden = ::getpgid(server) >= 0 && !path_exists(fmt::format("/proc/{}", server));
    if (is_hidden && names_socket("", socket, config.socket)) out.insert(server);
  }
  return out;
}

Result<void> check_no_old_mount(const Config& config) {
  const auto mounts = old_mounts(config);
  if (mounts.empty()) return {};
  return fail(Errc::kRefused, fmt::format("a mount of an older release still runs (process {}), so {} was not changed; "
                                          "reboot, or {}",
                                          *mounts.begin(), config.data_dir, kFinishUpgrade));
}

}  // namespace kinfs::daemon
