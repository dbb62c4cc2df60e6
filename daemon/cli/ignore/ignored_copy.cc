#include "daemon/cli/ignore/ignored_copy.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/fsuid.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>
#include <vector>

#include "daemon/cli/ignore/git_index.h"
#include "daemon/cli/ignore/ignore_file.h"
#include "fs/format/exclude_lines.h"
#include "storage/base/printable.h"
#include "storage/base/whole_file.h"

namespace kinfs::daemon {
namespace {

/// Whether the ignore files of the working tree `top` name the path `below`, or a folder on the way to it.
bool is_ignored_by_git(const std::filesystem::path& top, const std::filesystem::path& below, bool is_folder) {
  const auto excludes = excludes_of_git(top);
  std::vector<std::pair<std::size_t, IgnoreFile>> files;  // with the bytes of their folders in the path
  for (const auto& one : excludes.files) files.emplace_back(0, read_exclude_file(one).value_or(IgnoreFile{}));
  std::string path;
  for (const auto& name : below) {
    files.emplace_back(path.size(), read_ignore_file(top / path / ".gitignore").value_or(IgnoreFile{}));
    path += name;
    bool is_ignored = false;
    for (const auto& [bytes, file] : files) {
      const auto verdict = file.ignores(path.substr(bytes), is_folder || path != below, excludes.folds_case);
      is_ignored = verdict.value_or(is_ignored);
    }
    if (is_ignored) return true;
    path += '/';
  }
  return false;
}

/// Returns 0 or an errno.
int append_to_exclude(const std::filesystem::path& file, const std::string& lines) {
  ::mkdir(file.parent_path().c_str(), 0777);
  const Descriptor opened(::open(file.c_str(), O_WRONLY | O_APPEND | O_CREAT | O_NONBLOCK | O_CLOEXEC, 0666));
  const bool is_done = opened.get() >= 0 && ::write(opened.get(), lines.data(), lines.size()) == std::ssize(lines) &&
                       ::fsync(opened.get()) == 0;
  return is_done ? 0 : errno;
}

Result<void> exclude_copy(const std::filesystem::path& top, const std::string& name, const std::string& copy) {
  const auto file = exclude_file_of_git(top);
  struct stat git {};
  if (::lstat((top / ".git").c_str(), &git) != 0) return failure_at("read", top / ".git");
  // These two change this thread alone, and only for root.
  const auto gid = ::setfsgid(git.st_gid), uid = ::setfsuid(git.st_uid);
  const int error =
      append_to_exclude(file, "\n# kinfs: a copy of an ignored file\n" + fs::exclude_pattern_for(copy) + '\n');
  ::setfsuid(static_cast<uid_t>(uid));
  ::setfsgid(static_cast<gid_t>(gid));
  if (error == 0) return {};
  return fail(
      Errc::kRefused,
      fmt::format("git ignores {}, but would add its copy, and {} cannot be written ({}); add the line \"{}\" "
                  "to .gitignore first",
                  printable(name), printable(file), std::strerror(error), printable(fs::exclude_pattern_for(copy))));
}

}  // namespace

std::optional<std::filesystem::path> working_tree_of(std::filesystem::path here) {
  for (std::error_code failed; !path_exists(here / ".git/HEAD") && !is_regular_file(here / ".git", failed);
       here = here.parent_path()) {
    if (here == here.parent_path()) return std::nullopt;
  }
  return here;
}

Result<void> ignore_copy_too(const OpenPath& folder, const std::string& name, const std::string& copy, bool is_folder) {
  std::error_code failed;
  const auto here = std::filesystem::canonical(folder.path(), failed);
  const auto top = working_tree_of(here);
  if (!top) return {};
  const auto below = (here / name).lexically_relative(*top);
  if (!is_ignored_by_git(*top, below, is_folder) || is_ignored_by_git(*top, below.parent_path() / copy, is_folder))
    return {};
  // People force single files in. Their copies are no secret.
  if (tracked_by_git(*top).value_or(std::set<std::string>()).contains(below)) return {};
  return exclude_copy(*top, name, copy);
}

Result<void> ignore_copy(const OpenPath& folder, const std::string& name, const std::string& copy) {
  std::error_code failed;
  const auto top = working_tree_of(std::filesystem::canonical(folder.path(), failed));
  return top ? exclude_copy(*top, name, copy) : Result<void>();
}

}  // namespace kinfs::daemon
