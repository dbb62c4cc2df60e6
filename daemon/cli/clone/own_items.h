// Gives a new id of this machine the *own items* of its present one: the patterns and file rules for this host alone,
// its own folders, and its own files. Mounts show these by the host's id, so a new key would hide them.
//
// The work goes through two private mounts of each volume, one for each id. The contents of own folders move, since
// they lie on this machine alone. All else is copied, because the present id stays in use on another machine.
#pragma once

#include <string>

#include "daemon/base/config.h"

namespace kinfs::daemon {

/// The daemon of `config` must run, under its present key. `name` is the host's new one. Prints what gets another name,
/// and what stays behind. After a failure or a kill, the same call continues.
Result<void> pass_own_items_on(const Config& config, NodeId to, const std::string& name);
/// Ends the mounts that a killed call has left.
void end_private_views(const Config& config);

}  // namespace kinfs::daemon
