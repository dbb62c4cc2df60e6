// Carries a request from a command to a mount, and the answer back, by ioctl(2) on an open directory. An ordinary user
// has no access to the daemon's socket, and the kernel tells the mount who calls. One ioctl holds less than 16 KiB, so
// both travel in pieces.
#pragma once

#include <functional>
#include <map>

#include "client/task.h"
#include "fs/settle/settle.pb.h"
#include "fs/settle/text.h"
#include "storage/base/bytes.h"
#include "storage/base/result.h"

namespace kinfs::fs {

/// Whether `request` needs the proof of write_proof.h.
bool changes_anything(const settle::Request& request);
/// Whether hosts have not answered.
inline bool may_pass(const Error& error) { return error.code == Errc::kUnavailable || error.code == Errc::kTimeout; }

/// For commands. Fails with kNotFound if a file has changed, with kUnsupported if the folder takes no such request,
/// and else with kUnavailable or kRefused; the last also outside of mounts, and in a mount of another format.
Result<settle::Answer> call_mount(int directory, const settle::Request& request);

/// Whether an ioctl with this number and so many bytes comes from call_mount().
bool is_control_call(unsigned command, std::size_t bytes);

/// The mount's end. Threading: inside the strand.
class ControlChannel {
 public:
  using Serve = std::function<Task<Result<settle::Answer>>(settle::Request)>;
  /// Takes the bytes of one ioctl on the directory `handle`, and returns those for its caller. Calls `serve` when a
  /// request is whole. Fails with kInvalid, or with kTooLarge if the user `uid` has too much under way.
  Task<Result<Bytes>> exchange(std::uint64_t handle, std::uint32_t uid, Bytes piece, Serve serve);
  /// The directory was closed.
  void close(std::uint64_t handle) { transfers_.erase(handle); }

 private:
  struct Transfer {
    std::uint32_t uid = 0;
    Bytes request, answer;
    std::size_t sent = 0;  // of `answer`
  };
  Bytes next_piece(std::uint64_t handle);

  std::map<std::uint64_t, Transfer> transfers_;
};

}  // namespace kinfs::fs
