#include "fs/files/publisher.h"

#include <algorithm>
#include <memory>
#include <tuple>
#include <utility>

#include "fs/files/name_lease.h"
#include "fs/files/own_files.h"
#include "fs/merge/plain_name.h"
#include "fs/rows/orphan_rows.h"
#include "fs/rows/put_checks.h"

namespace kinfs::fs {
namespace {

constexpr std::int64_t kPublishMs = 4'000;         // tick() puts changes that are this old
constexpr std::size_t kMostPutsAtOnce = 1000;      // of background puts and publish_all()
constexpr std::size_t kClosedFileBytes = 4 << 10;  // memory of a closed file without its content

/// Whether a put that failed with `code` has taken effect nowhere.
bool refused_this_time(Errc code) {
  return refused_for_good(code) || code == Errc::kNoSpace || code == Errc::kBusy || code == Errc::kRefused;
}

/// The log of a database whose next version would lack Facts::is_logged, while a sibling has that fact.
enum class LogState {
  kUncontested,  // there is no such sibling, or its log is a sibling too
  kInUse,        // a program here has only made a checkpoint of it
  kEnded,        // the next commit to the sibling brings a log under this name, so the sibling needs the plain name
};

Task<Result<LogState>> state_of_log(RowClient& rows, const OpenFiles& files, FilePtr database) {
  const auto base = database->base();
  const auto is_rival = [](const Shown& one) { return !one.plain && !one.left && one.facts.is_logged; };
  const bool ends_log = database->is_logged() == false && database->shown() && database->shown()->facts.is_logged;
  if (!ends_log || !std::ranges::any_of(base->view.names, is_rival)) co_return LogState::kUncontested;
  for (const auto& name : names_of(database->at(), base->view)) {
    auto log = log_beside(name);
    if (log.name.size() > kMaxNameBytes) continue;
    auto row = co_await rows.row(log, Freshness::kRecent);
    if (row && !(*row)->view.has_siblings() && row_of_file(log, (*row)->view) != log) {
      log = row_of_file(log, (*row)->view);
      row = co_await rows.row(log, Freshness::kRecent);
    }
    if (!row) co_return pass(std::move(row));
    if ((*row)->view.has_siblings()) co_return LogState::kUncontested;
    const auto is_in_use = [](const FilePtr& open) { return open->size() != 0 && !open->writers().empty(); };
    if (std::ranges::any_of(files.at(log), is_in_use)) co_return LogState::kInUse;
  }
  co_return LogState::kEnded;
}

}  // namespace

Task<Result<FilePtr>> Publisher::database_of(RowId log) {
  const auto name = database_beside(log);
  if (!name) co_return FilePtr();
  const auto written_at = [this](const RowId& at) {
    const auto all = files_.at(at);
    const auto found = std::ranges::find_if(all, [](const FilePtr& file) { return file->writers().keep_base(); });
    return found != all.end() ? *found : nullptr;
  };
  if (auto database = written_at(*name)) co_return database;
  auto row = co_await shared_.rows.row(*name, Freshness::kRecent);
  if (!row) co_return pass(std::move(row));
  // A late edit of another host may have taken the plain name from the linked file that the program has open.
  for (const auto& shown : (*row)->view.names) {
    if (auto database = written_at(shown.entry.body ? body_of(shown.entry) : *name)) co_return database;
  }
  co_return FilePtr();
}

Task<Unit> Publisher::log_ends(RowId at) {
  const auto found = co_await database_of(std::move(at));
  const auto database = found.value_or(nullptr);
  if (database && database->end_log() && !database->is_publishing()) publish_later(database);
  co_return Unit{};
}

/// If `file` is a log, puts a version of its database before its changes are put. The caller holds no lock of a row.
/// The first sync of a log covers that version: without it, a rival database could get the name beside the log.
Task<Result<Unit>> Publisher::log_changes(FilePtr file, bool sync) {
  const bool has_changed = file->unpublished();
  auto names = co_await names_of(shared_.rows, file->at());
  if (!names) co_return pass(std::move(names));
  std::erase_if(*names, [](const RowId& name) { return !database_beside(name); });
  for (const auto& name : *names) {
    auto found = co_await database_of(name);
    if (!found) co_return pass(std::move(found));
    const auto& database = *found;
    if (!database || database == file) continue;
    if (has_changed && file->size() == 0) co_return co_await log_ends(name);
    const bool is_due = has_changed && database->change_log();
    const Use use(database);
    if (sync && database->owes_log_sync()) {
      const auto synced = co_await publish(database, true);
      if (synced) database->confirm_log_sync();
    }
    if (is_due) (void)co_await publish(database, false);  // after an error, tick() tries again
  }
  co_return Unit{};
}

Task<Result<Unit>> Publisher::publish(FilePtr file, bool sync) {
  const bool has_work = file->unpublished() || (sync && !file->is_synced());
  if (file->attached() && has_work && (database_beside(file->at()) || is_body(file->at()))) {
    auto logged = co_await log_changes(file, sync);
    if (!logged) co_return logged;
  }
  for (;;) {
    const RowId at = file->at();
    const auto lock = co_await shared_.rows.lock(at);
    if (file->at() != at) continue;  // the file was moved during the wait
    co_await loader_.follow(file, /*has_lock=*/true);
    if (file->at() != at) continue;  // another host has moved it
    co_return co_await publish_locked(file, sync);
  }
}

void Publisher::publish_later(const FilePtr& file) {
  file->begin_background_put();
  spawn(publish(file, false), [this, file](Result<Unit>&& done) {
    file->end_background_put(done);
    if (!done) put_error_ = done.error();
    files_.drop_if_idle(file);
  });
}

Task<Result<Unit>> Publisher::publish_locked(FilePtr file, bool sync) {
  if (!file->attached()) co_return co_await publish_orphan(file, sync);
  std::optional<NameLease> turn;
  if (file->unpublished() && file->shown() && file->draft().fit() == Draft::Fit::kInLockedRanges) {
    auto taken = co_await turn.emplace(shared_, file->at()).take();
    if (!taken) co_return taken;
    // After an error of these two, the put finds out what others have written.
    const auto row = co_await shared_.rows.row(file->at(), Freshness::kNow);
    if (row && !file->draft().offered() && shown_with(**row, file->shown()->version.event) == nullptr) {
      (void)co_await loader_.go_on_top(file);
    }
  }
  if (file->draft().offered()) {
    auto kept = co_await holder_.keep(file, file->draft().offered()->entry, file->draft().offered()->change.put.blocks);
    if (!kept && kept.error().code == Errc::kNoSpace) file->withdraw_commit();
    if (!kept) co_return pass(std::move(kept));
    auto done = co_await put_pending(file, sync);
    if (!done) co_return pass(std::move(done));
  }
  while (file->draft().state() == Draft::State::kChanged) {
    auto done = co_await put_file(file, sync);
    if (!done) co_return pass(std::move(done));
    if (*done) break;
  }
  // Syncs a version that this mount or another has put without fsync. Repeats that if an open() moves the file to a
  // newer version meanwhile.
  while (sync && !file->is_synced() && file->draft().state() == Draft::State::kPublished) {
    auto done = co_await sync_published(file);
    if (!done) co_return pass(std::move(done));
  }
  file->take_deferred();
  co_return Unit{};
}

Task<Result<Unit>> Publisher::publish_orphan(FilePtr file, bool sync) {
  const bool has_work = file->unpublished() || (sync && !file->is_synced());
  if (file->state() != OpenFile::State::kOrphaned || !has_work) co_return Unit{};
  auto guard = co_await file->lock_content();
  const auto changes = file->draft().changes();
  // This state takes the place of the last one, so a power cut must not leave it without its blocks.
  auto done = co_await file->seal(sync ? SyncedBlocks::kAll : holder_.synced_before_put(true));
  const Entry entry = file->entry();
  guard.release();
  if (done) done = co_await holder_.keep(file, entry);
  if (done) done = co_await holder_.confirm_anew(file, entry, /*is_put=*/false);
  const auto key = orphan_row(shared_.volume, file->draft().orphaned()->name);
  if (done) done = co_await put_orphan(shared_.rows, key, file->draft().orphaned()->id, entry, sync);
  if (done) done = co_await holder_.confirm_anew(file, entry, /*is_put=*/true);
  if (!done && refused_for_good(done.error().code)) {
    file->give_up_orphan(done.error());
    note_given_up(*file, done.error());
  }
  if (done) file->confirm_orphan(changes, sync);
  co_return done;
}

Task<Result<Unit>> Publisher::sync_published(FilePtr file) {
  const auto content = file->content();
  if (file->entry().type == FileType::kRegular) {
    const auto guard = co_await file->lock_content();
    // If a write came first, this also seals its data for the next put.
    if (file->content() == content) {
      auto sealed = co_await file->seal(SyncedBlocks::kAll);
      if (!sealed) co_return pass(std::move(sealed));
    } else {
      Entry entry = file->entry();
      auto sealed = co_await content->seal(entry, true);
      if (!sealed) co_return pass(std::move(sealed));
    }
  }
  auto known = co_await loader_.know_base(file);
  if (!known) co_return pass(std::move(known));
  // Puts the unchanged row again: this changes nothing, and the answer comes once the row is on disk.
  std::vector<RowChange> rows;
  rows.push_back(shared_.rows.row_put(file->base(), file->at().name, std::vector<Dot>(), std::nullopt));
  auto done = co_await shared_.rows.put(file->at().directory, std::move(rows), true);
  if (!done) co_return pass(std::move(done));
  file->confirm_sync(content);
  co_return Unit{};
}

Task<Result<bool>> Publisher::put_file(FilePtr file, bool sync, bool exclusive) {
  auto known = co_await loader_.know_base(file);  // first, because it may bring attributes
  if (known) known = co_await loader_.turn_to_own_file(file);
  if (!known) co_return pass(std::move(known));
  auto log = co_await state_of_log(shared_.rows, files_, file);
  if (!log) co_return pass(std::move(log));
  if (*log == LogState::kInUse) file->change_log();
  Entry entry;
  std::vector<NewBlock> blocks;
  std::uint64_t changes = 0;
  std::int64_t ctime_ns = 0;
  bool is_open = false;
  {
    const auto guard = co_await file->lock_content();
    changes = file->draft().changes();
    ctime_ns = file->ctime_ns();
    is_open = file->writers().is_writing();
    entry = file->entry();
    const bool has_had_file = file->shown() || !file->base() || !file->base()->row.empty();
    const auto synced = sync ? SyncedBlocks::kWithRow : holder_.synced_before_put(has_had_file);
    if (entry.type == FileType::kRegular && (sync || file->content()->needs_seal())) {
      auto sealed = co_await file->seal(synced);
      if (!sealed) co_return pass(std::move(sealed));
      entry = file->entry();
      if (entry.root) blocks = file->content()->blocks_for_row();
    }
  }
  auto kept = co_await holder_.keep(file, entry, blocks);
  if (!kept) co_return pass(std::move(kept));
  if (!file->attached()) co_return true;
  file->go_back_for_writers();
  const auto* shown = file->shown() ? &*file->shown() : nullptr;
  entry = entry_on_top(std::move(entry), &file->base()->view, shown);
  if (entry.branch) entry.branch->hlc = marked_rank(file->base()->row, *entry.branch);
  // The database keeps the plain name when its log ends: SQLite writes nothing back to a file that has moved.
  // The clock covers the branches that have not arrived yet.
  if (entry.branch && shown->plain && shown->facts.is_logged)
    entry.branch->hlc = std::max(shared_.client.next_hlc(), rank_for(Claim::kWins, highest_rank(file->base()->view)));
  auto version = shared_.rows.version(file->base(), file->dots(), shown, entry,
                                      {.is_logged = file->is_logged(), .is_open = is_open});
  version.time_ns = ctime_ns;  // the ctime that programs saw while the file was open: git compares it
  auto change = shared_.rows.row_put(file->base(), file->at().name, file->dots(), std::move(version));
  if (*log != LogState::kEnded) change = shared_.rows.keeping_names(std::move(change));
  change.put.blocks = std::move(blocks);
  auto offered = file->offer({std::move(change), std::move(entry), changes});
  if (!offered) co_return refuse_put(shared_.env, file->name(), offered.error());
  if (const auto good = check_save(file->draft().offered()->change); !good) {
    const auto refused = refuse_put(shared_.env, file->name(), good.error());
    if (file->give_up(refused.value())) note_given_up(*file, refused.value());
    co_return refused;
  }
  co_return co_await put_pending(file, sync, exclusive);
}

/// Gives the changes up if a block is nowhere, or the file could be neither saved again nor removed.
Task<Result<Unit>> Publisher::confirm_offer(FilePtr file, bool is_put) {
  const auto* offer = file->draft().offered();
  auto done = co_await holder_.confirm_anew(file, offer->entry, is_put, offer->change.put.blocks);
  if (done) co_return done;
  file->fail_put(/*is_in_doubt=*/is_put);
  if (done.error().code == Errc::kCorrupt && file->give_up(done.error())) note_given_up(*file, done.error());
  if (done.error().code == Errc::kNoSpace) file->withdraw_commit();
  co_return done;
}

Task<Result<bool>> Publisher::put_pending(FilePtr file, bool sync, bool exclusive) {
  if (holder_.is_in_doubt(*file)) {
    auto confirmed = co_await confirm_offer(file, /*is_put=*/false);
    if (!confirmed) co_return pass(std::move(confirmed));
  }
  std::vector<RowChange> rows;
  rows.push_back(file->draft().offered()->change);
  const RowClient::Exclusive how{sync, file->draft().state() == Draft::State::kInDoubt};
  exclusive |= file->fits_anywhere();
  auto put = exclusive ? shared_.rows.put_over_known(file->at().directory, std::move(rows), how)
                       : shared_.rows.put(file->at().directory, std::move(rows), sync);
  auto done = co_await put;
  if (done) file->confirm_offered_blocks();
  if (done && done->empty()) {
    file->withdraw_put();
    auto is_on_top = co_await loader_.go_on_top(file);
    if (!is_on_top) co_return pass(std::move(is_on_top));
    if (!*is_on_top) file->give_up_fit();
    co_return false;
  }
  if (!done) {
    file->fail_put(/*is_in_doubt=*/!refused_this_time(done.error().code));
    if (refused_for_good(done.error().code) && file->give_up(done.error())) note_given_up(*file, done.error());
    if (done.error().code == Errc::kNoSpace) file->withdraw_commit();
    co_return pass(std::move(done));
  }
  if (holder_.is_in_doubt(*file)) {
    auto confirmed = co_await confirm_offer(file, /*is_put=*/true);
    if (!confirmed) co_return pass(std::move(confirmed));
  }
  file->confirm_put(done->front(), sync);
  closer_.look_at(*file);
  co_return true;
}

Task<Result<bool>> Publisher::change_newer(FilePtr file, Change change) {
  const RowId at = file->at();
  const auto lock = co_await shared_.rows.lock(at);
  auto row = co_await take_own_copy(shared_, at, OwnCopy{});
  if (row) row = co_await shared_.rows.row(at, Freshness::kRecent);
  if (!row) co_return pass(std::move(row));
  if (!file->attached() || file->being_changed() || file->at() != at) co_return false;
  const auto* newer = loader_.newer_than(*file, **row);
  if (newer == nullptr || newer->entry.unreadable) co_return false;
  if (find_xattr(change.xattrs, kCapability) != nullptr) co_return false;  // it is meant for the bytes that are open
  auto entry = entry_on_top(newer->entry, &(*row)->view, newer);
  set_attributes(change, &entry);
  const auto dots = superseded_by_write((*row)->view, newer);
  auto put = shared_.rows.row_put(*row, at.name, dots, shared_.rows.version(*row, dots, newer, entry));
  auto done = co_await shared_.rows.put_row(at.directory, shared_.rows.keeping_names(std::move(put)));
  if (!done) co_return pass(std::move(done));
  file->mirror_attributes(change);
  co_return true;
}

/// A program that still writes the file hears of the loss by its next call.
void Publisher::note_given_up(const OpenFile& file, const Error& why) {
  if (file.writers().empty()) given_up_.push_back(file.name() + ": " + why.text);
}

Task<Result<Unit>> Publisher::publish_all() {
  co_await shared_.rows.undoer().settle();
  std::vector<FilePtr> files;
  for (const auto& [node, file] : files_.all()) {
    if (file->unpublished()) files.push_back(file);
  }
  Result<Unit> first = Unit{};  // the first error
  const auto reaches_nobody = [&] { return !first && first.error().code == Errc::kTimeout; };
  for (std::size_t done = 0; done < files.size() && !reaches_nobody();) {
    std::vector<Task<Result<Unit>>> tasks;
    for (; done < files.size() && tasks.size() < kMostPutsAtOnce; ++done) tasks.push_back(publish(files[done], false));
    for (auto& result : co_await when_all(std::move(tasks))) {
      if (!result && first) first = std::move(result);
    }
  }
  for (const auto& file : files) files_.drop_if_idle(file);
  if (first) co_await closer_.tell_all();
  co_return first;
}

std::vector<std::string> Publisher::unpublished() const {
  auto names = shared_.rows.undoer().owed();
  for (const auto& [node, file] : files_.all()) {
    if (file->unpublished()) names.push_back(file->name());
  }
  return names;
}

void Publisher::count_backlog() {
  backlog_ = 0;
  for (const auto& [node, file] : files_.all()) {
    if (file->is_used() || !file->unpublished()) continue;
    backlog_ += kClosedFileBytes + file->content()->held_bytes();
  }
}

Result<void> Publisher::check_backlog() const {
  // A full ring refuses puts at once, but a program like rsync continues with the next file all the same.
  if (backlog_ <= kMaxBacklogBytes || !put_error_) return {};
  return tl::unexpected<Error>(*put_error_);
}

Task<Unit> Publisher::limit_written() {
  while (shared_.written_bytes > kMaxWrittenBytes) {
    // The file with the most unsent data goes first: small pieces would be sent again and again as they grow.
    FilePtr most;
    for (const auto& [node, file] : files_.all()) {
      if (!most || file->written_bytes() > most->written_bytes()) most = file;
    }
    if (!most || most->written_bytes() == 0) break;
    const Use use(most);
    const auto guard = co_await most->lock_content();
    const auto before = shared_.written_bytes;
    (void)co_await most->send_written();  // publishing the file returns the error
    if (shared_.written_bytes >= before) break;
  }
  co_return Unit{};
}

void Publisher::tick() {
  const auto now_ms = shared_.env.mono_ms();
  std::vector<FilePtr> due;
  std::vector<FilePtr> idle;
  std::size_t under_way = 0;
  for (const auto& [node, file] : files_.all()) {
    under_way += file->is_publishing();
    if (file->is_idle()) idle.push_back(file);
    if (!file->is_publishing() && file->unpublished() && file->draft().since_ms() + kPublishMs <= now_ms &&
        file->retry_ms() <= now_ms) {
      due.push_back(file);
    }
  }
  for (const auto& file : idle) files_.drop_if_idle(file);
  closer_.tick();
  count_backlog();
  // A full ring may leave tens of thousands of files to put. All at once, they would crowd out other calls.
  std::sort(due.begin(), due.end(), [](const FilePtr& a, const FilePtr& b) {
    return std::pair(a->retry_ms(), a->draft().since_ms()) < std::pair(b->retry_ms(), b->draft().since_ms());
  });
  due.resize(std::min(due.size(), kMostPutsAtOnce - std::min(kMostPutsAtOnce, under_way)));
  for (const auto& file : due) publish_later(file);
}

}  // namespace kinfs::fs
