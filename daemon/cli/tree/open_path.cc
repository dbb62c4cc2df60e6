#include "daemon/cli/tree/open_path.h"

#include <dirent.h>
#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "daemon/cli/common/session.h"

namespace kinfs::daemon {

tl::unexpected<Error> failure_at(const char* verb, const std::string& path) {
  const int error = errno;
  const auto code = error == ENOENT ? Errc::kNotFound : error == EHOSTUNREACH ? Errc::kUnavailable : Errc::kRefused;
  return fail(code, fmt::format("cannot {} {}: {}", verb, printable(path), std::strerror(error)));
}

Result<OpenPath> OpenPath::folder(const std::string& path, const std::string& shown) {
  const int fd = ::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (fd < 0) return failure_at("open", path);
  return OpenPath(fd, shown.empty() ? path : shown);
}

Result<OpenPath> OpenPath::open(const std::string& name, int flags) const {
  const int fd = ::openat(fd_.get(), name.c_str(), flags | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC, 0600);
  if (fd < 0) return failure_at("open", path_of(name));
  return OpenPath(fd, path_of(name));
}

Result<OpenPath> OpenPath::open_folder(const std::string& name) const { return open(name, O_RDONLY | O_DIRECTORY); }

Result<OpenPath> OpenPath::parent() const {
  auto above = open_folder("..");
  if (above) above->path_.resize(path_.rfind('/'));
  return above;
}

Result<struct stat> OpenPath::status(const std::string& name) const {
  struct stat st {};
  if (::fstatat(fd(), name.c_str(), &st, AT_SYMLINK_NOFOLLOW | AT_EMPTY_PATH) != 0)
    return failure_at("look at", path_of(name));
  return st;
}

Result<std::vector<std::string>> OpenPath::names() const {
  dirent** entries = nullptr;
  const int count = ::scandirat(fd(), ".", &entries, nullptr, nullptr);
  if (count < 0) return failure_at("list", path_);
  std::vector<std::string> out;
  for (int i = 0; i < count; ++i) {
    const std::string_view name = entries[i]->d_name;
    if (name != "." && name != "..") out.emplace_back(name);
    std::free(entries[i]);
  }
  std::free(static_cast<void*>(entries));
  std::sort(out.begin(), out.end());
  return out;
}

}  // namespace kinfs::daemon
