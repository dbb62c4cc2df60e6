// kinfs backup: saves all shared directories with restic, and tells the cluster. See kinfs-backup(7).
#pragma once

#include <optional>
#include <string>

namespace kinfs::daemon {

/// The timer runs the command with this option. Installed units rely on it.
inline constexpr const char* kScheduledOption = "--scheduled";

struct BackupOptions {
  std::string repository;     // empty: each one of the daily backup
  std::string password_file;  // empty: see BackupFiles::environment()
  bool is_daily = false;      // set the timer up too
  bool is_new = false;        // make the repository, although the cluster knows of backups in it
  bool is_scheduled = false;
  bool confirms = false;  // instead, compare the password with the user's copy on standard input
  bool stops = false;  // end the daily backup instead
  std::string host;    // with `stops`; empty: this one
  std::optional<bool> thins = {};  // for the daily backup; nullopt: as before, and a new one does
  bool restores = false;           // instead, fill the empty cluster from the repository
  std::string snapshot = {};       // with `restores`: the beginning of an id of restic
  bool keeps_numbers = false;      // with `restores`: owners keep their numbers, whatever logins have them here
  bool names_share = false;        // with `restores`: the user has chosen one, so the others are left alone
};

/// Returns the exit code: 0 only if each file of each shared directory is in a backup on another disk.
int backup(const BackupOptions& options, const std::string& socket_option);

}  // namespace kinfs::daemon
