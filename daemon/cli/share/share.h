// kinfs share: a share is a cluster of its own with one folder, so that its guests store and see nothing else.
// Each command but the list is for the instance of this process. All return the exit code.
#pragma once

#include <functional>
#include <string>

#include "daemon/cli/setup/setup.h"

namespace kinfs::daemon {

struct ShareOptions {
  std::string group;  // that is to write together; may be empty
  std::string owner;  // the login that is to own a new share; may be empty
  bool is_first_host = false;
  bool json = false;
  bool yes = false;    // do not ask
  bool force = false;  // remove it without a word to the other hosts
};

/// Runs `set_up`, which is init() or join() with `host`. If that has made a new host, the daily backup of the machine
/// covers it afterwards.
int set_up_share(SetUpOptions& host, const ShareOptions& options, const std::function<int()>& set_up);
int list_shares(const ShareOptions& options);
/// Unmounts the share, lets this host leave it, and sets its data aside. The other hosts keep their files.
int remove_share(const ShareOptions& options);

}  // namespace kinfs::daemon
