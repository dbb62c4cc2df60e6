// `kinfs restore`: asks the mount for a plan and its steps (fs/restore/restore.h), and prints them.
#pragma once

#include <string>

#include "daemon/cli/common/past_path.h"

namespace kinfs::daemon {

struct RestoreOptions {
  std::string path;
  std::string at;         // a time or a snapshot; empty: undo the last removal
  std::string to;         // empty: in place
  bool is_exact = false;  // names that came after `at` go
  bool dry_run = false;
  std::string since, until, host;  // see RestoreCall
  std::string stamp;        // if it is not empty, the plan must have it
};

/// Returns the plan. Fails with kInvalid if `at` is neither a time in the past nor a snapshot, and with kNotFound if
/// there is nothing to restore.
Result<settle::Restoring> restore_plan(const RestoreOptions& options, const PastPath& path);
/// Returns the exit code.
int restore(const RestoreOptions& options);

}  // namespace kinfs::daemon
