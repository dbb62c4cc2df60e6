// kinfs init and kinfs join: make a cluster, and add hosts to it.
//
// init and join leave a configuration with a section [cluster], a key file and a running kinfsd on the host, under
// systemd where possible. After an interrupt, the same command continues the setup.
#pragma once

#include <string>
#include "daemon/cli/setup/new_host.h"

namespace kinfs::daemon {

struct InitOptions {
  SetUpOptions host;
  int copies = 3;
};
/// Makes a cluster of this host alone.
int init(const InitOptions& options);

struct JoinOptions {
  SetUpOptions host;
  std::string word = "-";  // the code as it was pasted; "-": it comes from standard input
  bool roaming = false;  // the host is to roam
};
/// Makes this host a member of the cluster that the invitation code names. For a member, see new_code.h. Unless the
/// user has named an instance or a configuration, the code chooses the instance of this process.
int join(const JoinOptions& options);

}  // namespace kinfs::daemon
