// The status of the other instances of this machine. Each is asked by a command of its own, since the places of an
// instance follow from the environment of a process.
#pragma once

#include <string>
#include <vector>

#include "daemon/base/status.h"

namespace kinfs::daemon {

/// Returns all instances, with the rights of this user. It leaves the state of the one at `shown_socket` open.
std::vector<Status::Instance> status_of_instances(const std::string& shown_socket = "");
/// Lists the instances in a status that has all of its other parts, unless there is only the default one. If the status
/// `covers` them, each other one that needs attention is a problem.
void add_other_shares(Status& status, const std::string& socket, bool covers);

}  // namespace kinfs::daemon
