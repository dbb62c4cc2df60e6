// The folders that a backup reads: a private mount of each volume, all of one instant.
//
// A backup has each volume at the path of its usual mount. So the private ones lie at these paths below a *root*, whose
// folders are copies of the real ones. A mount namespace would need no root, but only root has one with true owners.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "daemon/cli/backup/contents.h"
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
  /// `mounts_folder` is private, and the caller has its lock. `socket` is an absolute path.
  BackupSources(std::string socket, const std::string& mounts_folder);
  BackupSources(const BackupSources&) = delete;
  BackupSources& operator=(const BackupSources&) = delete;
  /// Unmounts all, and ends the instant.
  ~BackupSources();

  /// Takes the instant, mounts it, and writes kContentsFile. Fails with kUnavailable if a usual mount is down, if there
  /// is none, or if the host may lack names.
  Result<void> open(Status status);
  const std::string& root() const { return root_; }
  /// Returns all that is to be saved, as paths in the backup. Each lies at root() + PATH.
  const std::vector<std::string>& paths() const { return paths_; }
  std::uint64_t contents_bytes() const { return contents_bytes_; }
  /// Whether a path in the backup is that of a hidden file (fs/past/hidden_files.h).
  bool is_hidden(const std::string& path) const { return path.starts_with(hidden_ + "/"); }
  /// Ends the instant. Fails with kUnavailable if it has ended before, or if a private mount has left its place or
  /// died: a reader may have seen an empty folder.
  Result<void> end();
  /// Prints what the backup lacks, such as the local folders of other hosts, and what it has at an unusual path.
  void print_notes() const;

 private:
  bool release_instant();
  void clear_root() const;
  bool can_mount_at(const std::string& path) const;
  Result<void> mount_volumes(const Status& status, std::vector<BackupContents::Volume>& volumes);
  Result<void> add_hidden_files(const BackupContents::Volume& volume);
  void note_local_files(const BackupContents::Volume& volume, const std::string& host);
  void copy_folders_above() const;

  const std::string socket_, folder_, root_, hidden_;
  std::optional<std::uint64_t> instant_;
  std::optional<PassingMounts> mounts_;
  std::vector<OpenPath> tops_;
  std::vector<std::string> paths_, lacking_, displaced_;
  std::uint64_t contents_bytes_ = 0;
};

}  // namespace kinfs::daemon
