// Keeps a host from going by names where that would split one person into two. A mount asks no directory service, such
// as LDAP, so the accounts of one go by their numbers. That works only if all hosts have them from the service.
#pragma once

#include "daemon/cli/people/who_is_who.h"

namespace kinfs::daemon {

/// Whether this machine has people whose accounts are not in /etc/passwd. It waits for no server.
bool has_directory_service();
/// For a host that joins, whose id is `self`. Fails with kRefused, and names the options, if a login may be in a
/// directory service on one side, and local on the other. It may wait for this machine's service.
Result<void> check_directory_service(const Register& known, const std::string& self, const fs::People& people);

}  // namespace kinfs::daemon
