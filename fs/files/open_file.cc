// Working versions: see open_file.h.
#include "fs/files/open_file.h"

#include <fmt/format.h>

#include <algorithm>

#include "fs/format/acl.h"
#include "fs/format/facts.h"
#include "fs/format/keys.h"
#include "fs/merge/parts.h"

namespace kinfs::fs {
namespace {

constexpr std::int64_t kRetryMs = 1'000;   // after a background put failed
constexpr std::int64_t kLoggedMs = 1'000;  // a busy log leaves the puts of its database to the timer

void copy_sealed_content(const Entry& from, Entry* to) {
  to->size = from.size;
  to->content = from.content;
  to->root = from.root;
  to->holes = from.holes;
  to->blocks_synced = from.blocks_synced;
}

}  // namespace

OpenFile::State OpenFile::state() const {
  if (attached()) return shown_ ? State::kNamed : State::kNew;
  return draft_.orphaned() ? State::kOrphaned : State::kDetached;
}

bool OpenFile::stays_behind(const Shown& now) const {
  if (!shown_ || !writers_.keep_base()) return false;
  // A read may miss what was written a moment ago.
  const bool is_known = shown_->facts.descends_from(now.facts.self) || shown_->version.event == now.version.event;
  return has_new_commit(now.facts, shown_->facts) || (!is_known && !has_same_content(shown_->entry, now.entry));
}

bool OpenFile::is_locked_whole() const {
  return std::ranges::any_of(locked_, [](const LockRange& range) {
    return range.is_exclusive && (range.first == kFlockByte || (range.first == 0 && range.last == kLastLockByte));
  });
}

void OpenFile::check() const {
  const auto is_in_base = [this](const Dot& dot) { return base_->row.find(dot) != nullptr; };
  expect(!base_ || std::ranges::all_of(dots_, is_in_base), "its next put would supersede a version of another state");
  const bool appends = unpublished() && draft_.fit() == Draft::Fit::kAtTheEnd;
  expect(!appends || draft_.appended_from() <= content_->size(), "its appended bytes begin beyond its end");
  const auto* put = draft_.offered();
  expect(put == nullptr || name_of(put->change.put.sort_key) == at_.name, "its pending put is for another name");
  expect(writers_.size() <= handles_, "it has a writer without a handle");
}

/// The file goes on, because to refuse its puts would lose its changes for certain.
void OpenFile::expect(bool holds, const char* fault) const {
  if (holds || std::exchange(has_reported_, true)) return;
  shared_.env.report(fmt::format(
      "the open file {:?} is in a wrong state: {}. This is a fault in kinfs; please report it", name_, fault));
}

// --- the version on which the file stands ---

void OpenFile::reset_content() {
  content_ = std::make_shared<FileContent>(shared_.client, shared_.blocks, shared_.volume, entry_);
  is_synced_ = false;
}

/// Notes that the content is about to become that of `next`, which other hosts may have written.
void OpenFile::leave_bytes_for(const Entry& next) {
  if (shown_ && !writers_.empty() && !has_same_content(shown_->entry, next)) writers_.leave(*shown_);
}

/// Takes the attributes of `now`, but for those that were changed here since `before`.
void OpenFile::take_attributes(const Entry& before, const Entry& now) {
  const Entry own{.mode = entry_.mode, .uid = entry_.uid, .gid = entry_.gid, .acl = entry_.acl};
  const bool has_other_bytes = content_->dirty() || !has_same_content(entry_, now);
  const auto take = [&](auto attribute) {
    if (entry_.*attribute == before.*attribute) entry_.*attribute = now.*attribute;
  };
  for (const auto attribute : {&Entry::mode, &Entry::uid, &Entry::gid}) take(attribute);
  for (const auto attribute : {&Entry::mtime_ns, &Entry::atime_ns}) take(attribute);
  take(&Entry::acl);
  for (const auto* side : {&own, &now}) {
    if (side->mode != before.mode || side->acl != before.acl) keep_closed(&entry_, *side);
  }
  entry_.mode &= ~06000U | set_id_bits_for(entry_, own) | (has_other_bytes ? 0 : set_id_bits_for(entry_, now));
  auto xattrs = now.xattrs;
  if (has_other_bytes) xattrs.erase(kCapability);
  merge_xattrs(xattrs, &entry_.xattrs);
}

void OpenFile::create(const RowPtr& row, Entry entry) {
  name_ = at_.name;
  entry_ = std::move(entry);
  reset_content();
  touch(shared_.env.wall_ns());
  stand_on_free_name(row);
}

void OpenFile::take_version(const RowPtr& row, const Shown& now) {
  expect(!being_changed(), "another version replaces its changes");
  // Blocks lie under the id of their file, and equal bytes of two files may be one version to the row.
  const bool same_bytes = shown_ && shown_->version.event == now.version.event && entry_.file_id == now.entry.file_id;
  leave_bytes_for(now.entry);
  name_ = now.name;
  entry_ = now.entry;
  ctime_ns_ = now.version.time_ns;
  if (!same_bytes) reset_content();
  if (is_logged_ == false) is_logged_.reset();
  stand_on_shown(row, now);
}

void OpenFile::adopt(const RowPtr& row, const Shown& now) {
  blocks_ms_ = shared_.env.real_ms();
  take_version(row, now);
}

void OpenFile::become(const RowPtr& row, const Shown& now) {
  draft_ = Draft();
  take_version(row, now);
  shared_.inodes.move(node_, Place{FileType::kRegular, now.entry.file_id, at_, now.name, now.version.event});
}

void OpenFile::go_to(const RowPtr& row, const Shown& now) {
  const auto& next = now.entry;
  if (!shown_ || !writers_.keep_base() || !is_edited_since(now, *shown_)) return adopt(row, now);
  if (stays_behind(now)) mirror_attributes({.mode = next.mode, .uid = next.uid, .gid = next.gid, .acl = next.acl});
}

void OpenFile::go_on_with(const RowPtr& row, const Shown& now) {
  take_attributes(shown_->entry, now.entry);
  if (!unpublished()) ctime_ns_ = now.version.time_ns;
  stand_on_shown(row, now);
}

void OpenFile::go_on_top(const RowPtr& row, const Shown& now, std::shared_ptr<FileContent> content) {
  if (content) {
    if (draft_.fit() == Draft::Fit::kAtTheEnd) draft_.fits_at_the_end(now.entry.size);
    leave_bytes_for(now.entry);
    entry_.file_id = now.entry.file_id;       // the blocks lie under it
    copy_sealed_content(now.entry, &entry_);  // if only attributes have changed, nothing is sealed
    content_ = std::move(content);
    count_written();
    shared_.stale_pages.push_back(node_);
  }
  go_on_with(row, now);
}

void OpenFile::go_back_to(const ReadHistory::Seen& seen) {
  shown_ = seen.shown;
  dots_ = seen.dots;
  check();
}

void OpenFile::go_back_for_writers() {
  if (auto older = writers_.take_older_base()) go_back_to({std::move(*older), {}});
}

void OpenFile::stand_on_shown(const RowPtr& row, const Shown& now) {
  base_ = row;
  shown_ = now;
  dots_ = superseded_by_write(row->view, &now);
  check();
}

void OpenFile::stand_on_free_name(const RowPtr& row) {
  base_ = row;
  dots_ = superseded_by_write(row->view, nullptr);
  check();
}

bool OpenFile::stand_on(const RowPtr& row, const EventId& event, const Entry& own) {
  const auto* now = shown_with(*row, event);
  if (now == nullptr) return false;
  auto next = *now;
  dots_ = superseded_by_write(row->view, now);
  const bool has_other_log =
      shown_ && now->facts.logged_by().event != event && has_new_commit(now->facts, shown_->facts);
  if (!has_same_content(now->entry, own) || has_other_log) {
    // The name shows this version together with the bytes or the log of another host.
    std::erase_if(next.dots, [&](const Dot& dot) { return row->row.find(dot)->event != event; });
    next.version = *row->row.find(next.dots.front());
    next.facts = facts_of(next.version);
    next.entry = own;
    dots_ = next.dots;
  } else if (now->dots.size() > 1) {
    take_attributes(own, now->entry);  // the next put supersedes the versions that have changed them
  }
  base_ = row;
  shown_ = std::move(next);
  check();
  return true;
}

void OpenFile::stand_beside(const RowPtr& row) {
  base_ = row;
  dots_.clear();
  check();
}

void OpenFile::regain_base(const RowPtr& row) {
  stand_beside(row);
  if (shown_ && stand_on(row, shown_->version.event, shown_->entry)) take_shown_name();
}

// --- the name ---

/// The row may show the file's version under another name than it was written under.
void OpenFile::take_shown_name() {
  if (shown_->name == name_) return;
  shared_.stale_names.push_back({shared_.inodes.node_of(at_.directory), name_});
  name_ = shown_->name;
  if (auto* inode = shared_.inodes.find(node_); inode != nullptr) inode->name = name_;
}

void OpenFile::follow_rename(const Shown& from, const RowPtr& row, const Entry& entry, const Version& version) {
  is_synced_ = false;
  // The moved version may be newer than the open one, or may have got an id of its own.
  const bool same_bytes = entry_.file_id == entry.file_id && shown_ && shown_->version.event == from.version.event;
  if (same_bytes && !stays_behind(from)) return published(row, entry, version);
  if (being_changed() || stays_behind(from)) return stand_beside(row);
  leave_bytes_for(entry);
  published(row, entry, version);
  entry_ = entry;
  reset_content();
  check();
}

void OpenFile::move_to(const RowId& at, const std::string& name) {
  at_ = at;
  name_ = name;
  draft_.no_longer_fits(Draft::Fit::kAnywhere);  // the program did not overwrite what is under this name
  check();
}

void OpenFile::orphan(const RowId& name) {
  if (is_used() && !is_local(name.directory)) draft_.orphan({{name.directory, name.name}, shared_.client.next_event()});
  is_synced_ = true;  // an fsync has no work before the next change
  abandon();
  check();
}

void OpenFile::drop() {
  shared_.written_bytes -= std::exchange(written_bytes_, 0);
  abandon();
}

// --- handles ---

void OpenFile::open(std::uint64_t handle, const OpenFlags& flags, bool is_writer) {
  ++handles_;
  if (is_writer) writers_.add(handle, flags.append, flags.truncate || flags.has_made);
  if (flags.write) {
    const auto row = shared_.rows.known(at_);
    may_be_outdated_ = !row || !shared_.rows.is_confirmed(*row);
  }
  used_ms_ = shared_.env.mono_ms();
  check();
}

void OpenFile::release(std::uint64_t handle) {
  writers_.remove(handle);
  --handles_;
  check();
}

// --- changes ---

void OpenFile::touch(std::int64_t wall_ns) {
  draft_.change(shared_.env.mono_ms());
  ctime_ns_ = wall_ns;
  check();
}

void OpenFile::count_written() {
  shared_.written_bytes -= std::exchange(written_bytes_, content_->written_bytes());
  shared_.written_bytes += written_bytes_;
}

void OpenFile::begin_change(std::uint64_t handle, Write how) {
  expect(is_being_written() && !content_lock_.idle(), "its content changes without the lock");
  writers_.change(handle, how == Write::kAppend);
  if (!content_->dirty()) unsealed_ms_ = shared_.env.real_ms();
  if (how != Write::kAppend) draft_.no_longer_fits(Draft::Fit::kAtTheEnd);
  if (how != Write::kPatch) draft_.no_longer_fits(Draft::Fit::kInLockedRanges);
}

void OpenFile::end_change() {
  is_logged_ = is_logged_.value_or(false);  // a checkpoint may write the same bytes
  entry_.mtime_ns = shared_.env.wall_ns();
  touch(entry_.mtime_ns);
  if (find_xattr(entry_.xattrs, kCapability) == nullptr) return;
  set_xattr(kCapability, {std::nullopt, shared_.client.next_hlc()}, &entry_.xattrs);
}

Task<Result<Unit>> OpenFile::write(std::uint64_t handle, std::uint64_t offset, Bytes data, Write how) {
  if (how == Write::kPatch || is_locked_whole()) note_seen(handle);
  if (how == Write::kAppend && offset != content_->size()) {
    offset = content_->size();
    shared_.stale_pages.push_back(node_);  // the kernel has cached these bytes at the end that it knew
  }
  const auto bytes = data.size();
  begin_change(handle, how);
  auto done = co_await content_->write(offset, std::move(data));
  count_written();
  if (!done) co_return done;
  if (how == Write::kPatch) draft_.patch(offset, bytes);
  if (how == Write::kAppend && !unpublished()) draft_.fits_at_the_end(offset);
  end_change();
  co_return done;
}

Task<Result<Unit>> OpenFile::truncate(std::uint64_t handle, std::uint64_t size, bool is_blind) {
  begin_change(handle, Write::kInPlace);
  auto done = co_await content_->truncate(size);
  count_written();
  if (!done) co_return done;
  // While another handle keeps the file on its version, no program of this mount can look at a newer one.
  if (is_blind && !writers_.keep_base(handle)) draft_.fits_anywhere();
  end_change();
  co_return done;
}

Task<Result<Unit>> OpenFile::punch(std::uint64_t handle, std::uint64_t from, std::uint64_t to) {
  begin_change(handle, Write::kInPlace);
  auto done = co_await content_->punch(from, to);
  if (!done) shared_.drop_pages(node_);
  count_written();
  end_change();
  co_return done;
}

Task<Result<Unit>> OpenFile::send_written() {
  auto done = co_await content_->send_written();
  count_written();
  co_return done;
}

Task<Result<Unit>> OpenFile::seal(SyncedBlocks synced) {
  Entry sealed = entry_;
  const auto since_ms = content_->dirty() ? std::min(blocks_ms_, unsealed_ms_) : blocks_ms_;
  const auto before = content_;
  auto done = co_await before->seal(sealed, synced);
  count_written();
  if (!done || content_ != before) co_return done;  // a clean file may have gone to another version meanwhile
  blocks_ms_ = since_ms;
  connections_.sealed = shared_.client.connections();
  copy_sealed_content(sealed, &entry_);
  check();
  co_return done;
}

void OpenFile::change_attributes(const Change& change) {
  set_attributes(change, &entry_);
  touch(shared_.env.wall_ns());
}

void OpenFile::mirror_attributes(const Change& change) {
  set_attributes(change, &entry_);
  set_attributes(change, &shown_->entry);
}

bool OpenFile::change_log() {
  const auto now_ms = shared_.env.mono_ms();
  touch(shared_.env.wall_ns());
  if (is_logged_ != true) is_log_synced_ = false;
  if (std::exchange(is_logged_, true) == true && now_ms - logged_ms_ < kLoggedMs) return false;
  logged_ms_ = now_ms;
  return true;
}

bool OpenFile::end_log() {
  if (is_logged_ != true) return false;
  is_logged_ = false;
  touch(shared_.env.wall_ns());
  return true;
}

// --- puts ---

Result<void> OpenFile::offer(Draft::Offer offer) {
  auto done = draft_.offer(std::move(offer));
  check();
  return done;
}

void OpenFile::confirm_put(const RowPtr& row, bool with_sync) {
  const auto put = draft_.confirm(shared_.env.mono_ms(), is_being_written());
  // The first attempt may have sealed and put it without fsync.
  is_synced_ = with_sync && (!put.entry.root || put.entry.blocks_synced);
  published(row, put.entry, put.change.put.add.front());
}

void OpenFile::published(const RowPtr& row, const Entry& entry, const Version& version) {
  blocks_ms_ = shared_.env.real_ms();
  may_be_outdated_ = false;  // a removal of this version comes after the open
  // The kernel's pages belong to the new version if they belonged to the one before it.
  const auto before = shown_ ? shown_->version.event : EventId{};
  if (auto* inode = shared_.inodes.find(node_); inode != nullptr) {
    for (auto* kept : {&inode->cached, &inode->sized}) {
      if (*kept != version.event) *kept = *kept == before ? version.event : EventId{};
    }
  }
  if (row && stand_on(row, version.event, entry)) return take_shown_name();
  // The row has versions that this mount does not know, or a newer one has superseded this version. So it is
  // unknown whether the name still shows this version.
  shared_.stale_names.push_back({shared_.inodes.node_of(at_.directory), name_});
  if (!shown_) shown_.emplace();
  shown_->name = name_;
  shown_->entry = entry;
  shown_->version = version;
  shown_->facts = facts_of(version);
  shown_->branch = entry.branch ? *entry.branch : Branch{version.event, version.hlc, version.host, {}, false};
  shown_->dots.clear();
  stand_beside(nullptr);
}

void OpenFile::fail_put(bool is_in_doubt) {
  if (is_in_doubt) draft_.doubt();
  // The program hears of the error. Later, this must not replace what others save.
  draft_.no_longer_fits(Draft::Fit::kAnywhere);
  check();
}

void OpenFile::withdraw_commit() {
  if (draft_.offered()->change.put.blocks.empty()) return;
  // If some host has the version after all, it becomes a sibling. On top of it, the changes would be made twice.
  if (draft_.state() == Draft::State::kInDoubt) give_up_fit();
  withdraw_put();
}

bool OpenFile::give_up(const Error& why) {
  const bool was_in_doubt = draft_.state() == Draft::State::kInDoubt;
  if (draft_.withdraw().changes != draft_.changes() || is_being_written()) return false;
  if (was_in_doubt) base_ = nullptr;  // some host may have the version all the same
  drop_changes(why);
  return true;
}

void OpenFile::drop_changes(const Error& why) {
  draft_.give_up(why);
  if (!shown_) return;  // a new file, which is gone once it is closed
  entry_ = shown_->entry;
  ctime_ns_ = shown_->version.time_ns;
  reset_content();
  count_written();
  shared_.drop_pages(node_);
  check();
}

void OpenFile::confirm_orphan(std::uint64_t changes, bool with_sync) {
  draft_.confirm_orphan(changes, shared_.env.mono_ms());
  is_synced_ = with_sync;
  deferred_.reset();
  check();
}

void OpenFile::end_background_put(const Result<Unit>& done) {
  is_publishing_ = false;
  if (done) return;
  if (!refused_for_good(done.error().code)) deferred_ = done.error();
  retry_ms_ = shared_.env.mono_ms() + kRetryMs;
}

const Shown* shown_with(const RowState& state, const EventId& event) {
  for (const auto& shown : state.view.names) {
    for (const auto& dot : shown.dots) {
      const auto* version = state.row.find(dot);
      if (version != nullptr && version->event == event) return &shown;
    }
  }
  return nullptr;
}

void set_attributes(const Change& change, Entry* entry) {
  if (change.mode) entry->mode = *change.mode;
  if (change.uid) entry->uid = *change.uid;
  if (change.gid) entry->gid = *change.gid;
  if (change.mtime_ns) entry->mtime_ns = *change.mtime_ns;
  if (change.acl) entry->acl = *change.acl;
  for (const auto& [name, xattr] : change.xattrs) set_xattr(name, xattr, &entry->xattrs);
  // 0 means that nobody has set it.
  if (change.atime_ns) entry->atime_ns = *change.atime_ns != 0 ? *change.atime_ns : 1;
}

bool refused_for_good(Errc code) {
  return code == Errc::kInvalid || code == Errc::kTooLarge || code == Errc::kNameTooLong || code == Errc::kInternal;
}

}  // namespace kinfs::fs
