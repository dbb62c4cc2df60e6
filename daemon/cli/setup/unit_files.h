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
/// Returns the name of the units of the daily backup, without .service or .timer.
std::string backup_unit_stem();
/// Returns the service that runs `command`, a `kinfs backup`, and the timer that starts it each day.
std::string backup_service_unit(const std::vector<std::string>& command, bool is_of_user);
std::string backup_timer_unit(bool is_of_user);

/// Returns the addition to the system's kinfsd.service for a data directory, whose path has no control characters.
std::string data_dir_drop_in(const std::string& path, bool is_in_a_home);

}  // namespace kinfs::daemon
