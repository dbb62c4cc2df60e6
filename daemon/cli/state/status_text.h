// The text of `kinfs status`.
#pragma once

#include <cstdio>

#include "daemon/cli/common/session.h"

namespace kinfs::daemon {

/// Prints what `kinfs status --json` holds. The last paragraph is the verdict.
void print_status(std::FILE* out, const Status& s);
/// Prints the result of status_of_instances().
void print_instances(std::FILE* out, const std::vector<Status::Instance>& all);

}  // namespace kinfs::daemon
