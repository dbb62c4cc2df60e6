// kinfs remove-host: removes another host from the cluster, and shuts it out.
#pragma once

#include <string>

namespace kinfs::daemon {

struct ShutOutOptions {
  std::string socket;
  std::string host;  // a name or an id
  bool is_theft = false;
  bool force = false;         // see ChangeMemberRequest::force
  bool has_no_share = false;  // the user has named none of this machine's shares, so the host chooses
};

/// Shuts a stolen machine out of each share of this one, and any other host out of one share. Refuses a name that may
/// mean several machines, since nothing takes a ban back. Unless it is a theft, it waits until the copies of a near
/// host are replaced. Returns kExitAttention when a member has not heard of the ban, or runs another release.
int shut_out(const ShutOutOptions& options);

}  // namespace kinfs::daemon
