// Takes one instant (fs/past/instant.h) of all volumes and local folders of a host, for a command.
#pragma once

#include "daemon/cli/common/session.h"

namespace kinfs::daemon {

/// Pauses the writable mounts at the folders `mounts` for that moment, and returns the number for the mount option
/// `instant`. The instant lasts while such a mount does, and a minute longer. A mount that this user may not pause
/// gives the state that a crash would leave. Waits some seconds for the changes of other near hosts, and then goes on.
/// `session` needs the socket.
Result<std::uint64_t> take_instant(Session& session, const std::vector<std::string>& mounts);
/// Ends it at once, so that the daemon frees what it keeps. Fails if it has ended before.
Result<void> end_instant(Session& session, std::uint64_t number);

}  // namespace kinfs::daemon
