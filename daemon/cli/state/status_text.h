// The text of `kinfs status`.
#pragma once

#include <cstdio>

#include "daemon/cli/common/session.h"

namespace kinfs::daemon {

/// Prints the verdict, the hosts, and the details that a person needs to act. `verbose` adds the rest of the status.
void print_status(std::FILE* out, const Status& s, bool verbose);
/// Prints the result of status_of_instances().
void print_instances(std::FILE* out, const std::vector<Status::Instance>& all);

}  // namespace kinfs::daemon
