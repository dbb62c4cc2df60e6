// The files of which a part is on no host, as the status of a daemon names them.
#pragma once

#include <cstdio>

#include "daemon/cli/common/session.h"

namespace kinfs::daemon {

/// Returns the status once the daemon has looked into its latest suspicions, or after `patience_ms`. Shows a longer
/// wait.
Result<Status> counted_status(Session& session, std::int64_t patience_ms);
/// Whether a part of a file is on no host in reach.
bool may_have_lost_files(const Status& status);
/// Says which host has failed to count its copies; empty if all have counted them, or one is doing so.
std::string uncounted_words(const Status& status);
/// Prints a line for each of the first such files, and the number of the others.
void print_lost_files(const Status& status, std::FILE* out = stdout);

}  // namespace kinfs::daemon
