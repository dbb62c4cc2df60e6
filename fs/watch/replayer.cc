#include "fs/watch/replayer.h"

#include <fcntl.h>
#include <linux/openat2.h>
#include <poll.h>
#include <signal.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <sys/wait.h>

#include <array>
#include <climits>
#include <cstdio>
#include <cstdlib>

namespace kinfs::fs {
namespace {

// A copy keeps the file system alive after umount(2), so it is given up soon.
constexpr int kCopyIdleMs = 20;
constexpr int kOrdersOfCopy = 200;
constexpr int kReplayerEndMs = 1000;

/// Both ends are the same program.
struct OrderPacket {
  std::uint64_t serial;
  dev_t device;
  ReplayOrder::Call call;
  bool is_directory, closes;
  std::array<char, PATH_MAX> path, to;
};

Descriptor open_beneath(const Descriptor& folder, const std::string& path) {
  open_how how{};
  how.flags = O_PATH | O_NOFOLLOW | O_CLOEXEC;
  how.resolve = RESOLVE_BENEATH | RESOLVE_NO_SYMLINKS | RESOLVE_NO_XDEV;
  return Descriptor(static_cast<int>(::syscall(SYS_openat2, folder.get(), path.c_str(), &how, sizeof how)));
}

struct MountTop {
  Descriptor fd;
  int orders_left = 0;
};

/// Returns no descriptor unless the mount at `directory` knows this process. It sets off no automount.
MountTop open_top(const std::string& directory, dev_t device) {
  MountTop top{Descriptor(::open_tree(AT_FDCWD, directory.c_str(), OPEN_TREE_CLONE | AT_NO_AUTOMOUNT)), kOrdersOfCopy};
  if (!top.fd) top = {Descriptor(::open(directory.c_str(), O_PATH | O_CLOEXEC)), 1};
  struct statx found {};
  if (::statx(top.fd.get(), "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, 0, &found) != 0) return MountTop();
  if (makedev(found.stx_dev_major, found.stx_dev_minor) != device) return MountTop();
  if (open_beneath(top.fd, probe_name()) || errno != kProbeErrno) return MountTop();
  return top;
}

/// A name in an open directory. If the directory is gone, all calls fail with EBADF.
struct OpenName {
  OpenName(const Descriptor& top, const std::string& path)
      : folder(open_beneath(top, path.substr(0, path.rfind('/')))), name(path.substr(path.rfind('/') + 1)) {}

  /// The kernel trusts no cached name for a call that would make it. The mount refuses the call itself.
  void look_anew() const { (void)!::symlinkat(".", folder.get(), name.c_str()); }

  /// Raises MODIFY for a regular file, and CLOSE_WRITE if it `closes`. Returns false if it raises neither.
  bool write(bool closes) const {
    look_anew();
    const auto file = open_beneath(folder, name);
    struct stat found {};
    if (::fstat(file.get(), &found) != 0 || !S_ISREG(found.st_mode)) return false;
    const std::array<timespec, 2> times{{{0, UTIME_OMIT}, {0, UTIME_NOW}}};
    const bool is_modified = ::utimensat(file.get(), "", times.data(), AT_EMPTY_PATH) == 0;
    const auto again = "/proc/self/fd/" + std::to_string(file.get());
    return (closes && Descriptor(::open(again.c_str(), O_WRONLY | O_NONBLOCK | O_CLOEXEC))) || is_modified;
  }

  /// Raises ATTRIB.
  void touch() const {
    look_anew();
    ::utimensat(open_beneath(folder, name).get(), "", nullptr, AT_EMPTY_PATH);
  }

  Descriptor folder;
  std::string name;
};

/// Errors are ignored: they mean that the name has changed again, or that this user has no right to the call.
void make_calls(const Descriptor& top, const OrderPacket& order) {
  const OpenName at(top, order.path.data());
  switch (order.call) {
    case ReplayOrder::Call::kMake:
      if (order.is_directory) ::mkdirat(at.folder.get(), at.name.c_str(), 0);
      if (!order.is_directory) ::mknodat(at.folder.get(), at.name.c_str(), S_IFREG, 0);
      at.write(order.closes);
      return;
    case ReplayOrder::Call::kWrite:
      if (!at.write(order.closes)) at.touch();
      return;
    case ReplayOrder::Call::kTouch:
      return at.touch();
    case ReplayOrder::Call::kRemove:
      at.look_anew();
      ::unlinkat(at.folder.get(), at.name.c_str(), order.is_directory ? AT_REMOVEDIR : 0);
      return;
    case ReplayOrder::Call::kMove: {
      const OpenName to(top, order.to.data());
      at.look_anew();
      ::renameat(at.folder.get(), at.name.c_str(), to.folder.get(), to.name.c_str());
      return to.look_anew();
    }
  }
}

[[noreturn]] void run_replayer(const std::string& directory, int line) {
  ::prctl(PR_SET_NAME, "kinfs-replay");
  ::setsid();
  for (const int signal : {SIGTERM, SIGINT, SIGHUP, SIGUSR1}) ::signal(signal, SIG_IGN);
  if (line > 0) ::close_range(0, static_cast<unsigned>(line) - 1, 0);
  ::close_range(static_cast<unsigned>(line) + 1, ~0U, 0);
  (void)!::chdir("/");
  MountTop top = MountTop();
  for (OrderPacket order{}; ::recv(line, &order, sizeof order, 0) == sizeof order;) {
    if (!top.fd) top = open_top(directory, order.device);
    if (top.fd) make_calls(top.fd, order);
    if (--top.orders_left <= 0) top = MountTop();
    ::send(line, &order.serial, sizeof order.serial, MSG_NOSIGNAL);
    pollfd next{line, POLLIN, 0};
    if (top.fd && ::poll(&next, 1, kCopyIdleMs) != 1) top = MountTop();
  }
  std::_Exit(0);
}

bool has_hung_up(const Descriptor& line, int within_ms) {
  pollfd state{line.get(), 0, 0};
  return ::poll(&state, 1, within_ms) == 1 && (state.revents & POLLHUP) != 0;
}

}  // namespace

std::string probe_name() {
  std::string name(NAME_MAX + 1, '?');
  return name;
}

Replayer::Replayer(const std::string& directory) {
  std::array<int, 2> ends{};
  if (::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends.data()) != 0) return;
  line_ = Descriptor(ends[0]);
  const Descriptor other(ends[1]);
  pid_ = ::fork();
  if (pid_ == 0) run_replayer(directory, other.get());
}

Replayer::~Replayer() {
  if (pid_ <= 0 || has_hung_up(line_, 0)) return;
  ::kill(pid_, SIGKILL);
  if (has_hung_up(line_, kReplayerEndMs)) ::waitpid(pid_, nullptr, 0);
}

bool Replayer::is(std::uint32_t pid) const { return static_cast<pid_t>(pid) == pid_ && !has_hung_up(line_, 0); }

bool Replayer::send(std::uint64_t serial, dev_t device, const ReplayOrder& order) const {
  OrderPacket packet{serial, device, order.call, order.is_directory, order.closes, {}, {}};
  order.path.copy(packet.path.data(), packet.path.size() - 1);
  order.to.copy(packet.to.data(), packet.to.size() - 1);
  return ::send(line_.get(), &packet, sizeof packet, MSG_NOSIGNAL | MSG_DONTWAIT) == sizeof packet;
}

bool Replayer::has_ended(std::uint64_t serial) const {
  std::uint64_t ended = 0;
  return ::recv(line_.get(), &ended, sizeof ended, MSG_DONTWAIT) <= 0 || ended == serial;
}

}  // namespace kinfs::fs
