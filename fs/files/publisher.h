// Puts the changes of open files into their rows, and bounds how much unsent data waits in memory.
//
// SQLite commits to a write-ahead log, and leaves the database as it is for hours. Applied to what another
// host has made of the database meanwhile, the log would overwrite that. So each change of a log is an edit of its
// database too (Facts::is_logged).
//
// Invariant: a put with an unknown outcome is repeated with the same event before any other put of its row.
//
// Threading: inside the strand.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "fs/files/block_holder.h"
#include "fs/files/closer.h"
#include "fs/files/file_loader.h"
#include "fs/files/open_files.h"

namespace kinfs::fs {

inline constexpr std::size_t kMaxWrittenBytes = 64 << 20;  // written and not sent, of all files
// Bytes in memory of closed files that could not be put. Above this limit, writes fail until these files are put.
inline constexpr std::size_t kMaxBacklogBytes = 256 << 20;

class Publisher {
 public:
  Publisher(Shared& shared, OpenFiles& files, FileLoader& loader, BlockHolder& holder, Closer& closer)
      : shared_(shared), files_(files), loader_(loader), holder_(holder), closer_(closer) {}

  /// Puts the file's changes into its row. With `sync`, returns once they are on disk at W.
  Task<Result<Unit>> publish(FilePtr file, bool sync);
  /// Does the same. The caller holds the lock of the file's row.
  Task<Result<Unit>> publish_locked(FilePtr file, bool sync);
  /// Publishes in the background. The next flush returns the error; tick() tries again.
  void publish_later(const FilePtr& file);
  /// Repeats the put of `file` with the unknown outcome. The caller holds the lock of the file's row. Returns false if
  /// others have changed the file since. Its changes are then on top of that, and must be put anew.
  Task<Result<bool>> put_pending(FilePtr file, bool sync, bool exclusive = false);
  /// Puts a new file, unless others have changed its row: then returns false. The caller holds the lock of the row.
  Task<Result<bool>> put_if_unnamed(FilePtr file) { return put_file(std::move(file), false, /*exclusive=*/true); }
  /// Changes the attributes of the newer version that `file` stays behind, and leaves the file on its own. A version
  /// of the old bytes would be a sibling. Returns false and does nothing if the file is not behind.
  Task<Result<bool>> change_newer(FilePtr file, Change change);
  Closer& closer() { return closer_; }
  /// Returns null if `log` is not the name of a log, or no program here may write to its database.
  Task<Result<FilePtr>> database_of(RowId log);
  /// Notes that the file at row `at` is removed or empty. If it was the write-ahead log of a database that is open
  /// here, a new version of the database says so.
  Task<Unit> log_ends(RowId at);
  /// Publishes all files, and returns the first error. Stops early after a timeout, because no host answers then.
  Task<Result<Unit>> publish_all();
  /// Returns the names of files with unpublished changes, and of those that a failed put has replaced, for the log.
  std::vector<std::string> unpublished() const;

  /// Returns what no program was told, collected since the last call: the changes of closed files that the cluster
  /// refuses for good.
  std::vector<std::string> take_given_up() { return std::exchange(given_up_, {}); }

  /// Fails with the error of the last failed put if too much data waits in memory. The caller then accepts no more
  /// writes.
  Result<void> check_backlog() const;
  /// Waits until at most kMaxWrittenBytes of all files are written and not sent.
  Task<Unit> limit_written();
  /// Drops idle files, and publishes those whose changes are old.
  void tick();

 private:
  Task<Result<Unit>> log_changes(FilePtr file, bool sync);
  Task<Result<Unit>> publish_orphan(FilePtr file, bool sync);
  Task<Result<Unit>> sync_published(FilePtr file);
  Task<Result<bool>> put_file(FilePtr file, bool sync, bool exclusive = false);
  Task<Result<Unit>> confirm_offer(FilePtr file, bool is_put);
  void note_given_up(const OpenFile& file, const Error& why);
  void count_backlog();

  Shared& shared_;
  OpenFiles& files_;
  FileLoader& loader_;
  BlockHolder& holder_;
  Closer& closer_;
  std::size_t backlog_ = 0;         // see kMaxBacklogBytes; as of the last tick()
  std::optional<Error> put_error_;  // of the last background put that failed
  std::vector<std::string> given_up_;
};

}  // namespace kinfs::fs
