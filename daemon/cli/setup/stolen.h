// kinfs leave --stolen: shuts a host out.
#pragma once

#include <string>

#include "daemon/cli/common/session.h"

namespace kinfs::daemon {

/// Shuts the host with that name or id out, and waits some seconds for the members in reach to confirm. Returns
/// kExitAttention when a member has not heard of it, or runs a release that cannot enforce it. Last, it names
/// the files that are lost: the ban must not wait for that count.
int shut_out(const std::string& socket, const std::string& host);

}  // namespace kinfs::daemon
