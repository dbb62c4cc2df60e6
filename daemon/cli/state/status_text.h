// The text of `kinfs status`.
#pragma once

#include <cstdio>

#include "daemon/cli/common/session.h"

namespace kinfs::daemon {

/// Prints what `kinfs status --json` holds. The last paragraph is the verdict. Throws Json::exception if a field is
/// missing.
void print_status(std::FILE* out, const Json& s);
/// Prints the result of status_of_instances().
void print_instances(std::FILE* out, const Json& all);

}  // namespace kinfs::daemon
