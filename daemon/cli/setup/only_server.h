// Says what is left to do when the only near host of a cluster, its server, goes or is new.
#pragma once

#include <string>

#include "daemon/base/status.h"

namespace kinfs::daemon {

/// Whether `host`, a name or an id, is a near host, and no other one is left without it.
bool is_only_server(const Status& status, const std::string& host);
/// Prints the steps by which this laptop gives the cluster a new server.
void print_steps_to_new_server(const Status& status);
/// Names the laptops that this host does not reach, and says how one comes back that knows no server any more.
void tell_of_absent_laptops(const Status& status);
/// Says how to move the daily backup of `host`, a name or an id, if it makes one.
void tell_of_daily_backup(const Status& status, const std::string& host);

}  // namespace kinfs::daemon
