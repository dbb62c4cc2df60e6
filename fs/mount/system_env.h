// The clocks and processes of this machine.
#pragma once

#include <sys/types.h>

#include "fs/rows/env.h"

namespace kinfs::fs {

class SystemEnv : public Env {
 public:
  std::int64_t mono_us() override;
  std::int64_t wall_ns() override;
  /// Returns whether thread `then` still belongs to the process of thread `now`, and this process is older than
  /// `then_ms`. Reads /proc.
  bool same_process(std::uint32_t then, std::int64_t then_ms, std::uint32_t now) override;
  /// Writes to the log.
  void report(const std::string& words) override;
};

/// Whether a signal is pending that ends this thread. Most fatal signals become SIGKILL at once, but not behind one
/// that the program handles. Returns true also if /proc does not say.
bool is_dying(pid_t thread);

}  // namespace kinfs::fs
