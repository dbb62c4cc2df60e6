// Starts and ends the processes of one host of a lab.
#pragma once

#include "daemon/cli/lab/lab_state.h"
#include "storage/base/result.h"

namespace kinfs::daemon {

/// Normally a start takes well under a second. The limit is long for machines under load and builds with
/// sanitizers.
inline constexpr std::int64_t kLabTimeoutMs = 60'000;

/// Writes the configuration, starts the daemon and waits until it answers. An error includes the log's last lines.
Result<void> start_daemon(LabState& lab, LabHost& host);
/// Makes the directory for the mount, and removes a dead mount from it. Fails with kRefused when it has files.
Result<void> make_mountpoint(const LabHost& host);
/// Mounts, and waits until the mount answers.
Result<void> start_mount(LabState& lab, LabHost& host);
/// Whether `host` sees every running host as up, except those that are cut off from it.
bool sees_all(const LabState& lab, const LabHost& host);
/// Waits a few seconds until no host of a new lab lacks anything: `kinfs status` then says that all is well.
void wait_until_whole(const LabState& lab);
/// Waits until all running hosts see each other, have handed over what they kept for each other, and lack nothing.
/// Pairs that are cut off from each other do not count. Fails with kUnavailable after kBackTimeoutMs; the text names
/// the hosts that are not back. A host that only lacks data is no failure.
inline constexpr std::int64_t kBackTimeoutMs = 10'000;
Result<void> wait_until_back(const LabState& lab);

/// Kill with SIGKILL. A killed mount stays in place, dead. Both fail when the process is stuck in the kernel.
Result<void> kill_daemon(LabState& lab, LabHost& host);
Result<void> kill_mount(LabState& lab, LabHost& host);
/// Unmounts and stops the daemon, by force if necessary. Fails when a mount or a process is left.
Result<void> end_host(LabHost& host);

}  // namespace kinfs::daemon
