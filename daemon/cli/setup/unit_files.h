// The texts of the systemd units that the setup writes. A path stays one word, whatever characters it has.
#pragma once

#include <string>
#include <vector>

namespace kinfs::daemon {

/// Returns the target that starts these units.
inline std::string start_target(bool is_of_user) { return is_of_user ? "default.target" : "multi-user.target"; }

/// Returns the unit of a host without root. `command` starts the daemon.
std::string user_daemon_unit(const std::vector<std::string>& command);
/// Returns the unit in which `command`, a `kinfs mount`, mounts `directory` at each login or boot.
std::string mount_unit(const std::vector<std::string>& command, const std::string& directory, bool is_of_user);

/// Returns the addition to the system's kinfsd.service for a data directory, whose path has no control characters.
std::string data_dir_drop_in(const std::string& path, bool is_in_a_home);

}  // namespace kinfs::daemon
