#include "fs/files/coherence.h"

#include <utility>

#include <algorithm>
#include "fs/files/name_lease.h"
#include "fs/files/patches.h"
#include "fs/format/keys.h"
#include "storage/model/record_codec.h"

namespace kinfs::fs {
namespace {

constexpr std::int64_t kRaceMs = 10'000;  // between the puts of two hosts that make one name
constexpr int kMostRaceReads = 100;
constexpr int kMostLeasedRaceReads = 1000;  // they take about as long

bool is_just_made(const Facts& facts) { return facts.is_blank && facts.origin == Facts::Origin::kNew; }

/// Whether a new empty file stands behind the plain name together with another file.
bool shows_race(const RowState& row, Hlc now) {
  const auto* plain = row.view.plain();
  if (plain == nullptr || plain->dots.size() == 1) return false;
  bool has_new = false, has_other = false;
  for (const auto& dot : plain->dots) {
    const auto facts = facts_of(*row.row.find(dot));
    has_new |= is_just_made(facts) && now.physical_ms() - facts.self.hlc.physical_ms() < kRaceMs;
    has_other |= !facts.is_same_file(plain->facts);
  }
  return has_new && has_other;
}

/// Whether `own` was made at the same time as `winner`, with the same rights, and no program has removed it.
bool has_lost_to(const Shown& own, const Shown& winner, const Row& row) {
  const auto follows = [&](const Version& version) {
    return std::ranges::count(facts_of(version).recent, own.facts.self) > 0;
  };
  const auto rights = [](const Entry& e) { return std::tie(e.type, e.mode, e.uid, e.gid, e.acl, e.body); };
  const auto made = name_made_of(winner.version).value_or(winner.version.hlc);
  return std::abs(made.physical_ms() - own.version.hlc.physical_ms()) < kRaceMs &&
         rights(own.entry) == rights(winner.entry) && std::ranges::none_of(row.versions, follows);
}

/// Whether the creator of `file` could surely have opened `other` instead.
bool may_stand_for(const Entry& other, const OpenFile& file) {
  if (other.type != FileType::kRegular || other.unreadable || other.body) return false;
  if (!other.acl.empty())
    return file.entry().uid == 0 || (other.uid == file.entry().uid && (other.mode & 0600) == 0600);
  const std::uint32_t wanted = file.writers().empty() ? 04 : 06;
  const auto rights = other.uid == file.entry().uid ? other.mode >> 6 : other.mode >> 3 & other.mode;
  return file.entry().uid == 0 || (rights & wanted) == wanted;
}

/// Blocks and clocks are no locks.
bool is_named_lock(const std::string& name) {
  const auto at = name.rfind("lock");
  return at == 0 || (at != std::string::npos && name[at - 1] != 'b' && name[at - 1] != 'c');
}

}  // namespace

Task<Result<Unit>> Coherence::claim_name(FilePtr file, bool for_lock) {
  if (shared_.rows.follows()) co_return Unit{};
  const RowId at = file->at();
  const auto is_untouched = [&] {
    return file->created() && file->at() == at && (for_lock ? file->size() == 0 : file->draft().changes() == 1) &&
           !file->is_being_written() && file->base() && file->draft().state() == Draft::State::kChanged;
  };
  // The close of another descriptor may be claiming the name just now, and may lose.
  if (!is_untouched() && !(for_lock && file->created() && file->size() == 0)) co_return Unit{};
  const auto lock = co_await shared_.rows.lock(at);
  // A lease for every empty file would double the time that it takes to make one.
  const bool takes_turn = for_lock || is_named_lock(at.name);
  NameLease lease(shared_, at);
  if (takes_turn) {
    auto taken = co_await lease.take();
    if (!taken) co_return taken;
  }
  for (bool reads_first = takes_turn; is_untouched(); reads_first = false) {
    if (!reads_first) {
      auto is_put = co_await publisher_.put_if_unnamed(file);
      if (!is_put) co_return pass(std::move(is_put));
      if (*is_put) break;
    }
    auto row = co_await shared_.rows.row(at, reads_first ? Freshness::kNow : Freshness::kRecent);
    if (!row) co_return pass(std::move(row));
    const auto* other = (*row)->view.find(at.name);
    if (other == nullptr) {
      file->stand_on_free_name(*row);
      continue;
    }
    if (!is_untouched() || !may_stand_for(other->entry, *file) || (!for_lock && other->entry.size != 0)) break;
    file->become(*row, *other);
  }
  co_return Unit{};
}

/// Reads the row until the loser of a race has taken its file back. Files that were made apart stay, as one.
Task<Result<RowPtr>> Coherence::read_after_race(RowId at) {
  for (int reads = 1;; ++reads) {
    auto row = co_await shared_.rows.row(at, Freshness::kNow);
    const auto most = shared_.rows.trust().holds() ? kMostLeasedRaceReads : kMostRaceReads;
    if (!row || reads >= most || !shows_race(**row, shared_.client.next_hlc())) co_return row;
    if (shared_.rows.hears()) shared_.rows.heard_of(at);  // an answer from memory would take no time
  }
}

Task<Result<Unit>> Coherence::before_locking(FilePtr file) {
  auto done = co_await claim_name(file, /*for_lock=*/true);
  if (!done || shared_.rows.follows()) co_return done;
  const RowId at = file->at();
  for (bool yields = true; may_have_lost(*file, at);) {
    auto has_joined = co_await join_winner(file, at, yields);
    if (!has_joined) co_return pass(std::move(has_joined));
    if (*has_joined) break;
    auto row = co_await read_after_race(at);  // other calls may use the row meanwhile
    if (!row) co_return pass(std::move(row));
    yields = !shows_race(**row, shared_.client.next_hlc());
  }
  co_return done;
}

bool Coherence::may_have_lost(const OpenFile& file, const RowId& at) const {
  return file.attached() && file.at() == at && file.shown() && is_just_made(file.shown()->facts) &&
         !file.being_changed() && file.locked().empty() &&
         file.shown()->version.event.client != shared_.client.next_event().client;
}

Task<Result<bool>> Coherence::join_winner(FilePtr file, RowId at, bool yields) {
  const auto lock = co_await shared_.rows.lock(at);
  NameLease lease(shared_, at);
  auto taken = co_await lease.take();
  if (!taken) co_return pass(std::move(taken));
  while (may_have_lost(*file, at)) {
    auto row = co_await shared_.rows.row(at, Freshness::kNow);
    if (!row) co_return pass(std::move(row));
    if (yields && shows_race(**row, shared_.client.next_hlc())) co_return false;
    const auto* now = (*row)->view.plain();
    if (now == nullptr || !may_have_lost(*file, at) || now->entry.unreadable) break;
    if (now->entry.file_id != file->entry().file_id && !has_lost_to(*file->shown(), *now, (*row)->row)) break;
    file->become(*row, *now);
    if (shared_.is_read_only || !may_have_lost(*file, at)) break;
    // Once a quorum has a version that continues the file, no other maker can win.
    const auto dots = superseded_by_write((*row)->view, now);
    auto version = shared_.rows.version(*row, dots, now, entry_on_top(now->entry, &(*row)->view, now));
    version.time_ns = now->version.time_ns;
    std::vector<RowChange> rows;
    rows.push_back(shared_.rows.keeping_names(shared_.rows.row_put(*row, at.name, dots, std::move(version))));
    auto put = co_await shared_.rows.put_over_known(at.directory, std::move(rows));
    if (!put) co_return pass(std::move(put));
    if (!put->empty()) break;
  }
  co_return true;
}

Task<Result<bool>> Coherence::read_anew(FilePtr file) {
  const RowId at = file->at();
  auto row = co_await read_after_race(at);
  if (!row) co_return pass(std::move(row));
  if (!file->attached() || !file->shown()) co_return true;
  if (file->being_changed() || file->at() != at) co_return false;
  const auto* now = numbers_.shown_of(**row, at, file->node());
  if (now == nullptr) {
    // Programs that remove their lock file check next whether the name still leads to the file that they have locked.
    StaleName name{shared_.inodes.node_of(at.directory), file->name()};
    co_await loader_.follow(file, /*has_lock=*/false);
    if (kernel_ != nullptr) co_await kernel_->drop_name(std::move(name));
    co_return file->at() == at;
  }
  if (now->entry.unreadable) co_return fail(Errc::kFormat, file->name() + " has a version that this host cannot read");
  const auto base = file->shown()->version.event;
  const bool may_move = co_await keeps_locked_bytes(shared_, file, now->entry);
  if (!file->attached() || file->being_changed() || file->at() != at || file->shown()->version.event != base)
    co_return false;
  if (may_move && !file->shown()->facts.descends_from(now->facts.self)) file->adopt(*row, *now);
  co_return true;
}

Task<bool> Coherence::has_open_log(RowId database) {
  const auto found = co_await names_of(shared_.rows, database);
  if (!found) co_return false;
  const bool has_other_linked = std::ranges::any_of(files_.all(), [&](const auto& one) {
    return is_body(one.second->at()) && one.second->at() != database && !one.second->writers().empty();
  });
  for (const auto& name : *found) {
    const auto log = log_beside(name);
    if (!files_.at(log).empty()) co_return true;
    if (!has_other_linked) continue;
    const auto row = co_await shared_.rows.row(log, Freshness::kRecent);
    if (row && !files_.at(row_of_file(log, (*row)->view)).empty()) co_return true;
  }
  co_return false;
}

/// See "The Database Header" in SQLite's file format. SQLite locks another byte just before,
/// which has brought the file up to date.
Task<LockRange> Coherence::range_between_hosts(FilePtr file, LockRange range) {
  constexpr std::size_t kWriteVersionAt = 18;
  if (range.is_exclusive || !is_sqlite_shared_lock(range)) co_return range;
  const auto content = file->content();
  const auto read = co_await content->read(0, kWriteVersionAt + 1);
  const auto header = read.value_or(Bytes());
  range.is_exclusive = header.size() > kWriteVersionAt && header.starts_with("SQLite format 3") && header.back() == 2;
  co_return range;
}

Task<Unit> Coherence::forget_row(RowId at) {
  shared_.rows.heard_of(at);
  const auto node = shared_.inodes.told(at, at.name);
  if (node != 0 && kernel_ != nullptr) co_await kernel_->drop_pages(node);
  co_return Unit{};
}

Task<Result<std::vector<RowId>>> Coherence::rows_under_lock(FilePtr file) {
  std::vector<RowId> out(1, file->at());
  auto names = co_await names_of(shared_.rows, file->at());
  if (!names) co_return pass(std::move(names));
  for (const auto& name : *names) {
    for (const auto* suffix : {kJournalEnding, kLogEnding}) {
      const RowId companion{name.directory, name.name + suffix};
      const auto known = shared_.rows.known(companion);
      const auto at = known ? row_of_file(companion, known->view) : companion;
      out.push_back(companion);
      if (at != companion) out.push_back(at);
    }
  }
  co_return out;
}

Task<Result<Unit>> Coherence::after_locking(FilePtr file) {
  // The daemon of a laptop may have just saved these rows, and tells of that later.
  const bool roams = shared_.client.roams();
  if (roams) shared_.rows.heard_of(file->at());
  // Other programs may keep writing their own ranges. Each put of these brings the file up to date too (patches.h).
  constexpr int kRounds = 3;
  for (int round = 0; round < kRounds && file->attached(); ++round) {
    auto published = co_await before_release(file, /*with_maps=*/false);
    if (!published) co_return published;
    auto is_current = co_await read_anew(file);
    if (!is_current) co_return pass(std::move(is_current));
    if (*is_current) break;
  }
  const auto* inode = shared_.inodes.find(file->node());
  if (inode == nullptr || !file->shown()) co_return Unit{};
  if (const auto event = file->shown()->version.event; inode->cached != event) {
    if (kernel_ != nullptr) co_await kernel_->drop_pages(file->node());
    if (auto* known = shared_.inodes.find(file->node())) known->cached = known->sized = event;
  } else if (!roams) {
    co_return Unit{};
  }
  // SQLite decides by stat(2) of its logs whether the last holder has left the database half changed.
  auto rows = co_await rows_under_lock(file);
  if (!rows) co_return pass(std::move(rows));
  for (std::size_t log = 1; log < rows->size(); ++log) co_await forget_row((*rows)[log]);
  co_return Unit{};
}

Task<Result<Unit>> Coherence::before_release(FilePtr file, bool with_maps) {
  Result<Unit> done = Unit{};
  {
    const Use use(file);
    if (with_maps && kernel_ != nullptr && file->writers().keep_base()) co_await kernel_->drop_pages(file->node());
    // A program that is killed loses its locks before its other files are closed.
    for (const auto& log : files_.at(log_beside(file->at()))) {
      if (done && log->unpublished()) done = co_await publisher_.publish(log, false);
    }
    if (done && file->unpublished()) done = co_await publisher_.publish(file, false);
  }
  files_.drop_if_idle(file);
  co_return done;
}

}  // namespace kinfs::fs
