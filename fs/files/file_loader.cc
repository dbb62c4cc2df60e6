#include "fs/files/file_loader.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "fs/files/own_files.h"
#include "fs/files/patches.h"
#include "fs/format/facts.h"
#include "fs/merge/parts.h"
#include "fs/rows/link_rows.h"

namespace kinfs::fs {
namespace {

constexpr std::int64_t kAloneMs = 5'000;         // after a failed get, open files keep the attributes known here
constexpr std::int64_t kOverlapMs = 1'000;       // of saves that others would see one after the other
constexpr std::size_t kMostAppended = 16 << 20;  // that is written anew when others have appended too
constexpr std::int64_t kQuietMs = 2'000;         // since its last read: no program is reading the file

/// Whether `row` proves that the version of `file` was removed, or that another file was renamed over it. A version
/// that was only merged with this one, or that follows a backup, proves nothing.
bool is_unlinked(const RowState& row, const OpenFile& file) {
  const auto& own = file.shown()->facts.self;
  const auto removes = [&](const Version& version) {
    const auto facts = facts_of(version);
    return facts.is_removal && row.view.links.empty() && facts.set_aside <= own.hlc && facts.descends_from(own);
  };
  const auto replaces = [&](const Shown& shown) {
    const auto& past = shown.facts.recent;
    return shown.entry.file_id != file.entry().file_id && shown.facts.set_aside <= own.hlc &&
           std::any_of(past.begin(), past.end(), [&](const Save& save) { return save.event == own.event; });
  };
  return std::any_of(row.row.versions.begin(), row.row.versions.end(), removes) ||
         std::any_of(row.view.names.begin(), row.view.names.end(), replaces);
}

/// Returns the last name of the file that has left `row`.
RowId last_name(const RowId& at, const RowState& row) {
  if (row.view.unlinks.empty()) return at;
  const auto place = *facts_of(*row.row.find(row.view.unlinks.back())).unlinked;
  return {place.first, place.second};
}

/// Whether `name` is the log of a database that may still be there. Even a reader on another host removes that log when
/// it ends, since it cannot see the program that goes on committing to it.
Task<bool> is_log_of_living(RowClient& rows, RowId name) {
  const auto database = database_beside(name);
  if (!database) co_return false;
  const auto row = co_await rows.row(*database, Freshness::kRecent);
  co_return !row || !(*row)->view.names.empty();
}

/// Whether `file` can go on with `shown`: the same file with the same bytes, perhaps with other attributes. A commit
/// to its log is an edit.
bool has_same_bytes(const OpenFile& file, const Shown& shown) {
  if (has_new_commit(shown.facts, file.shown()->facts)) return false;
  return !shown.entry.unreadable && shown.entry.file_id == file.entry().file_id &&
         content_digest(shown.entry) == content_digest(file.shown()->entry);
}

bool stands_on(const OpenFile& file, const ReadHistory::Seen& seen) {
  return seen.shown.name == file.shown()->name && seen.dots.size() == file.shown()->dots.size();
}

/// Whether `state` is later than the one that `file` is based on. A read may miss what was written a moment ago.
bool is_later(const RowState& state, const OpenFile& file) {
  return !file.base() || file.base()->row.context.compare(state.row.context) == std::partial_ordering::less;
}

/// Returns the directory in which `file` may be since it left `row`: that of its body if it has got a second name.
DirectoryId where_to_look(const RowId& at, const RowState& row, const OpenFile& file) {
  for (const auto& trail : row.view.trails) {
    if (trail.facts.place->second == kBodyName && trail.facts.is_same_file(file.shown()->facts))
      return trail.facts.place->first;
  }
  return at.directory;
}

Result<void> check_readable(const Shown& shown) {
  if (shown.entry.body) return fail(Errc::kUnavailable, shown.name + " is a hard link to a file that no host has");
  if (!shown.entry.unreadable) return {};
  auto why = decode_entry(shown.entry.unreadable->value);
  return fail(why ? Errc::kCorrupt : why.error().code,
              shown.name + " cannot be read: " + (why ? "" : why.error().text));
}

}  // namespace

Task<Result<FilePtr>> FileLoader::load(std::uint64_t node, Freshness fresh, std::uint32_t thread) {
  if (auto open = files_.find(node)) co_return open;
  auto inode = shared_.inode_of(node);
  if (!inode) co_return pass(std::move(inode));
  if ((*inode)->directory()) co_return fail(Errc::kIsDirectory, (*inode)->name + " is a directory");
  const RowId at = (*inode)->at;
  const std::string name = (*inode)->name;
  auto row = co_await shared_.rows.row(at, fresh, thread);
  if (!row) co_return pass(std::move(row));
  const auto* shown = numbers_.shown_of(**row, at, node);
  if (const auto there = files_.find(node)) {
    // Another open was faster, and may have read an older state.
    const bool is_older = there->attached() && !there->being_changed() && there->at() == at && there->base() &&
                          there->base()->row.context.compare((*row)->row.context) == std::partial_ordering::less;
    if (is_older && shown != nullptr && !shown->entry.unreadable) there->go_to(*row, *shown);
    co_return there;
  }
  if (shown == nullptr) co_return fail(Errc::kNotFound, name + " is no longer there");
  if (auto good = check_readable(*shown); !good) co_return pass(std::move(good));
  auto file = files_.add(node, at);
  file->adopt(*row, *shown);
  co_return file;
}

Result<FilePtr> FileLoader::load_sighted(const SecondTries::Sighting& sighting) {
  const auto node = sighting.attr.node;
  if (auto open = files_.find(node)) return open;
  if (auto good = sighting.shown ? check_readable(*sighting.shown) : Result<void>(); !good)
    return pass(std::move(good));
  auto file = files_.add(node, sighting.at);
  file->adopt(sighting.row, sighting.shown.value_or(Shown{.name = sighting.at.name, .entry = sighting.entry}));
  // follow() finds out what another host has done to the file. This mount has removed one whose node is not bound.
  const Use use(file);
  if (!sighting.shown || !shared_.inodes.find(node)->bound) files_.orphan(file, sighting.at);
  return file;
}

const Shown* FileLoader::newer_than(const OpenFile& file, const RowState& row) const {
  const auto* now = numbers_.shown_of(row, file.at(), file.node());
  return now != nullptr && file.stays_behind(*now) ? now : nullptr;
}

void FileLoader::drop_other_pages(const OpenFile& file) {
  auto* inode = shared_.inodes.find(file.node());
  if (inode == nullptr || inode->cached == EventId{}) return;
  if (file.shown() && inode->cached == file.shown()->version.event) return;
  inode->cached = EventId{};
  shared_.stale_pages.push_back(file.node());
}

/// Returns the name by which programs know `file`. The row may show its version under another name now.
const std::string& FileLoader::name_told(const OpenFile& file) const {
  const auto* inode = shared_.inodes.find(file.node());
  return inode != nullptr && inode->bound && inode->at == file.at() ? inode->name : file.name();
}

/// `file` must have a version and a base.
std::optional<ReadHistory::Seen> FileLoader::seen_by(const OpenFile& file, const Caller& caller) {
  auto& history = shared_.rows.history();
  return is_body(file.at()) ? history.seen_in_body(file.at(), *file.base(), *file.shown(), caller)
                            : history.seen_by(file.at(), name_told(file), *file.base(), *file.shown(), caller);
}

bool FileLoader::has_read_older(const OpenFile& file, const Caller& caller) {
  const auto seen = file.shown() && file.base() ? seen_by(file, caller) : std::nullopt;
  return seen && is_edited_since(*file.shown(), seen->shown);
}

std::optional<ReadHistory::Seen> FileLoader::other_read(const OpenFile& file, const Caller& caller) {
  auto seen = file.shown() && file.base() ? seen_by(file, caller) : std::nullopt;
  return seen && !stands_on(file, *seen) ? seen : std::nullopt;
}

bool FileLoader::rebase(OpenFile& file, const Caller& caller) {
  if (!file.shown() || !file.base()) return true;  // the process may have read it
  const auto seen = seen_by(file, caller);
  if (!seen) return false;
  if (!stands_on(file, *seen)) file.go_back_to(*seen);
  return true;
}

Task<Result<bool>> FileLoader::go_on_top(FilePtr file) {
  const RowId at = file->at();
  auto row = co_await shared_.rows.row(at, Freshness::kRecent);
  if (!row) co_return pass(std::move(row));
  const auto guard = co_await file->lock_content();
  const auto* now = numbers_.shown_of(**row, at, file->node());
  if (now == nullptr || now->entry.unreadable || !file->fits_anywhere()) co_return false;
  // A save that took long was made apart from the others.
  const bool is_late = shared_.env.mono_ms() - file->draft().since_ms() > kOverlapMs;
  const bool appends = file->draft().fit() == Draft::Fit::kAtTheEnd;
  std::shared_ptr<FileContent> content;
  if (file->draft().fit() == Draft::Fit::kInLockedRanges) {
    content = co_await with_patches(shared_, file, now->entry);
    if (!content) co_return false;
  } else if (is_late && !appends) {
    co_return false;
  }
  if (appends) {
    const auto size = file->content()->size() - file->draft().appended_from();
    if (size > kMostAppended || file->stays_behind(*now)) co_return false;
    auto added = co_await file->content()->read(file->draft().appended_from(), size);
    if (!added) co_return pass(std::move(added));
    content = std::make_shared<FileContent>(shared_.client, shared_.blocks, shared_.volume, now->entry);
    const auto end = content->size();
    auto written = co_await content->write(end, std::move(*added));
    // The end of the other version may be out of reach for weeks, or damaged.
    if (!written && (written.error().code == Errc::kUnavailable || written.error().code == Errc::kCorrupt))
      co_return false;
    if (!written) co_return pass(std::move(written));
  }
  file->go_on_top(*row, *now, std::move(content));
  co_return true;
}

Task<Result<Unit>> FileLoader::refresh(FilePtr file, Freshness fresh, std::uint32_t thread) {
  if (!file->attached() || file->being_changed()) co_return Unit{};
  const RowId at = file->at();
  auto row = co_await shared_.rows.row(at, fresh, thread);
  if (!row) co_return pass(std::move(row));
  if (!file->attached() || file->being_changed() || file->at() != at) co_return Unit{};
  const auto* shown = numbers_.shown_of(**row, at, file->node());
  if (shown == nullptr) co_return fail(Errc::kNotFound, file->name() + " is no longer there");
  if (auto good = check_readable(*shown); !good) co_return pass(std::move(good));
  file->go_to(*row, *shown);
  co_return Unit{};
}

bool FileLoader::may_catch_up(const OpenFile& file) const {
  // A program that has the file open for writing may write on top of what it has read.
  return file.attached() && !file.created() && !file.being_changed() && file.writers().empty() &&
         shared_.env.mono_ms() >= std::max(file.used_ms() + kQuietMs, alone_until_ms_);
}

Task<Unit> FileLoader::catch_up(FilePtr file) {
  if (!may_catch_up(*file)) co_return Unit{};
  const auto done = co_await refresh(file, Freshness::kRecent, 0);
  if (done) {
    drop_other_pages(*file);
  } else if (done.error().code != Errc::kNotFound) {
    alone_until_ms_ = shared_.env.mono_ms() + kAloneMs;
  } else if (const auto row = shared_.rows.known(file->at());
             row && where_to_look(file->at(), *row, *file) != file->at().directory) {
    co_await follow(file, /*has_lock=*/false);
  }
  co_return Unit{};
}

Task<Result<Unit>> FileLoader::know_base(FilePtr file) {
  if (file->base()) co_return Unit{};
  auto row = co_await shared_.rows.row(file->at(), Freshness::kNow);
  if (!row) co_return pass(std::move(row));
  if (!file->base()) file->regain_base(*row);  // else an open() was faster
  co_return Unit{};
}

Task<Result<Unit>> FileLoader::turn_to_own_file(FilePtr file) {
  const OwnCopy how{.is_empty = !file->shown() && file->base()->view.names.empty()};
  auto own = co_await take_own_copy(shared_, file->at(), how);
  if (!own) co_return pass(std::move(own));
  if (!*own) co_return Unit{};
  // A file that has lost its row gets the present one, whichever layer its version is of.
  const bool stands_on_shared = file->shown() && !file->shown()->entry.own_file;
  if (!stands_on_shared && file->base() && file->base()->view.layer == (*own)->view.layer) co_return Unit{};
  const auto& names = (*own)->view.names;
  const auto is_copy = [&](const Shown& one) { return file->shown() && has_same_bytes(*file, one); };
  if (const auto copy = std::ranges::find_if(names, is_copy); copy != names.end()) {
    file->go_on_with(*own, *copy);
  } else {
    file->stand_beside(*own);
  }
  co_return Unit{};
}

/// Looks for a file in its directory, where another host has given it another name.
Task<std::optional<FileLoader::Moved>> FileLoader::find_moved(DirectoryId directory, FileId file) {
  Bytes from;
  for (bool more = true; more;) {
    auto page = co_await shared_.rows.scan(directory, std::move(from), Moment{});
    if (!page) co_return std::nullopt;
    for (const auto& [name, row] : page->rows) {
      for (const auto& shown : row->view.names) {
        if (shown.entry.file_id == file && !shown.entry.unreadable) co_return Moved{RowId{directory, name}, row, shown};
      }
    }
    more = !page->complete;
    from = std::move(page->next);
  }
  co_return std::nullopt;
}

Task<Unit> FileLoader::follow(FilePtr file, bool has_lock) {
  const RowId at = file->at();
  // A put with an unknown outcome is repeated as it was.
  const auto may = [&] {
    return file->attached() && !file->created() && file->at() == at && !file->draft().offered() &&
           (has_lock || !file->being_changed());
  };
  if (!may() || shared_.env.mono_ms() < alone_until_ms_) co_return Unit{};
  const auto row = co_await shared_.rows.row(at, Freshness::kRecent);
  if (!row) alone_until_ms_ = shared_.env.mono_ms() + kAloneMs;
  if (!row || !may()) co_return Unit{};
  if (const auto* now = numbers_.shown_of(**row, at, file->node()); now != nullptr) {
    if (shared_.rows.is_confirmed(**row)) file->confirm_name();
    const bool is_other = now->version.event != file->shown()->version.event;
    if (is_other && is_later(**row, *file) && has_same_bytes(*file, *now)) file->go_on_with(*row, *now);
    // A database and its log keep their names only if their next versions know of the siblings and markers.
    const bool is_contested = (*row)->view.has_siblings() && (now->facts.is_logged || database_beside(at));
    if (!is_other && is_contested && is_later(**row, *file)) {
      const auto own = file->shown()->entry;
      file->stand_on(*row, now->version.event, own);
    }
    co_return Unit{};
  }
  if (shown_with(**row, file->shown()->version.event) != nullptr) co_return Unit{};
  const StaleName old{shared_.inodes.node_of(at.directory), file->name()};
  if (is_unlinked(**row, *file)) {
    const bool is_needed = co_await is_log_of_living(shared_.rows, last_name(at, **row));
    if (is_needed || !may() || file->being_changed() || file->may_be_outdated()) co_return Unit{};  // the edit wins
    files_.orphan(file, last_name(at, **row));
    shared_.stale_names.push_back(old);
    co_return Unit{};
  }
  const auto moved = co_await find_moved(where_to_look(at, **row, *file), file->entry().file_id);
  if (!moved || moved->at == at || !may()) co_return Unit{};
  if (moved->shown.facts.is_backup && file->may_be_outdated()) co_return Unit{};  // the editor will remove that
  files_.move(file, moved->at, moved->shown.name);
  shared_.inodes.move(file->node(), Place{file->entry().type, file->entry().file_id, moved->at, moved->shown.name,
                                          moved->shown.version.event});
  shared_.stale_names.push_back(old);
  if (has_same_bytes(*file, moved->shown)) {
    file->go_on_with(moved->row, moved->shown);
  } else {  // it was changed since: what is written here becomes a sibling
    file->stand_beside(moved->row);
  }
  co_return Unit{};
}

void FileLoader::remember_read(const OpenFile& file, const Caller& caller) {
  if (file.shown()) shared_.rows.history().opened(file.at(), name_told(file), *file.shown(), caller);
}

}  // namespace kinfs::fs
