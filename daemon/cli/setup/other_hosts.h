// Finds a host in all shares of this machine. Names can repeat, so the same machine goes by its tag
// (people/register.h).
#pragma once

#include <string>
#include <vector>

namespace kinfs::daemon {

struct HostInShare {
  std::string share;  // of this machine
  std::string name, id;
  std::string machine;  // empty: unknown
  bool is_shut_out = false, is_stolen = false;
};

struct OtherHosts {
  std::vector<HostInShare> all;      // the members and those that are shut out, without this machine
  std::vector<std::string> unasked;  // the shares whose daemons have not answered
};
OtherHosts hosts_of_all_shares();

}  // namespace kinfs::daemon
