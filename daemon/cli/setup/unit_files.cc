#include "daemon/cli/setup/unit_files.h"

#include <fmt/format.h>

#include "daemon/cli/common/session.h"
#include "daemon/cli/common/user_mounts.h"
#include "daemon/cli/setup/folders.h"
#include "daemon/cli/setup/mounting.h"
#include "storage/base/instance.h"

namespace kinfs::daemon {
namespace {

/// `doubled`: the characters that systemd would expand in this place.
std::string unit_word(const std::string& text, std::string_view doubled) {
  std::string out;
  for (const char c : text) {
    if (c == '"' || c == '\\') out += '\\';
    out.append(doubled.find(c) == std::string_view::npos ? 1 : 2, c);
  }
  return '"' + printable(out) + '"';
}

std::string unit_command(const std::vector<std::string>& words) {
  std::string out;
  for (const auto& word : words) out += out.empty() ? unit_word(word, "%") : " " + unit_word(word, "%$");
  return out;
}

}  // namespace

std::string user_daemon_unit(const std::vector<std::string>& command) {
  return fmt::format(R"(# Written by kinfs. To change it, run: systemctl --user edit {}
[Unit]
Description=kinfs: daemon of this user's host
Documentation=man:kinfsd(8) man:kinfs-howto(7)
StartLimitIntervalSec=15min
StartLimitBurst=150

[Service]
Type=notify
ExecStart={}
Restart=on-failure
RestartSec=2s
RestartPreventExitStatus=2
TimeoutStartSec=15min
WatchdogSec=3min
LimitNOFILE=65536
UMask=0077
NoNewPrivileges=yes

[Install]
WantedBy=default.target
)",
                     daemon_service(), unit_command(command));
}

std::string mount_unit(const std::vector<std::string>& command, const std::string& directory, bool is_of_user) {
  const auto disk = fmt::format("RequiresMountsFor={}\n", unit_word(folder_above(directory), "%"));
  const auto condition =
      fmt::format("# Skips the start if /etc/fstab has a line for this mount.\nExecCondition={} {}\n",
                  unit_command(command), kIsDueOption);
  const std::string clear_dead_mount = "stat -f \"$0\" >/dev/null 2>&1 || fusermount3 -uqz \"$0\"";
  return fmt::format(R"(# Written by kinfs. To change it, use: systemctl{3} edit
[Unit]
Description=kinfs: mount of the shared directory
Documentation=man:mount.kinfs(8) man:kinfs-howto(7)
# The mount survives a restart of the daemon. It stops before the daemon, and saves its last changes.
Wants={0}
After={0}
{4}StartLimitIntervalSec=15min
StartLimitBurst=150

[Service]
Type=forking
{5}ExecStartPre=-{1}
ExecStart={2}
# Without root, the start takes in the files that were put into the directory before.
TimeoutStartSec=15min
KillMode=mixed
Restart=on-failure
RestartSec=2s

[Install]
WantedBy={6}
)",
                     daemon_unit(), unit_command({"/bin/sh", "-c", clear_dead_mount, directory}), unit_command(command),
                     is_of_user ? " --user" : "", is_of_user ? "" : disk, is_of_user ? "" : condition,
                     start_target(is_of_user));
}

std::string backup_unit_stem() { return of_instance("kinfs-backup", "-"); }

std::string backup_service_unit(const std::vector<std::string>& command, bool is_of_user) {
  return fmt::format(R"(# Written by kinfs. To change it, use: systemctl{0} edit
[Unit]
Description=kinfs: backup of the shared directories
Documentation=man:kinfs-backup(7)
After={1} {2}
# A backup that fails is tried twice more, as when the network comes late.
StartLimitIntervalSec=12h
StartLimitBurst=3

[Service]
Type=oneshot
ExecStart={3}
Restart=on-failure
RestartSec=1h
Nice=10
KillMode=mixed
)",
                     is_of_user ? " --user" : "", daemon_unit(), mount_unit_of("home"), unit_command(command));
}

std::string backup_timer_unit(bool is_of_user) {
  return fmt::format(R"(# Written by kinfs. To change it, use: systemctl{} edit
[Unit]
Description=kinfs: daily backup of the shared directories
Documentation=man:kinfs-backup(7)

[Timer]
OnCalendar=03:00
RandomizedDelaySec=30min
# A machine that was off at that time catches up.
Persistent=true

[Install]
WantedBy=timers.target
)",
                     is_of_user ? " --user" : "");
}

std::string data_dir_drop_in(const std::string& path, bool is_in_a_home) {
  // Unlike ReadWritePaths=, BindPaths= also reaches into the directories that the unit hides.
  return fmt::format(
      "# Written by kinfs for --data-dir.\n[Unit]\nRequiresMountsFor={0}\n\n[Service]\nBindPaths={0}\n{1}",
      unit_word(path, "%"), is_in_a_home ? "ProtectHome=tmpfs\n" : "");
}

}  // namespace kinfs::daemon
