#include "daemon/cli/setup/folders.h"

#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <set>

#include "daemon/cli/common/process.h"
#include "daemon/cli/common/progress.h"
#include "storage/base/whole_file.h"

namespace kinfs::daemon {

std::string folder_above(const std::string& path) { return std::filesystem::path(path).parent_path().string(); }

bool lies_in(const std::string& path, const std::string& folder) {
  const auto whole = absolute_path(path), above = absolute_path(folder);
  return above == "/" || whole == above || whole.starts_with(above + "/");
}

bool lies_in_a_home(const std::string& path) {
  return lies_in(path, "/home") || lies_in(path, "/root") || lies_in(path, "/run/user");
}

Result<void> make_folders(const std::string& path, mode_t mode) {
  if (const auto above = folder_above(path); above != path && !path_exists(above)) {
    if (auto made = make_folders(above, mode); !made) return made;
  }
  if (::mkdir(path.c_str(), mode) == 0 || errno == EEXIST) return {};
  return fail(Errc::kRefused, fmt::format("cannot make {}: {}", printable(path), std::strerror(errno)));
}

Result<std::vector<std::string>> data_entries(const std::string& path) {
  std::vector<std::string> names;
  std::error_code error;
  for (std::filesystem::directory_iterator it(path, error), end; it != end; it.increment(error)) {
    if (it->path().filename() != "lost+found") names.push_back(it->path().filename());
  }
  if (error && error != std::errc::no_such_file_or_directory) {
    return fail(Errc::kRefused, fmt::format("cannot list {}: {}", printable(path), error.message()));
  }
  std::partition(names.begin(), names.end(), [](const std::string& name) { return name != "FORMAT"; });
  return names;
}

Result<void> rename_synced(const std::string& from, const std::string& to) {
  const int error = path_exists(to) ? EEXIST : ::rename(from.c_str(), to.c_str()) != 0 ? errno : 0;
  if (error == 0) return sync_folder_of(to);
  return fail(Errc::kRefused,
              fmt::format("cannot rename {} to {}: {}", printable(from), printable(to), std::strerror(error)));
}

Result<void> check_room_for_copy(const std::string& from, const std::string& to) {
  std::uint64_t needed = 0;
  std::set<ino_t> linked;
  std::error_code error;  // the copy itself reports what cannot be read
  for (std::filesystem::recursive_directory_iterator
           it(from, std::filesystem::directory_options::skip_permission_denied, error),
       end;
       it != end; it.increment(error)) {
    struct stat st {};
    if (::lstat(it->path().c_str(), &st) != 0 || !S_ISREG(st.st_mode)) continue;
    if (st.st_nlink == 1 || linked.insert(st.st_ino).second) needed += std::min(st.st_size, st.st_blocks * 512);
  }
  const auto room = std::filesystem::space(path_exists(to) ? to : folder_above(to), error);
  if (error || needed <= room.available) return {};
  return fail(
      Errc::kNoSpace,
      fmt::format(
          "a copy of {} needs {}, but the disk of {} has only {} free; make room, or name another disk with --data-dir",
          printable(from), bytes_words(needed), printable(to), bytes_words(room.available)));
}

}  // namespace kinfs::daemon
