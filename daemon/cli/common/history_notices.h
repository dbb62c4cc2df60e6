// The notices of the history, for `kinfs status`, `kinfs watch` and the page. They change no exit code.
#pragma once

#include "daemon/cli/common/session.h"

namespace kinfs::daemon {

struct MassNotice {
  std::string key;  // stays the same while the change goes on
  std::string path, words, undo;
};
/// Returns the recent mass changes in the mount at `mount` that this user may see; none after an error.
std::vector<MassNotice> mass_notices(const std::string& mount);
/// Ends these notices for this user, in all volumes of the mount's host. Fails as ask_past() does.
Result<void> dismiss_alarms(const std::string& mount);
/// Each notice of a mass change names it, and the page puts a button beside these.
inline constexpr const char* kDismissCommand = "kinfs status --dismiss-alarms";

/// Adds "notices" to a status that has "mounts". Asks a mount only if the daemon has told of a reason.
void add_history_notices(Status& status);

}  // namespace kinfs::daemon
