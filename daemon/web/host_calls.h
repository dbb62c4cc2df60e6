// The calls of the page that change this host. The daemon checks the user's rights, as it does for the commands.
#pragma once

#include "daemon/web/shown_tree.h"

namespace kinfs::daemon {

/// Returns {message} with the output of `kinfs invite`.
Result<Json> invite_host(const ShownTree& tree, const WebRequest& request);
/// Pauses the copying, "for" a time if that is given; with "undo", resumes it.
Result<Json> pause_host(const ShownTree& tree, const WebRequest& request);
/// Pins "path", and does not wait for its files; with "undo", removes its pin or its eviction.
Result<Json> pin_path(const ShownTree& tree, const WebRequest& request);
/// Evicts "path", and does not wait for its files to go. Returns {message}, with a warning if one copy will be left.
Result<Json> evict_path(const ShownTree& tree, const WebRequest& request);

/// Ends the notices of mass changes for this user.
Result<Json> dismiss_shown_alarms(const ShownTree& tree, const WebRequest& request);

}  // namespace kinfs::daemon
