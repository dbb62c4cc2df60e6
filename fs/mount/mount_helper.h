// The duties of a program that mount(8) runs for a line of fstab.
//
// Threading: call these before the process has a second thread.
#pragma once

#include <cstdint>
#include <string>

#include "storage/base/result.h"

namespace kinfs::fs {

/// Whether mount(8) has started this process.
bool is_run_by_mount();

/// Enters a mount namespace, given by its file or by the number of a process in it. Fails with kRefused.
Result<void> enter_mount_namespace(const std::string& name);

/// Returns once a program listens at the Unix socket `path`, or after `seconds`, or at once if waiting cannot help.
/// Says on standard error that it waits.
void wait_for_socket(const std::string& path, std::uint32_t seconds);

}  // namespace kinfs::fs
