// Says through which members a stolen host can still get in.
#pragma once

#include <cstdio>
#include <string>
#include <vector>
#include "daemon/cli/common/session.h"

namespace kinfs::daemon {

/// Returns one sentence for each member through which that host can still get in.
std::vector<std::string> gaps_of(const Status::Stolen& stolen);
/// Prints the lines of `kinfs status` about stolen hosts.
void print_stolen(const Status& status, std::FILE* out = stdout);

}  // namespace kinfs::daemon
