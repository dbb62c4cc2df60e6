// Sets a folder up for a group that writes together: each new file gets the group, and the group may change it,
// whatever the umask of its maker is.
#pragma once

#include <sys/types.h>

#include <string>

#include "storage/base/result.h"

namespace kinfs::daemon {

/// Returns the number of a group that other hosts can match. Fails with kInvalid, and says how to make one.
Result<gid_t> group_for_share(const std::string& name);
/// Gives `directory` to the group, and closes it to all others. Below it, only what the group could read already
/// becomes the group's; a line counts the rest. It may be repeated. Fails as OpenPath does.
Result<void> give_to_group(const std::string& directory, gid_t group);

}  // namespace kinfs::daemon
