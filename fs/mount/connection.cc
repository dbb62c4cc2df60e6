#include "fs/mount/connection.h"

#include <fcntl.h>
#include <linux/fuse.h>
#include <spawn.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/utsname.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cstdint>
#include <cstring>

#include "fs/mount/mount_table.h"
#include "storage/base/descriptor.h"

namespace kinfs::fs {
namespace {

/// Opens the kernel's directory of FUSE connections. Containers seldom mount it; root gets an instance without a path.
int open_connections() {
  const Descriptor context(::fsopen("fusectl", FSOPEN_CLOEXEC));
  const bool is_made = context && ::fsconfig(context.get(), FSCONFIG_CMD_CREATE, nullptr, nullptr, 0) == 0;
  const int own = is_made ? ::fsmount(context.get(), FSMOUNT_CLOEXEC, 0) : -1;
  return own >= 0 ? own : ::open("/sys/fs/fuse/connections", O_PATH | O_CLOEXEC);
}

void abort_connection(const std::string& device) {
  const Descriptor connections(open_connections());
  if (!connections) return;
  const auto minor = device.substr(device.find(':') + 1);
  const Descriptor file(::openat(connections.get(), (minor + "/abort").c_str(), O_WRONLY | O_CLOEXEC));
  if (file) (void)!::write(file.get(), "1", 1);
}

}  // namespace

int clone_connection(int device) {
  if (const int clone = ::open("/dev/fuse", O_RDWR | O_CLOEXEC); clone >= 0) {
    auto original = static_cast<std::uint32_t>(device);
    if (::ioctl(clone, FUSE_DEV_IOC_CLONE, &original) == 0) return clone;
    ::close(clone);
  }
  // A copy serves as well, except that the requests of a process that dies stay unanswered.
  return ::fcntl(device, F_DUPFD_CLOEXEC, 0);
}

void unmount_now(const std::string& directory, const std::string& device) {
  const auto there = mounted_at(directory);
  const bool is_there = there && there->device == device;
  if (is_there && ::umount2(directory.c_str(), MNT_FORCE | MNT_DETACH) == 0) return;
  // Only root may do that. Others have a file for the first, and the program that libfuse mounts with for the second.
  abort_connection(device);
  if (!is_there) return;
  std::array<std::string, 5> words{"fusermount3", "-u", "-q", "-z", directory};
  std::array<char*, 6> argv{};
  for (std::size_t i = 0; i < words.size(); ++i) argv[i] = words[i].data();
  pid_t child = 0;
  if (::posix_spawnp(&child, "fusermount3", nullptr, nullptr, argv.data(), environ) == 0) ::waitpid(child, nullptr, 0);
}

void forget_unused_files(const std::string& directory, const std::string& device) {
  const Descriptor top(::open(directory.c_str(), O_PATH | O_CLOEXEC));
  if (!top) return;
  struct statx st {};
  const bool is_ours = ::statx(top.get(), "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, 0, &st) == 0 &&
                       std::to_string(st.stx_dev_major) + ':' + std::to_string(st.stx_dev_minor) == device;
  // Linux does it in each remount, also in one that changes nothing.
  const Descriptor context(is_ours ? ::fspick(top.get(), "", FSPICK_EMPTY_PATH | FSPICK_CLOEXEC) : -1);
  if (context) ::fsconfig(context.get(), FSCONFIG_CMD_RECONFIGURE, nullptr, nullptr, 0);
}

bool kernel_renews_listings() {
  static const bool renews = [] {
    utsname system{};
    return ::uname(&system) == 0 &&
           (::strverscmp(system.release, "6.9") < 0 || ::strverscmp(system.release, "6.12.11") >= 0);
  }();
  return renews;
}

}  // namespace kinfs::fs
