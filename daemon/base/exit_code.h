// The exit codes of kinfsd and kinfs. Frozen: scripts depend on them.
#pragma once

#include "storage/base/result.h"

namespace kinfs::daemon {

enum ExitCode : int {
  kExitDone = 0,
  kExitAttention = 1,    // something needs attention, or was not found (conflicts, an absent key)
  kExitUsage = 2,        // the command line or the configuration is invalid
  kExitUnreachable = 3,  // the daemon, or too many hosts, cannot be reached
  kExitRefused = 4,      // the command was refused; the message says why
  kExitInternal = 5,     // damaged data, a failing disk, a bug
};

/// Returns the exit code of a program that failed with `code`.
ExitCode exit_code_of(Errc code);

}  // namespace kinfs::daemon
