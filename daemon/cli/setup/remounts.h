// Ends the mounts of a host, and brings them back as they were, for the commands that restart the whole host.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "daemon/cli/common/mounts.h"
#include "daemon/cli/setup/launcher.h"

namespace kinfs::daemon {

/// The volume and the options of each directory that is to be mounted again.
using Remounts = std::map<std::string, std::pair<std::string, std::string>>;

/// Returns the mounts of the host for whose processes `is_meant` holds. Fails unless all of them can end now.
Result<Remounts> mounts_to_end(const Config& config,
                               const std::function<bool(const std::vector<MountProcess>&)>& is_meant);
/// Adds `ending` to the list that an unfinished run has left in `file`, and returns the whole list.
Result<Remounts> note_remounts(const std::string& file, Remounts ending);
/// Returns an exit code. All mounts have ended after kExitDone, and after kExitUnreachable, which tells of lost
/// changes.
int end_mounts(const Config& config, const Remounts& ending);
/// Returns whether `directory` is mounted now. `options` count unless a unit or fstab has the mount.
bool remount(const Launcher& launcher, const Config& config, const std::string& directory, const std::string& volume,
             const std::string& options);

}  // namespace kinfs::daemon
