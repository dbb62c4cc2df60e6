#include "fs/mount/connection.h"

#include <fcntl.h>
#include <linux/fuse.h>
#include <spawn.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cstdint>

#include "fs/mount/mount_table.h"

namespace kinfs::fs {

int clone_connection(int device) {
  if (const int clone = ::open("/dev/fuse", O_RDWR | O_CLOEXEC); clone >= 0) {
    auto original = static_cast<std::uint32_t>(device);
    if (::ioctl(clone, FUSE_DEV_IOC_CLONE, &original) == 0) return clone;
    ::close(clone);
  }
  // A copy serves as well, except that the requests of a process that dies stay unanswered.
  return ::fcntl(device, F_DUPFD_CLOEXEC, 0);
}

void unmount_now(const std::string& directory) {
  if (::umount2(directory.c_str(), MNT_FORCE | MNT_DETACH) == 0) return;
  // Only root may do that. Others have a file for the first, and the program that libfuse mounts with for the second.
  if (const auto there = mounted_at(directory); there && there->type == "fuse.kinfs") {
    const auto minor = there->device.substr(there->device.find(':') + 1);
    const int abort = ::open(("/sys/fs/fuse/connections/" + minor + "/abort").c_str(), O_WRONLY | O_CLOEXEC);
    if (abort >= 0) {
      (void)!::write(abort, "1", 1);
      ::close(abort);
    }
  }
  std::array<std::string, 5> words{"fusermount3", "-u", "-q", "-z", directory};
  std::array<char*, 6> argv{};
  for (std::size_t i = 0; i < words.size(); ++i) argv[i] = words[i].data();
  pid_t child = 0;
  if (::posix_spawnp(&child, "fusermount3", nullptr, nullptr, argv.data(), environ) == 0) ::waitpid(child, nullptr, 0);
}

}  // namespace kinfs::fs
