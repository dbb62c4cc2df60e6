#include "fs/mount/mount_helper.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <poll.h>
#include <sched.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <cstring>
#include <fstream>

#include "storage/base/descriptor.h"

namespace kinfs::fs {
namespace {

bool may_listen_later(const std::string& path) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  if (path.size() >= sizeof address.sun_path) return false;
  path.copy(address.sun_path, path.size());
  const Descriptor probe(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  if (!probe || ::connect(probe.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0) return false;
  return errno == ENOENT || errno == ECONNREFUSED;
}

}  // namespace

bool is_run_by_mount() {
  std::ifstream file(fmt::format("/proc/{}/comm", ::getppid()));
  std::string name;
  return std::getline(file, name) && name == "mount";
}

Result<void> enter_mount_namespace(const std::string& name) {
  const bool is_number = name.find_first_not_of("0123456789") == std::string::npos;
  const auto path = is_number ? fmt::format("/proc/{}/ns/mnt", name) : name;
  const Descriptor file(::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK));
  if (file && ::setns(file.get(), CLONE_NEWNS) == 0) return {};
  return fail(Errc::kRefused, fmt::format("cannot enter the mount namespace {}: {}; -N takes the number of a process, "
                                          "or a file such as /proc/1/ns/mnt",
                                          name, std::strerror(errno)));
}

void wait_for_socket(const std::string& path, std::uint32_t seconds) {
  constexpr int kPauseMs = 100;
  if (seconds == 0 || !may_listen_later(path)) return;
  fmt::print(stderr, "mount.kinfs: waiting up to {} s for kinfsd at {}\n", seconds, path);
  const auto end = std::chrono::steady_clock::now() + std::chrono::seconds(seconds);
  while (may_listen_later(path) && std::chrono::steady_clock::now() < end) ::poll(nullptr, 0, kPauseMs);
}

}  // namespace kinfs::fs
