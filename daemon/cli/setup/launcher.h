// Starts and stops the kinfsd of one configuration: as a system service, as a user's service, or in the background.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "daemon/base/config.h"
#include "daemon/cli/common/session.h"
#include "daemon/cli/setup/host_checks.h"

namespace kinfs::daemon {

/// Asks the daemon of `config` for its status, and waits a second at most.
Result<Status> daemon_status(const Config& config);
/// Whether a daemon has the socket of `config`, even one that does not answer.
bool daemon_listens(const Config& config);

class Launcher {
 public:
  enum class Kind : std::uint8_t { kBackground, kSystem, kUser };

  /// `file` is the absolute path of the configuration. Only the two usual ones are run by systemd.
  explicit Launcher(std::string file);
  /// Returns the launcher and the configuration of a host that is set up, for a command that changes it: the host of
  /// `config` (--config), else this user's, else the system's. Fails with kRefused if there is none, if this user may
  /// not change it, or if `socket` (--socket) or KINFS_SOCKET names another host.
  static Result<std::pair<Launcher, Config>> of_host(const std::string& config, const std::string& socket);

  const std::string& file() const { return file_; }
  /// This file exists from before a command writes the configuration until its job is done.
  std::string unfinished_mark() const { return file_ + kUnfinishedSuffix; }
  Kind kind() const { return kind_; }
  bool is_of_user() const;
  /// Whether the daemon has a unit.
  bool is_known_to_systemd() const;
  /// Returns the command with which a person starts the daemon.
  std::string start_command() const;
  /// Returns the limits of the system service, as they are after use_data_dir(`granted`); nullopt for other kinds.
  std::optional<SystemdService> service(const std::string& granted) const;

  /// Gives `path` to the user of the system service, even if kinfsd is started in another way now.
  static Result<void> give_to_daemon(const std::string& path);
  /// Makes the data directory if it is missing, and closes it to all but the daemon.
  Result<void> make_data_dir(const std::string& path) const;
  /// Lets the system service write in this data directory, and wait for its disk.
  Result<void> use_data_dir(const std::string& path) const;

  /// Starts the daemon, under systemd also for later boots or logins. `is_repeat`: an earlier run may have tried.
  Result<void> start(const Config& config, bool is_repeat) const;
  /// Waits until the daemon knows the members, and returns whether this host is one.
  static Result<bool> wait_for_members(const Config& config);
  /// Returns when no daemon uses the data directory, however it was started.
  Result<void> stop(const Config& config) const;
  /// Has systemd mount a volume, now and at each login or boot. For kSystem, a unit that still serves another directory
  /// goes on with that one until the next boot, and a failure leaves the earlier unit in place.
  Result<void> keep_mounted(const std::string& socket, const std::string& volume, const std::string& directory,
                            const std::vector<std::string>& options) const;
  /// Starts that mount, if there is one.
  Result<void> start_mount(const std::string& volume) const;
  /// Removes the unit of that mount. The mount itself goes on.
  Result<void> forget_mount(const std::string& volume) const;
  /// Has systemd run `command` each day. Needs another kind than kBackground.
  Result<void> keep_backup_timer(const std::vector<std::string>& command) const;
  /// Removes that timer, if there is one, and ends a backup that it has begun.
  Result<void> forget_backup_timer() const;
  /// Removes all that the calls above have told systemd.
  Result<void> forget() const;

 private:
  const char* scope() const { return kind_ == Kind::kUser ? " --user" : ""; }
  /// Returns what systemctl prints. That is also the text of the error.
  Result<std::string> systemctl(std::vector<std::string> words) const;
  Result<void> install(const std::string& path, const std::string& text) const;
  Result<void> uninstall(const std::string& path) const;
  Result<void> remove_unit(const std::string& unit) const;
  Result<void> start_by_systemd(bool is_repeat) const;
  Result<void> start_in_background(const Config& config, bool is_repeat) const;

  std::string file_;
  Kind kind_ = Kind::kBackground;
};

}  // namespace kinfs::daemon
