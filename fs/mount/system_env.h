// The clocks and processes of this machine.
#pragma once

#include <sys/types.h>

#include <unordered_map>

#include "fs/rows/env.h"

namespace kinfs::fs {

class SystemEnv : public Env {
 public:
  std::int64_t mono_us() override;
  std::int64_t wall_ns() override;
  /// These three read /proc.
  std::optional<ProcessId> process_of(std::uint32_t thread) override;
  std::string executable_of(std::uint32_t thread) override;
  bool has_ended(const ProcessId& process) override;
  /// Writes to the log.
  void report(const std::string& words) override;

 private:
  /// A search opens thousands of files a second, and no number is given out again that fast.
  std::unordered_map<std::uint32_t, ProcessId> recent_threads_;
  std::int64_t recent_until_ms_ = 0;
};

/// Whether a signal is pending that ends this thread. Most fatal signals become SIGKILL at once, but not behind one
/// that the program handles. Returns true also if /proc does not say.
bool is_dying(pid_t thread);

}  // namespace kinfs::fs
