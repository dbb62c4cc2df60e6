// One running kinfsd: opens its files and sockets, serves, and stops cleanly.
//
// Order of opening: key (checks the host's identity), data directory (locked from here on), port, core, Unix
// socket. A step that fails thus leaves the later ones untouched. The socket comes last, so that a daemon that can
// be reached can also serve.
#pragma once

#include <memory>

#include "daemon/base/config.h"
#include "storage/base/result.h"

namespace kinfs::daemon {

class Daemon {
 public:
  /// Fails with kRefused, kNotFound, kFormat, kCorrupt and others. The text names the cause and what to do.
  static Result<std::unique_ptr<Daemon>> open(Config config);
  ~Daemon();
  Daemon(const Daemon&) = delete;
  Daemon& operator=(const Daemon&) = delete;

  /// Serves until SIGTERM or SIGINT, which must be blocked in every thread of the process before open(). Fails when
  /// the store can no longer be used.
  Result<void> run();
  /// Whether run() ended in order to be opened again: to repair the database, or after a pause of the machine.
  bool restarts() const;

 private:
  struct Impl;
  explicit Daemon(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

/// Logs to config.log_file, or to standard error when that is empty. Fails with kRefused when the file cannot be
/// opened.
Result<void> start_log(const Config& config);

}  // namespace kinfs::daemon
