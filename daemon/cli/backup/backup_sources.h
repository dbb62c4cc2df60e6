// The folders that a backup reads: one mount of each shared directory.
#pragma once

#include <string>
#include <vector>

#include "daemon/cli/common/session.h"
#include "daemon/cli/tree/open_path.h"

namespace kinfs::daemon {

class BackupSources {
 public:
  BackupSources() = default;
  BackupSources(const BackupSources&) = delete;
  BackupSources& operator=(const BackupSources&) = delete;
  /// Ends the mounts that open() has made.
  ~BackupSources();

  /// Finds the mounts of the daemon at `socket`, and keeps them busy, so that a plain umount(8) fails. A volume that
  /// this host never mounts is mounted read-only below `mounts_folder`. Fails with kUnavailable if a mount is down, if
  /// there is none, or if the host may lack names.
  Result<void> open(Session& session, Status status, const std::string& socket, const std::string& mounts_folder);
  std::vector<std::string> folders() const;
  /// Fails with kUnavailable if a mount has left its place or died since open(). A reader may have seen an empty
  /// folder.
  Result<void> check_still_mounted() const;
  /// Prints what these mounts do not show, such as the local folders of other hosts.
  void print_left_out(const Status& status) const;

 private:
  Result<std::string> mount_for_backup(const std::string& volume, const std::string& socket, const std::string& host);

  std::string mounts_folder_;
  std::vector<OpenPath> tops_;
  std::vector<std::string> own_mounts_;
};

}  // namespace kinfs::daemon
