// A file that is open on this mount, or has unpublished changes: the working version that all handles of the mount
// share. State says whether it has a name, and Draft::State how far its changes have come.
//
//   create() --> kNew --confirm_put(), become()--> kNamed <-- adopt()
//
// From both, orphan() leads to kOrphaned and abandon() to kDetached, for good.
//
// Invariants, checked by each transition that could break them, in release too. A broken one is reported:
//  - dots() are versions of base(), and the next put supersedes them;
//  - no other version replaces changes that are unpublished or under way;
//  - the content changes only during a Writing, and has all bytes that count as appended;
//  - an offered put is for the file's row;
//  - each writer has a handle.
// Besides, dots() never name bytes that a program which overwrites the file cannot have seen: see Writers.
//
// Threading: inside the strand. lock_content() serializes changes of the content; the row's lock (RowClient::lock),
// taken before it, serializes puts. The caller of a coroutine keeps the file alive.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "fs/content/file_content.h"
#include "fs/files/draft.h"
#include "fs/files/shared.h"
#include "fs/files/writers.h"
#include "fs/merge/on_top.h"

namespace kinfs::fs {

class OpenFile {
 public:
  enum class State : std::uint8_t {
    kNew,       // no row has the file yet, and only this mount shows its name
    kNamed,     // it stands on a version of its row: shown()
    kOrphaned,  // its name is gone, and its changes go to the history of that name (fs/format/orphans.h)
    kDetached,  // its name is gone, and its changes go nowhere
  };
  enum class Write : std::uint8_t { kInPlace, kAppend, kPatch };  // kPatch: see Draft::Patch

  /// The first transition must be create() or adopt().
  OpenFile(Shared& shared, std::uint64_t node, RowId at)
      : shared_(shared), node_(node), at_(std::move(at)), blocks_ms_(shared.env.real_ms()) {}

  State state() const;
  bool attached() const { return draft_.state() != Draft::State::kDetached; }
  bool created() const { return state() == State::kNew; }
  std::uint64_t node() const { return node_; }
  const RowId& at() const { return at_; }
  const std::string& name() const { return name_; }  // under which the row shows the file
  const Entry& entry() const { return entry_; }      // current attributes; size, content and root as last sealed
  const std::shared_ptr<FileContent>& content() const { return content_; }  // for reading
  std::uint64_t size() const { return entry_.type == FileType::kRegular ? content_->size() : entry_.size; }
  std::int64_t ctime_ns() const { return ctime_ns_; }
  const RowPtr& base() const { return base_; }                  // null: fetch the row before the next put
  const std::optional<Shown>& shown() const { return shown_; }  // the version on which this one is based
  const std::vector<Dot>& dots() const { return dots_; }
  const Draft& draft() const { return draft_; }
  const Writers& writers() const { return writers_; }
  const std::vector<LockRange>& locked() const { return locked_; }  // by programs of this mount, against other hosts
  std::size_t written_bytes() const { return written_bytes_; }      // its part of Shared::written_bytes
  std::int64_t used_ms() const { return used_ms_; }                 // the time of the last open or read
  std::int64_t retry_ms() const { return retry_ms_; }               // the timer does not try again before this time
  /// All blocks of entry() and of the offer were named by the row, held (Client::hold_trees) or put at this time or
  /// later, by Env::real_ms().
  std::int64_t blocks_ms() const { return blocks_ms_; }
  /// Values of Client::connections(). No unpublished block was last confirmed before `confirmed`, and none that entry()
  /// lacks before `sealed`.
  struct Connections {
    std::uint64_t confirmed = 0, sealed = confirmed;
  };
  Connections& connections() { return connections_; }

  bool unpublished() const { return draft_.is_unpublished(); }
  bool is_being_written() const { return writes_ > 0; }
  /// Whether another version must not replace this one now, because a change would be lost.
  bool being_changed() const { return unpublished() || is_being_written(); }
  bool is_used() const { return handles_ > 0; }
  bool is_publishing() const { return is_publishing_; }  // in the background
  bool is_idle() const { return !is_used() && !is_publishing_ && !unpublished(); }
  bool is_synced() const { return is_synced_; }  // the published version is known to be on disk
  /// Whether this mount has commits in the log of the file, which is a database.
  std::optional<bool> is_logged() const { return is_logged_; }
  /// Whether a power cut could still take all versions which say that this database has a log.
  bool owes_log_sync() const { return is_logged_ == true && !is_log_synced_; }
  void confirm_log_sync() { is_log_synced_ = true; }
  /// The file may have lost its name before the last open for writing, unknown to this host. That program means the
  /// name, so its writes count as an edit. A quorum's answer or an own version ends the doubt; no clock does.
  bool may_be_outdated() const { return may_be_outdated_; }
  /// Whether the changes can go on top of any other content.
  bool fits_anywhere() const { return shown_ && draft_.fit() != Draft::Fit::kOnItsBase; }
  /// Whether `now`, which the row shows for the file, has newer bytes that this mount does not show, because a program
  /// may write to the older ones. No call of this mount may then remove or replace `now`.
  bool stays_behind(const Shown& now) const;
  /// Whether a program has locked the whole file exclusively. Writers are then taken to know the version that the lock
  /// has brought, through whichever descriptor they write.
  bool is_locked_whole() const;

  // --- the version on which the file stands; `row` is a state of its row, and shows `now` ---
  void create(const RowPtr& row, Entry entry);
  /// Takes the bytes and attributes of `now`. The file must not be being_changed().
  void adopt(const RowPtr& row, const Shown& now);
  /// Does the same for a file that has lost a race for its name, and forgets that it was made.
  void become(const RowPtr& row, const Shown& now);
  /// Adopts `now` if the writers allow that. A file that stays behind gets only its mode and its owner.
  void go_to(const RowPtr& row, const Shown& now);
  /// `now` has the same bytes. The file gets its attributes, but for those that were changed here.
  void go_on_with(const RowPtr& row, const Shown& now);
  /// Puts the changes on top of `now`. `content` has the bytes of both; null: the file's own replace those of `now`.
  void go_on_top(const RowPtr& row, const Shown& now, std::shared_ptr<FileContent> content);
  /// Goes back to the version that the saving program has seen. The later ones become siblings.
  void go_back_to(const ReadHistory::Seen& seen);
  /// Does the same if a program that only appended has overwritten: see Writers::take_older_base.
  void go_back_for_writers();
  /// The row has changed, and the name of the new file is still free.
  void stand_on_free_name(const RowPtr& row);
  /// Stands on its own version of `event`, with the entry `own`. Returns false and does nothing if `row` lacks that.
  bool stand_on(const RowPtr& row, const EventId& event, const Entry& own);
  /// Supersedes nothing of `row`, which may be null: the changes become a sibling.
  void stand_beside(const RowPtr& row);
  /// Takes `row` for the base that was unknown, and stands on its version if that is still there.
  void regain_base(const RowPtr& row);

  // --- the name; OpenFiles calls all but the first two ---
  void confirm_name() { may_be_outdated_ = false; }
  /// This mount has renamed `from`, which has become `version` of `entry`. `row` is as for confirm_put().
  void follow_rename(const Shown& from, const RowPtr& row, const Entry& entry, const Version& version);
  void move_to(const RowId& at, const std::string& name);
  /// Leads to kDetached instead if no program uses the file, or `name` lies in a local folder.
  void orphan(const RowId& name);
  void abandon() { draft_.abandon(); }
  /// The file leaves OpenFiles, and its bytes no longer count.
  void drop();

  // --- handles ---
  /// `is_writer`: the handle is to be among the writers().
  void open(std::uint64_t handle, const OpenFlags& flags, bool is_writer);
  void note_read() { used_ms_ = shared_.env.mono_ms(); }
  void note_last_close(std::uint64_t handle) { writers_.close(handle); }
  void release(std::uint64_t handle);
  void note_locks(std::vector<LockRange> ranges) { locked_ = std::move(ranges); }
  /// The program of `handle` knows the present version, because it has locked the file.
  void note_seen(std::uint64_t handle) { writers_.has_seen(handle); }

  // --- changes; the coroutines need lock_content(), and fail as those of FileContent do ---
  AsyncMutex::Awaiter lock_content() { return content_lock_.lock(); }
  Task<Result<Unit>> write(std::uint64_t handle, std::uint64_t offset, Bytes data, Write how);
  /// `is_blind`: the program has not read the file, and means to replace whatever it is.
  Task<Result<Unit>> truncate(std::uint64_t handle, std::uint64_t size, bool is_blind);
  Task<Result<Unit>> punch(std::uint64_t handle, std::uint64_t from, std::uint64_t to);
  Task<Result<Unit>> send_written();
  /// Sends the written data, and enters the result into entry().
  Task<Result<Unit>> seal(SyncedBlocks synced);
  void change_attributes(const Change& change);
  /// Takes attributes that the row has already, in the version that the file stays behind.
  void mirror_attributes(const Change& change);
  /// The log of the database has changed. Returns whether a put is to say so at once.
  bool change_log();
  /// The log is removed or empty. Returns whether that is a change.
  bool end_log();

  // --- puts; the caller of all but the last four holds the lock of the row ---
  /// Fails as Draft::offer does.
  Result<void> offer(Draft::Offer offer);
  /// The offered put is done. `row` is the state after it, or null if that is unknown.
  void confirm_put(const RowPtr& row, bool with_sync);
  /// The offered put has failed, and is to be repeated. `is_in_doubt`: some host may have it.
  void fail_put(bool is_in_doubt);
  void withdraw_put() { draft_.withdraw(); }
  /// Withdraws the offered put if it has blocks. The changes stay. On a disk without room for blocks, its repeats would
  /// keep the file from being removed or emptied.
  void withdraw_commit();
  /// The blocks that went with the offered put are synced, whatever has become of its row.
  void confirm_offered_blocks() { content_->confirm_blocks(draft_.offered()->change.put.blocks); }
  /// The changes do not fit on top of what others have saved, and become a sibling.
  void give_up_fit() { draft_.no_longer_fits(draft_.fit()); }
  /// Drops the changes of a put that was refused for good. The file is then what its row has, as on all hosts. Returns
  /// false if there are later changes: these are put together with the refused ones.
  bool give_up(const Error& why);
  /// Does the same for changes that are not offered. No call may be writing.
  void drop_changes(const Error& why);
  /// An orphan is put, with all changes up to `changes`.
  void confirm_orphan(std::uint64_t changes, bool with_sync);
  void give_up_orphan(const Error& why) { draft_.give_up(why); }
  /// The published version is on disk. That counts only if the file still has `content`.
  void confirm_sync(const std::shared_ptr<FileContent>& content) { is_synced_ |= content == content_; }
  void confirm_blocks(std::int64_t since_ms) { blocks_ms_ = std::max(blocks_ms_, since_ms); }
  void begin_background_put() { is_publishing_ = true; }
  void end_background_put(const Result<Unit>& done);
  /// Returns, once, the error of a background put. The next flush fails with it, unless all is put by then.
  std::optional<Error> take_deferred() { return std::exchange(deferred_, std::nullopt); }

 private:
  friend class Use;
  friend class Writing;
  void take_version(const RowPtr& row, const Shown& now);
  void stand_on_shown(const RowPtr& row, const Shown& now);
  void leave_bytes_for(const Entry& next);
  void take_attributes(const Entry& before, const Entry& now);
  void take_shown_name();
  void reset_content();
  void begin_change(std::uint64_t handle, Write how);
  void end_change();
  void touch(std::int64_t wall_ns);
  void count_written();
  void published(const RowPtr& row, const Entry& entry, const Version& version);
  void check() const;
  void expect(bool holds, const char* fault) const;

  Shared& shared_;
  const std::uint64_t node_;
  RowId at_;
  std::string name_;
  Entry entry_;
  std::shared_ptr<FileContent> content_;
  AsyncMutex content_lock_;
  RowPtr base_;
  std::optional<Shown> shown_;
  std::vector<Dot> dots_;
  Draft draft_;
  Writers writers_;
  Connections connections_{shared_.client.connections()};
  std::vector<LockRange> locked_;
  std::optional<Error> deferred_;
  std::size_t handles_ = 0, writes_ = 0, written_bytes_ = 0;
  std::int64_t blocks_ms_, ctime_ns_ = 0, used_ms_ = 0, retry_ms_ = 0;
  std::int64_t unsealed_ms_ = 0;   // when the first write since the last seal began: its blocks may be as old
  std::optional<bool> is_logged_;  // none: no program here has written this version or its log
  bool is_log_synced_ = false;
  std::int64_t logged_ms_ = 0;     // when change_log() last returned true
  bool is_synced_ = false, is_publishing_ = false, may_be_outdated_ = false;
  mutable bool has_reported_ = false;
};
using FilePtr = std::shared_ptr<OpenFile>;

/// Keeps a file in OpenFiles while a call works on it.
class Use {
 public:
  explicit Use(FilePtr file) : file_(std::move(file)) { ++file_->handles_; }
  ~Use() { --file_->handles_; }
  Use(const Use&) = delete;
  Use& operator=(const Use&) = delete;

 private:
  FilePtr file_;
};

/// Keeps other versions from replacing the content while a call changes it: see OpenFile::being_changed().
class Writing {
 public:
  explicit Writing(FilePtr file) : file_(std::move(file)) { ++file_->writes_; }
  ~Writing() { --file_->writes_; }
  Writing(const Writing&) = delete;
  Writing& operator=(const Writing&) = delete;

 private:
  FilePtr file_;
};

/// Returns the name of `state` that shows the version of `event`, or an equal version; null if there is none.
const Shown* shown_with(const RowState& state, const EventId& event);
/// Sets the attributes of `change` in `entry`, but not its size.
void set_attributes(const Change& change, Entry* entry);
/// Whether a put that failed with `code` can never succeed. After any other error the put may have taken effect on
/// some host. It is then repeated with the same event, because a new event would conflict with it.
bool refused_for_good(Errc code);

}  // namespace kinfs::fs
