// The folders that a backup reads: one mount of each shared directory.
#pragma once

#include <string>
#include <vector>

#include "daemon/cli/common/session.h"
#include "daemon/cli/tree/open_path.h"

namespace kinfs::daemon {

/// Mounts that last only for one command.
class PassingMounts {
 public:
  PassingMounts() = default;
  PassingMounts(const PassingMounts&) = delete;
  PassingMounts& operator=(const PassingMounts&) = delete;
  /// Hides those that are left.
  ~PassingMounts();

  /// Makes the private folder `directory`, and mounts `volume` there with these options of mount.kinfs.
  Result<void> mount(const std::string& volume, const std::string& directory, const std::string& options);
  /// Unmounts all, and waits until the daemon at `socket` has their changes.
  Result<void> end(const std::string& socket);

 private:
  std::vector<std::string> directories_;
};

class BackupSources {
 public:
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
  PassingMounts own_mounts_;
  std::vector<OpenPath> tops_;  // closed before these end
};

}  // namespace kinfs::daemon
