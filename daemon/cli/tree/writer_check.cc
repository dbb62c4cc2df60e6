#include "daemon/cli/tree/writer_check.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <sys/sysmacros.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <set>

#include "daemon/cli/common/process.h"

namespace kinfs::daemon {
namespace {

using WrittenFiles = std::set<std::pair<dev_t, ino_t>>;

/// These file systems also refuse a lease whenever their server has not delegated the file to this machine.
bool needs_server_for_lease(const OpenPath& file) {
  struct statfs disk {};
  if (::fstatfs(file.fd(), &disk) != 0) return false;
  const auto type = static_cast<std::uint32_t>(disk.f_type);
  return type == NFS_SUPER_MAGIC || type == CIFS_SUPER_MAGIC || type == SMB2_SUPER_MAGIC;
}

void add_written_files(const OpenPath& descriptors, WrittenFiles& out) {
  for (const auto& number : descriptors.names().value_or(std::vector<std::string>())) {
    const auto link = descriptors.status(number);  // its mode says how the file is open
    if (!link || (link->st_mode & S_IWUSR) == 0) continue;
    // The file may lie on a mount that does not answer, so only the kernel's cache is asked.
    if (struct statx st{}; ::statx(descriptors.fd(), number.c_str(), AT_STATX_DONT_SYNC, STATX_INO, &st) == 0)
      out.emplace(makedev(st.stx_dev_major, st.stx_dev_minor), st.stx_ino);
  }
}

WrittenFiles files_written_by_others() {
  WrittenFiles out;
  const auto names = OpenPath::folder("/proc").and_then([](const OpenPath& proc) { return proc.names(); });
  for (const auto& pid : names.value_or(std::vector<std::string>())) {
    if (pid.find_first_not_of("0123456789") != std::string::npos || pid == std::to_string(::getpid())) continue;
    if (const auto descriptors = OpenPath::folder("/proc/" + pid + "/fd")) add_written_files(*descriptors, out);
  }
  return out;
}

/// A search of all processes takes too long to repeat it for each file of an import.
bool has_writer_in_proc(const struct stat& st) {
  constexpr std::int64_t kSearchAgainMs = 1000;
  static WrittenFiles written;
  static std::int64_t due_ms = 0;
  const std::pair file(st.st_dev, st.st_ino);
  if (detail::mono_now_ms() >= due_ms || written.contains(file)) {
    written = files_written_by_others();
    due_ms = detail::mono_now_ms() + kSearchAgainMs;
  }
  return written.contains(file);
}

}  // namespace

/// The kernel grants no read lease on a file that is open for writing.
bool has_writer(const OpenPath& file) {
  ::fcntl(file.fd(), F_SETSIG, SIGURG);  // a broken lease must not end this process, as SIGIO would
  if (::fcntl(file.fd(), F_SETLEASE, F_RDLCK) == 0) {
    ::fcntl(file.fd(), F_SETLEASE, F_UNLCK);
    return false;
  }
  if (errno == EAGAIN && !needs_server_for_lease(file)) return true;
  return file.status().map(has_writer_in_proc).value_or(false);
}

}  // namespace kinfs::daemon
