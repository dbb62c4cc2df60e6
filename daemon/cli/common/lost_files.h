// Finds files of which a part is on no host.
#pragma once

#include <cstdio>
#include <string>
#include <vector>

#include "daemon/cli/common/session.h"

namespace kinfs::daemon {

/// Returns the paths (fs/format/tops.h) of those files that cannot be read whole: a part is on none of its hosts.
/// `status` names parts that may be lost, and only these are read. If all are there, the daemon forgets them.
Result<std::vector<std::string>> lost_files(Session& session, const Status& status);
/// Adds the problem that parts may be lost, for a caller who cannot look for their files.
void add_unnamed_losses(Status& status, const std::string& words);
void print_lost_files(const std::vector<std::string>& paths, std::FILE* out = stdout);

}  // namespace kinfs::daemon
