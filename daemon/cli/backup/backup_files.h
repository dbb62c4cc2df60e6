// The private files with which a user backs up one host: the password, further variables for restic, the repositories
// of the daily backups, and those that have existed. They lie beside the configuration, and never in a shared
// directory.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "daemon/cli/backup/restic.h"
#include "daemon/cli/common/backup_password.h"
#include "storage/base/descriptor.h"

namespace kinfs::daemon {

/// Returns a repository as restic takes it in any working directory. Fails with kRefused if it lies in a mount of
/// kinfs.
Result<std::string> checked_repository(const std::string& given);
/// Returns the address of a repository without the password that it may have.
std::string shown_repository(const std::string& repository);

/// Reads one line from standard input, and asks for it on a terminal. Leaves out the space around it.
std::string typed_password();

class BackupFiles {
 public:
  /// `socket` is an absolute path.
  explicit BackupFiles(const std::string& socket);

  const std::string& stem() const { return stem_; }
  std::string password_file() const { return stem_ + kPasswordEnding; }
  std::string variables_file() const { return stem_ + kVariablesEnding; }
  /// Returns the folder below which a backup or a restore has its private mounts.
  const std::string& mounts_folder() const { return mounts_folder_; }

  /// Keeps other backups of this host away while the result lives. Fails with kBusy.
  Result<Descriptor> lock() const;
  /// One place of the daily backup.
  struct Daily {
    std::string repository;
    std::string password_file;  // empty: the usual one
    std::string suffix;         // of the names of its files: empty for the first place, then "-2" and so on
  };
  /// Returns none if no daily backup is set up.
  Result<std::vector<Daily>> dailies() const;
  /// Returns nullopt if no daily backup goes to `repository`, or if the files cannot be read.
  std::optional<Daily> daily_to(const std::string& repository) const;
  /// Adds a place, or changes its password file. A new one neither checks nor thins.
  Result<Daily> add_daily(const std::string& repository, const std::string& password_file) const;
  Result<void> remove_daily(const Daily& daily) const;
  /// Returns the part of the repository that the next daily backup checks; nullopt if it neither checks nor thins.
  std::optional<int> part_to_check(const Daily& daily) const;
  Result<void> set_part_to_check(const Daily& daily, std::optional<int> part) const;
  /// This file names the tree of a backup whose restore has begun, and has not ended.
  std::string unfinished_file() const { return own_stem_ + ".restoring"; }
  /// An empty `tree` removes that file.
  Result<void> note_unfinished(const std::string& tree) const;
  /// Whether note_repository() was ever called for it. If so, its absence is no reason to make it.
  bool knows_repository(const std::string& repository) const;
  Result<void> note_repository(const std::string& repository) const;

  /// Returns the variables of this process, or for a run that `is_unattended` those that a timer has too, and then
  /// those of variables_file(). They name a password: `given_file`, else one that they name anyway, else
  /// password_file(). Fails with kRefused if a file with secrets is shared, or open to other users.
  Result<Environment> environment(const std::string& given_file, bool is_unattended) const;
  /// Writes password_file(): `chosen`, or a random one if that is empty.
  Result<void> make_password(const std::string& chosen) const;
  /// Whether kinfs has never made a password or opened a repository with these files.
  bool is_unused() const;
  /// Notes that the user has the password of password_file().
  Result<void> note_password_kept() const;
  /// Does that if `copy` is this password. Fails with kRefused if it is not.
  Result<void> confirm_password(const std::string& copy) const;

 private:
  std::string stem_, own_stem_, mounts_folder_;  // other shares may have `stem_` too
};

}  // namespace kinfs::daemon
