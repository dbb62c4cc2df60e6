// Gives the top folder of a new share to one login, and closes it to all others.
#pragma once

#include <string>
#include <vector>

#include "storage/base/result.h"

namespace kinfs::daemon {

struct NewShare {
  std::string socket;
  std::string directory;                // at which it is about to be mounted; empty: nowhere
  std::vector<std::string> id_options;  // of that mount
  std::string owner;                    // a login; empty: the user has named none
  bool is_for_group = false;            // then it belongs to root until it is given to the group
};

/// Fails with kInvalid unless this machine has that login.
Result<void> check_login(const std::string& login);
/// Writes the rights of the top folder before any mount shows it, and prints who can enter. Without a named owner, it
/// takes the owner of the mount point, else the user who runs the command or sudo, else it asks on a terminal. It
/// changes nothing if the folder has rights already. Fails as a put does.
Result<void> close_new_share(const NewShare& share);

}  // namespace kinfs::daemon
