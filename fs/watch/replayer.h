// The replayer: a process that repeats the change of another host as a system call on the mount. Only a call makes the
// kernel raise an inotify event. No such call changes anything:
//
//  1. The guardian starts the replayer before any process that serves. So each of these knows its pid from its first
//     request on, also after a takeover, and lets none of its changes through (fs/mount/replay_gate.h).
//  2. The replayer uses a mount only if that answers probe_name() with kProbeErrno, which proves point 1 for it. It
//     never works in the bare mount point, or in another mount that has taken the place.
//  3. From the top of the mount it follows no symbolic link, and crosses no mount point.
//
// As root, it works in a detached copy of the mount, which umount(2) does not count as a use. For other users it holds
// the mount only during a call.
#pragma once

#include <sys/types.h>

#include <cerrno>
#include <cstdint>
#include <string>

#include "storage/base/descriptor.h"

namespace kinfs::fs {

inline constexpr int kProbeErrno = EUNATCH;
/// Returns a name that is too long for any file.
std::string probe_name();

struct ReplayOrder {
  enum class Call : std::uint8_t { kMake, kWrite, kTouch, kRemove, kMove };
  Call call = Call::kTouch;
  bool is_directory = false;
  std::string path = {}, to = {};  // from the top of the mount; they begin with "./"
  bool closes = true;              // kMake and kWrite raise CLOSE_WRITE too
};

class Replayer {
 public:
  /// Forks, so call it while this process has one thread. If that fails, send() returns false.
  explicit Replayer(const std::string& directory);
  /// Ends the process. It also ends when the guardian and its other children have.
  ~Replayer();
  Replayer(const Replayer&) = delete;
  Replayer& operator=(const Replayer&) = delete;

  /// Whether a request with this pid comes from the replayer. Once that has died, the number may be another's.
  bool is(std::uint32_t pid) const;
  /// Has `order` carried out on the mount with `device`. `serial` must differ from that of all earlier orders.
  bool send(std::uint64_t serial, dev_t device, const ReplayOrder& order) const;
  /// Returns a descriptor that is readable when has_ended() will not wait.
  int answers() const { return line_.get(); }
  /// Takes one answer. Returns whether the order with `serial` has ended, or the replayer has.
  bool has_ended(std::uint64_t serial) const;

 private:
  pid_t pid_ = -1;
  Descriptor line_;
};

}  // namespace kinfs::fs
