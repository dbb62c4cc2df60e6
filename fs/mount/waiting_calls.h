// Lets programs end that are killed while they wait for the mount.
//
// Once the mount has read a request, the kernel keeps its program until the reply comes. So a killed program gets
// EINTR, and its call is *abandoned*: it goes on by itself, since a put that was sent cannot be taken back. The kernel
// refuses the later, real reply, and the caller then takes back what that reply would have handed out.
//
// The kernel also releases its locks with the early reply. An abandoned truncation or removal could then destroy what
// another program saves afterwards. So requests that the kernel would have kept behind an abandoned call are held back
// here until it has ended.
//
// Few programs expect EINTR from stat(2) or close(2), so a signal that a program survives ends no call.
//
// Threading: inside the strand.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "fs/files/calls.h"

namespace kinfs::fs {

class WaitingCalls {
 public:
  /// `device` is the descriptor from which the requests are read. `outdated` hears of the nodes and names that an
  /// abandoned call may have changed without the kernel's knowledge.
  using Outdated = std::function<void(const std::vector<std::uint64_t>& nodes, std::vector<StaleName> names)>;
  WaitingCalls(int device, Outdated outdated) : device_(device), outdated_(std::move(outdated)) {}

  /// Sees each request of the kernel. Returns whether to serve it now; otherwise it is dealt with or held back.
  bool admit(ByteView request);
  /// Notes that the request which was admitted last has to wait. Returns the number for end().
  std::uint64_t begin();
  /// Call it when the call for that request ends.
  void end(std::uint64_t number);
  /// Replies to the programs that are being killed. Call it several times a second.
  void end_killed();
  /// Admits and returns the oldest request that need not be held back any longer.
  std::optional<Bytes> admit_held();

 private:
  enum class Changes : std::uint8_t { kNothing, kLocks, kNode, kNames };
  struct Request {
    std::uint64_t number = 0;
    std::uint32_t opcode = 0;
    std::uint32_t thread = 0;  // 0 if the kernel itself asks, or a program that this process cannot see
    std::uint64_t node = 0;
    std::uint64_t other_node = 0;  // the new directory of a rename, or the file of a link
    Changes changes = Changes::kNothing;
    std::vector<StaleName> names;  // that it makes or removes
    Bytes held;                    // the whole request, while it is held back
    bool is_interrupted = false;   // by any signal
    bool has_waited = false;       // since the last end_killed() at least
  };

  static Request parse(ByteView request);
  static bool must_follow(const Request& later, const Request& abandoned);
  static bool is_killed(const Request& request);
  bool is_blocked(const Request& request) const;
  bool note_interrupt(std::uint64_t number);
  void reply_early(const Request& request);

  const int device_;
  const Outdated outdated_;
  Request admitted_;
  // By number, which grows.
  std::map<std::uint64_t, Request> waiting_, abandoned_, held_;
  std::set<std::uint32_t> killed_;  // threads that have got an early reply, and still exist
};

}  // namespace kinfs::fs
