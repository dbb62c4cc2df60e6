// The surroundings of the file layer: clocks, and the processes that make calls.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

namespace kinfs::fs {

/// Linux gives a number to another process once the first has ended.
struct ProcessId {
  std::uint32_t number = 0;
  std::int64_t started_ms = 0;  // Env::mono_ms
  auto operator<=>(const ProcessId&) const = default;
};

/// Clocks and processes. fs/mount has those of this machine; a test brings its own.
class Env {
 public:
  virtual ~Env() = default;
  virtual std::int64_t mono_us() = 0;  // CLOCK_BOOTTIME
  std::int64_t mono_ms() { return mono_us() / 1000; }
  /// Also counts the time that a virtual machine has missed, in which other hosts may have reclaimed blocks. Only
  /// differences within one process have a meaning. Call it inside the strand.
  virtual std::int64_t real_ms() { return mono_ms(); }
  virtual std::int64_t wall_ns() = 0;  // since 1970
  /// Returns the process of a thread; nullopt if the thread has ended, or is hidden.
  virtual std::optional<ProcessId> process_of(std::uint32_t thread) = 0;
  /// Returns the path of the executable that a thread runs; empty if it is hidden.
  virtual std::string executable_of(std::uint32_t thread) = 0;
  /// False if that cannot be told.
  virtual bool has_ended(const ProcessId& process) = 0;
  /// Tells people of a fault in kinfs: a broken invariant.
  virtual void report(const std::string& words) = 0;
};

/// The program that makes a call. thread 0: unknown, as in another pid namespace.
struct Caller {
  std::uint32_t uid = 0, gid = 0;
  std::uint32_t thread = 0;
  std::uint32_t umask = 0;
  bool clears_set_id = false;  // the change takes the set-user-id and set-group-id bits from its file
};

}  // namespace kinfs::fs
