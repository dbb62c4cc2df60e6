// kinfs status --watch: shows the status anew every two seconds, with the rates that a single look cannot know.
#pragma once

#include <functional>

#include "daemon/cli/common/session.h"

namespace kinfs::daemon {

/// Runs until a signal ends the process. Returns an exit code only if the first `look` fails, or standard output does.
/// Later failures are shown in place of the status, since the daemon may be restarting.
int watch_status(const std::function<Result<Status>()>& look, bool json, bool verbose);

}  // namespace kinfs::daemon
