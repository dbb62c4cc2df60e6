// Makes the bytes of a file follow its lock from host to host: the next holder reads what the last one wrote.
//
// Threading: inside the strand.
#pragma once

#include <cstdint>
#include <vector>

#include "fs/files/publisher.h"

namespace kinfs::fs {

/// Notices to the kernel for which a lock waits. Each task ends when the kernel has done it.
class AwaitedNotices {
 public:
  virtual ~AwaitedNotices() = default;
  /// Writes the changed pages of shared maps, then drops all pages and the attributes.
  virtual Task<Unit> drop_pages(std::uint64_t node) = 0;
  virtual Task<Unit> drop_name(StaleName name) = 0;
};

/// Whether `range` has the bytes that SQLite locks to read a database. In WAL mode it keeps them until it closes that.
inline bool is_sqlite_shared_lock(const LockRange& range) {
  constexpr std::uint64_t kPendingByte = 0x4000'0000, kLastSharedByte = kPendingByte + 511;
  return range.first >= kPendingByte && range.last == kLastSharedByte;
}

class Coherence {
 public:
  Coherence(Shared& shared, OpenFiles& files, const NodeNumbers& numbers, FileLoader& loader, Publisher& publisher)
      : shared_(shared), files_(files), numbers_(numbers), loader_(loader), publisher_(publisher) {}
  /// `kernel` may be null.
  void tell(AwaitedNotices* kernel) { kernel_ = kernel; }

  /// Puts a new file that is still untouched exclusively. If another host has made the name first, `file` becomes that
  /// file, so that both hosts lock the same one. Unless `for_lock`, it does so only while that file is empty too.
  /// In all other cases, and if the creator may not open the other file, `file` stays unpublished.
  Task<Result<Unit>> claim_name(FilePtr file, bool for_lock);
  /// Call this before the first lock. Does claim_name(). If another host has made the empty file, makes sure that it
  /// has won the name: the loser of a race is visible for a moment. Else `file` becomes the winner's. A read-only
  /// mount puts nothing, so it goes by the race as far as that shows.
  Task<Result<Unit>> before_locking(FilePtr file);
  /// Whether `file` is a database whose write-ahead log is open here. That log fits no other version (publisher.h).
  /// Either may be linked. A row that cannot be read counts as absent: then no other host grants locks either.
  Task<bool> has_open_log(RowId database);
  /// Returns the range that other hosts must leave free for a lock of `range`. That is an exclusive one for the lock
  /// which SQLite holds while it uses a database in WAL mode: its users share memory, so they must be on one host.
  Task<LockRange> range_between_hosts(FilePtr file, LockRange range);
  /// Returns the row of the file, and those of its journal and its log. The file may be closed.
  Task<Result<std::vector<RowId>>> rows_under_lock(FilePtr file);
  /// Publishes the file, moves it to its newest version, and has the kernel forget the older one.
  Task<Result<Unit>> after_locking(FilePtr file);
  /// Publishes the file and its write-ahead log; `with_maps`: also what was written through shared maps.
  Task<Result<Unit>> before_release(FilePtr file, bool with_maps);

 private:
  /// Returns false if a program has changed the file meanwhile, or it has moved.
  Task<Result<bool>> read_anew(FilePtr file);
  Task<Result<RowPtr>> read_after_race(RowId at);
  bool may_have_lost(const OpenFile& file, const RowId& at) const;
  /// Takes the lock of the row. Returns false if it `yields` to a race that is undecided.
  Task<Result<bool>> join_winner(FilePtr file, RowId at, bool yields);
  Task<Unit> forget_row(RowId at);

  Shared& shared_;
  OpenFiles& files_;
  const NodeNumbers& numbers_;
  FileLoader& loader_;
  Publisher& publisher_;
  AwaitedNotices* kernel_ = nullptr;
};

}  // namespace kinfs::fs
