// The commands `kinfs history`, `kinfs log` and `kinfs forget`. Each returns its exit code.
#pragma once

#include <string>

#include "fs/past/records.h"

namespace kinfs::daemon {

struct HistoryOptions {
  std::string path;
  fs::HistoryLimits limits;
  bool json = false;
  bool lists_all = false;  // a log also has the versions that are no saves
  bool allows_overwrites = false;  // `kinfs history` ends the protection of overwritten files on all hosts
};

/// Without a path, takes the usual mount for `socket_option`.
int history(const HistoryOptions& options, const std::string& socket_option);
int log_versions(const HistoryOptions& options);
int forget(const HistoryOptions& options);

}  // namespace kinfs::daemon
