#include "storage/base/whole_file.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <filesystem>

#include "storage/base/descriptor.h"

namespace kinfs {
namespace {

bool write_all(int fd, std::string_view text) {
  while (!text.empty()) {
    const auto n = ::write(fd, text.data(), text.size());
    if (n < 0) return false;
    text.remove_prefix(static_cast<std::size_t>(n));
  }
  return true;
}

tl::unexpected<Error> cannot_write(const std::string& path) {
  return fail(Errc::kIo, fmt::format("cannot write {}: {}", path, std::strerror(errno)));
}

/// Writes the text to disk under a temporary name.
Result<void> write_beside(const std::string& fresh, std::string_view text, mode_t mode) {
  const Descriptor file(::open(fresh.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, mode));
  if (file.get() < 0 || ::fchmod(file.get(), mode) != 0) return cannot_write(fresh);
  if (write_all(file.get(), text) && ::fsync(file.get()) == 0) return {};
  auto error = cannot_write(fresh);
  ::unlink(fresh.c_str());
  return error;
}

}  // namespace

Result<void> write_whole_file(const std::string& path, std::string_view text, mode_t mode) {
  const auto fresh = path + ".new";
  if (auto written = write_beside(fresh, text, mode); !written) return written;
  if (::rename(fresh.c_str(), path.c_str()) != 0) return cannot_write(path);
  return sync_folder_of(path);
}

Result<void> create_whole_file(const std::string& path, std::string_view text, mode_t mode) {
  const auto fresh = fmt::format("{}.{}", path, ::getpid());  // another process may write the same file
  ::unlink(fresh.c_str());  // left by a killed process; it may be a second name of the file at `path`
  if (auto written = write_beside(fresh, text, mode); !written) return written;
  const bool linked = ::link(fresh.c_str(), path.c_str()) == 0;
  const int error = errno;
  ::unlink(fresh.c_str());
  if (linked) return sync_folder_of(path);
  if (error == EEXIST) return fail(Errc::kExists, path + " is there already");
  errno = error;
  return cannot_write(path);
}

Result<void> sync_folder_of(const std::string& path) {
  auto folder = std::filesystem::path(path).parent_path().string();
  if (folder.empty()) folder = ".";
  const Descriptor parent(::open(folder.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (parent.get() >= 0 && ::fsync(parent.get()) == 0) return {};
  return fail(Errc::kIo, fmt::format("cannot sync {}: {}", folder, std::strerror(errno)));
}

Result<std::string> read_whole_file(const std::string& path, std::size_t limit) {
  const auto bad = [&](Errc code) { return fail(code, fmt::format("cannot read {}: {}", path, std::strerror(errno))); };
  const Descriptor file(::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK));
  if (file.get() < 0) return bad(errno == ENOENT ? Errc::kNotFound : Errc::kIo);
  std::string text;  // grows with the file, which is mostly far below the limit
  for (std::array<char, 16 << 10> piece{}; text.size() <= limit;) {
    const auto n = ::read(file.get(), piece.data(), piece.size());
    if (n < 0) return bad(Errc::kIo);
    if (n == 0) return text;
    text.append(piece.data(), static_cast<std::size_t>(n));
  }
  return fail(Errc::kTooLarge, fmt::format("{} has more than {} bytes", path, limit));
}

bool path_exists(const std::string& path) { return ::access(path.c_str(), F_OK) == 0; }

}  // namespace kinfs
