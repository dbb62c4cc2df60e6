// A file that is open on this mount, or has unpublished changes: the working version that all handles of the mount
// share.
//
// Invariants:
//  - `shown` and `dots` say which versions the next put supersedes; only adopting, publishing and moving change
//    them;
//  - they never name bytes that a program which overwrites the file cannot have seen: see Writers.
//
// Threading: inside the strand. `writing` serializes changes of the content; the row's lock (RowClient::lock), taken
// before it, serializes puts.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/client.h"
#include "fs/content/file_content.h"
#include "fs/files/draft.h"
#include "fs/files/inode_table.h"
#include "fs/files/writers.h"
#include "fs/format/entry.h"
#include "fs/merge/on_top.h"
#include "fs/merge/siblings.h"
#include "fs/rows/row_state.h"

namespace kinfs::fs {

struct OpenFile {
  std::uint64_t node = 0;
  RowId at;
  std::string name;  // the name under which the row shows the file

  Entry entry;  // current attributes; size, content and root only as last sealed
  std::shared_ptr<FileContent> content;
  std::int64_t ctime_ns = 0;
  AsyncMutex writing;

  RowPtr base;                 // the state of the row to which `dots` belong; null: fetch it before the next put
  std::optional<Shown> shown;  // the version on which this one is based; none for a new file
  std::vector<Dot> dots;

  Draft draft;
  std::int64_t retry_ms = 0;        // the timer does not try again before this time
  /// All blocks of `entry` and of the draft's offer were named by the row, held (Client::hold_trees) or put at this
  /// time or later.
  std::int64_t blocks_ms = 0;
  std::int64_t unsealed_ms = 0;       // when the first write since the last seal began: its blocks may be as old
  bool synced = false;                // the published version is known to be on disk
  std::optional<Error> deferred;      // error of a background put: the next flush returns it, unless all is put by then
  std::size_t handles = 0;
  std::size_t written_bytes = 0;  // of `content`, as last counted
  bool publishing = false;        // the timer or a release is publishing the file
  int writes = 0;                 // calls that are changing `content`
  std::int64_t used_ms = 0;       // the time of the last open or read
  /// The file may have lost its name before the last open for writing, unknown to this host. That program means the
  /// name, so its writes count as an edit. A quorum's answer or an own version ends the doubt; no clock does.
  bool may_be_outdated = false;
  Writers writers;
  std::vector<LockRange> locked;  // by programs of this mount, against other hosts
  /// Set while this mount has commits in the log of the file, which is a database: when it last said so at once.
  std::optional<std::int64_t> logged_ms;

  bool attached() const { return draft.state() != Draft::State::kDetached; }
  bool unpublished() const { return draft.is_unpublished(); }
  /// Whether another version must not replace this one now, because a change would be lost.
  bool being_changed() const { return unpublished() || writes > 0; }
  bool created() const { return attached() && !shown; }  // no row has the file yet
  std::uint64_t size() const { return entry.type == FileType::kRegular && content ? content->size() : entry.size; }
  /// Whether the changes can go on top of any other content.
  bool fits_anywhere() const { return shown && draft.fit() != Draft::Fit::kOnItsBase; }
  /// Whether `now`, which the row shows for the file, has newer bytes that this mount does not show, because a program
  /// may write to the older ones. No call of this mount may then remove or replace `now`.
  bool stays_behind(const Shown& now) const;
  /// Whether a program has locked the whole file exclusively. Writers are then taken to know the version that the lock
  /// has brought, through whichever descriptor they write.
  bool is_locked_whole() const;
  /// Notes that the content is about to become that of `next`, which other hosts may have written.
  void goes_to(const Entry& next);
  /// Takes the attributes of `now`, but for those that were changed here since `before`.
  void take_attributes(const Entry& before, const Entry& now);
  /// Bases the file on its own version of `event`, which `state` has. Returns false if it has not.
  bool stand_on(const RowState& state, const EventId& event, const Entry& own);
  /// Notes that an attribute or the content has changed.
  void touch(std::int64_t mono_ms, std::int64_t wall_ns);
};
using FilePtr = std::shared_ptr<OpenFile>;

/// Keeps a file in OpenFiles while a call works on it.
class Use {
 public:
  explicit Use(FilePtr file) : file_(std::move(file)) { ++file_->handles; }
  ~Use() { --file_->handles; }
  Use(const Use&) = delete;
  Use& operator=(const Use&) = delete;

 private:
  FilePtr file_;
};

/// Keeps other versions from replacing the content while a call changes it: see OpenFile::being_changed().
class Writing {
 public:
  explicit Writing(FilePtr file) : file_(std::move(file)) { ++file_->writes; }
  ~Writing() { --file_->writes; }
  Writing(const Writing&) = delete;
  Writing& operator=(const Writing&) = delete;

 private:
  FilePtr file_;
};

/// Returns the name of `state` that shows the version of `event`, or an equal version; null if there is none.
const Shown* shown_with(const RowState& state, const EventId& event);

/// Bases `file` on the version that `state` shows as `shown`.
void adopt(OpenFile& file, Client& client, BlockCache& cache, VolumeId volume, const RowPtr& state, const Shown& shown);

}  // namespace kinfs::fs
