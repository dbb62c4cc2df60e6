// See data_directory.h.
#include "storage/disk/data_directory.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <charconv>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <system_error>
#include <utility>

#include "storage/model/format.h"

namespace kinfs {
namespace {

namespace stdfs = std::filesystem;

constexpr std::string_view kFormatPrefix = "kinfs data ";
constexpr std::string_view kFormatFile = "/FORMAT";
constexpr std::string_view kCreatingFile = "/CREATING";

/// Errors that the user who starts kinfsd can correct.
tl::unexpected<Error> errno_error(std::string_view what, const std::string& path, int error) {
  const std::string reason = std::generic_category().message(error);
  if (error == EACCES || error == EPERM) {
    return fail(Errc::kAccess,
                fmt::format("{} {}: {}; it must belong to the user that runs kinfsd", what, path, reason));
  }
  if (error == EROFS) {
    const auto* of_unit = std::getenv("INVOCATION_ID") == nullptr
                              ? ""
                              : ". If the disk is writable, the service's unit does not let it write there: add the "
                                "directory as ReadWritePaths= (systemctl edit kinfsd)";
    return fail(Errc::kIo, fmt::format("{} {}: {}; {}{}", what, path, reason, kReadOnlyAdvice, of_unit));
  }
  return file_error(what, path, error);
}

Result<void> sync_directory(const std::string& path) {
  const Descriptor folder(::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!folder) return errno_error("cannot open", path, errno);
  if (::fsync(folder.get()) != 0) return errno_error("cannot sync", path, errno);
  return {};
}

Result<void> write_file_synced(const std::string& path, std::string_view text, int flags = O_CREAT | O_TRUNC) {
  const Descriptor file(::open(path.c_str(), O_WRONLY | O_CLOEXEC | flags, 0600));
  if (!file) return errno_error("cannot create", path, errno);
  const ssize_t n = ::write(file.get(), text.data(), text.size());
  if (n < std::ssize(text)) return errno_error("cannot write", path, n < 0 ? errno : ENOSPC);
  if (::fsync(file.get()) != 0) return errno_error("cannot write", path, errno);
  return {};
}

std::string format_line() { return fmt::format("{}{}\n", kFormatPrefix, kFormatNumber); }

bool exists(const std::string& path) {
  std::error_code ignored;
  return stdfs::exists(path, ignored);
}

}  // namespace

Result<void> allow_founding(const std::string& path) {
  if (auto written = write_file_synced(path + "/" + kFoundingFile, ""); !written) return written;
  return sync_directory(path);
}

Result<std::string> foreign_entry(const std::string& path) {
  const bool ours = exists(path + std::string(kFormatFile)) || exists(path + std::string(kCreatingFile));
  if (ours || !exists(path)) return std::string();
  std::error_code error;
  for (stdfs::directory_iterator it(path, error), end; !error && it != end; it.increment(error)) {
    const std::string name = it->path().filename().native();
    // lost+found belongs to a file system, at its root.
    if (name != "lost+found" && name != kFoundingFile) return name;
  }
  if (error) return errno_error("cannot list", path, error.value());
  return std::string();
}

Result<DataDirectory> DataDirectory::claim(const std::string& path) {
  std::error_code error;
  const stdfs::file_status status = stdfs::status(path, error);
  if (stdfs::exists(status) && !stdfs::is_directory(status)) {
    return fail(Errc::kFormat, path + " is not a directory: name an empty or a new one");
  }
  if (!stdfs::exists(status)) {
    stdfs::create_directories(path, error);
    if (error) return errno_error("cannot create", path, error.value());
    ::chmod(path.c_str(), 0700);
  }
  DataDirectory directory(path);
  if (!exists(path + std::string(kFormatFile)) && !exists(path + std::string(kCreatingFile))) {
    auto entry = foreign_entry(path);
    if (!entry) return pass(std::move(entry));
    if (!entry->empty()) {
      return fail(Errc::kFormat,
                  fmt::format("{} is not a kinfs data directory: it holds {} and no FORMAT file. Nothing in it was "
                              "changed; name an empty directory, or the right one",
                              path, *entry));
    }
    const std::string creating = path + std::string(kCreatingFile);
    if (auto ok = write_file_synced(creating, "not complete yet\n"); !ok) return pass(std::move(ok));
  }
  if (auto ok = directory.lock(); !ok) return pass(std::move(ok));
  if (auto ok = directory.check_format(); !ok) return pass(std::move(ok));
  return directory;
}

Result<void> DataDirectory::lock() {
  const std::string path = path_ + "/LOCK";
  lock_ = Descriptor(::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600));
  if (!lock_) return errno_error("cannot open", path, errno);
  if (::flock(lock_.get(), LOCK_EX | LOCK_NB) != 0) {
    if (errno != EWOULDBLOCK) return errno_error("cannot lock", path, errno);
    char pid[32] = {};
    if (::pread(lock_.get(), pid, sizeof pid - 1, 0) <= 0) pid[0] = '\0';
    std::string_view digits(pid);
    digits = digits.substr(0, digits.find_first_not_of("0123456789"));
    return fail(Errc::kRefused, fmt::format("{} is in use{}: stop that daemon first, or name another directory", path_,
                                            digits.empty() ? "" : fmt::format(" by process {}", digits)));
  }
  // Only for the message above: a full disk must not keep the store from being opened.
  const std::string pid = fmt::format("{}\n", ::getpid());
  if (::pwrite(lock_.get(), pid.data(), pid.size(), 0) == static_cast<ssize_t>(pid.size())) {
    return ::ftruncate(lock_.get(), static_cast<off_t>(pid.size())) == 0 ? Result<void>{}
                                                                         : errno_error("cannot write", path, errno);
  }
  return {};
}

Result<std::uint32_t> stored_format(const std::string& directory) {
  const std::string path = directory + std::string(kFormatFile);
  std::ifstream file(path, std::ios::binary);
  std::string text(64, '\0');
  file.read(text.data(), static_cast<std::streamsize>(text.size()));
  text.resize(static_cast<std::size_t>(file.gcount()));
  std::uint32_t version = 0;
  const char* const begin = text.data() + kFormatPrefix.size();
  const char* const end = text.data() + text.size();
  const bool ours = text.starts_with(kFormatPrefix);
  const auto parsed = ours ? std::from_chars(begin, end, version) : std::from_chars_result{nullptr, std::errc{}};
  if (!ours || parsed.ec != std::errc{} || parsed.ptr == end || *parsed.ptr != '\n') {
    return fail(Errc::kFormat, path +
                                   " does not name a version of kinfs: this is not a kinfs data directory, or its "
                                   "FORMAT file is damaged. Nothing was changed; name another directory");
  }
  if (version >= kOldestFormat && version <= kFormatNumber) return version;
  return fail(Errc::kFormat,
              fmt::format("{} was written in format {}, this kinfs knows format {}. Nothing was changed; use a kinfs "
                          "{} that knows it, or another directory",
                          directory, version, kFormatNumber, version > kFormatNumber ? "new enough" : "old enough"));
}

Result<void> DataDirectory::check_format() {
  fresh_ = !exists(path_ + std::string(kFormatFile));
  if (fresh_) return {};
  const auto format = stored_format(path_);
  if (!format) return tl::unexpected(format.error());
  if (*format == kFormatNumber) return {};
  // One digit changes in place, so a crash leaves either number, and a full disk needs no room.
  static_assert(kFormatNumber < 10);
  return write_file_synced(path_ + std::string(kFormatFile), format_line(), /*flags=*/0);
}

Result<void> DataDirectory::commit() {
  if (!fresh_) return {};
  const std::string path = path_ + std::string(kFormatFile);
  if (auto ok = write_file_synced(path + ".new", format_line()); !ok) return ok;
  if (::rename((path + ".new").c_str(), path.c_str()) != 0) return errno_error("cannot rename to", path, errno);
  if (auto ok = sync_directory(path_); !ok) return ok;
  ::unlink((path_ + std::string(kCreatingFile)).c_str());
  fresh_ = false;
  return {};
}

bool lacks_holes(const std::string& folder) {
  stdfs::path there = folder;
  while (::access(there.c_str(), F_OK) != 0 && there.has_relative_path()) there = there.parent_path();
  const auto fails_in = [](const Descriptor& file) {
    return file && ::fallocate(file.get(), FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0, 4096) != 0 &&
           errno == EOPNOTSUPP;
  };
  if (const Descriptor file(::open(there.c_str(), O_TMPFILE | O_WRONLY | O_CLOEXEC, 0600)); file) return fails_in(file);
  std::string name = there / ".kinfs-holes-XXXXXX";
  const int named = ::mkostemp(name.data(), O_CLOEXEC);
  if (named < 0) return false;
  const bool lacks = fails_in(Descriptor(named));
  ::unlink(name.c_str());
  return lacks;
}

bool is_on_read_only_disk(const std::string& path) {
  // Later kernels do not show it in the flags of the mount.
  return !Descriptor(::open((path + std::string(kFormatFile)).c_str(), O_WRONLY | O_CLOEXEC)) && errno == EROFS;
}

}  // namespace kinfs
