// Shuts a host out: kinfs remove-host, kinfs leave --stolen, and kinfs leave --lost of a roaming host.
#pragma once

#include <cstdint>
#include <string>

#include "daemon/cli/common/session.h"

namespace kinfs::daemon {

struct ShutOutOptions {
  enum class Reason : std::uint8_t { kRemoved, kStolen };
  std::string socket;
  std::string host;  // a name or an id
  Reason reason = Reason::kRemoved;
  bool force = false;         // remove a near host too
  bool has_no_share = false;  // the user has named none of this machine's shares, so the host chooses
};

/// Shuts the host out of this process's share, and waits some seconds for the members in reach to confirm. Returns
/// kExitAttention when a member has not heard of it, or runs a release that cannot enforce it. Last, it names
/// the files that are lost: the ban must not wait for that count.
int shut_out_of_share(const ShutOutOptions& options);
/// Does that for a stolen machine in each share of this one. A host that is only removed stays in its other shares.
/// Refuses a name that may mean several machines, since nothing takes a ban back.
int shut_out(const ShutOutOptions& options);

}  // namespace kinfs::daemon
