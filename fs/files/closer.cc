#include "fs/files/closer.h"

#include <algorithm>

namespace kinfs::fs {
namespace {

constexpr std::int64_t kLeastClosePauseMs = 500, kMostClosePauseMs = 60'000;
constexpr std::int64_t kMostCloseSearchMs = 600'000;  // then the file was removed, and its row is forgotten
constexpr std::size_t kMostClosesAtOnce = 256;
constexpr std::size_t kMostCloseRounds = 16;  // each follows a move, or a change by another host

}  // namespace

void Closer::look_at(const OpenFile& file) {
  if (!file.attached() || !file.shown() || file.unpublished() || file.writers().is_writing()) return;
  const auto& facts = file.shown()->facts;
  if (facts.writer != shared_.rows.own_client()) return;
  const Closed closed{file.at(), file.entry().file_id};
  const Owed owed{facts, content_digest(file.shown()->entry), shared_.env.mono_ms()};
  // Editors sync a file, close it and rename it. The rename tells of the close, which saves a put.
  if (!file.is_synced() && under_way_.size() < kMostClosesAtOnce) return begin(closed, owed);
  owed_[closed] = owed;
}

void Closer::moved(const Closed& from, const Closed& to, const Version& version) {
  auto owed = owed_.extract(from);
  if (!owed) return;
  owed.key() = to;
  owed.mapped().facts = facts_of(version);
  if (owed.mapped().facts.writer == shared_.rows.own_client()) owed_.insert(std::move(owed));
}

void Closer::begin(const Closed& file, const Owed& owed) {
  spawn(tell(file, owed), [this, it = under_way_.emplace(file, owed)](Result<Unit>&& done) {
    auto ended = under_way_.extract(it);
    const auto now_ms = shared_.env.mono_ms(), age_ms = now_ms - ended.mapped().since_ms;
    if (done || done.error().code == Errc::kInternal) return;
    if (done.error().code == Errc::kNotFound && age_ms > kMostCloseSearchMs) return;
    ended.mapped().due_ms = now_ms + std::clamp(age_ms / 4, kLeastClosePauseMs, kMostClosePauseMs);
    owed_.insert(std::move(ended));
  });
}

void Closer::tick() {
  const auto now_ms = shared_.env.mono_ms();
  std::map<Closed, Owed> due;
  for (auto it = owed_.begin(); it != owed_.end() && under_way_.size() + due.size() < kMostClosesAtOnce;) {
    if (const auto one = it++; one->second.due_ms <= now_ms) due.insert(owed_.extract(one));
  }
  for (const auto& [file, owed] : due) begin(file, owed);
}

Task<Unit> Closer::tell_all() {
  auto all = under_way_;
  all.insert(owed_.begin(), owed_.end());
  for (const auto& one : all) {
    const auto done = co_await tell(one.first, one.second);
    if (!done && done.error().code != Errc::kNotFound) break;
  }
  co_return Unit{};
}

/// Fails with kNotFound if the version has not reached the hosts that answer.
Task<Result<Unit>> Closer::tell(Closed file, Owed owed) {
  std::vector<RowId> places(1, file.first);
  Result<Unit> out;
  const auto& facts = owed.facts;
  const auto is_own = [&](const Shown& one) {
    return one.entry.file_id == file.second && one.facts.writer == facts.writer;
  };
  const auto is_open = [&](const Shown& one) { return is_own(one) && content_digest(one.entry) == owed.content; };
  const auto is_in_use = [&](const FilePtr& one) {
    return one->entry().file_id == file.second && (one->being_changed() || one->writers().is_writing());
  };
  for (std::size_t round = 0, next = 0; round < kMostCloseRounds && next < places.size(); ++round) {
    const auto at = places[next];
    const auto lock = co_await shared_.rows.lock(at);
    auto row = co_await shared_.rows.row(at, at == file.first ? Freshness::kRecent : Freshness::kNow);
    if (!row) co_return pass(std::move(row));
    if (std::ranges::any_of(files_.at(at), is_in_use)) co_return Unit{};  // that program's close will be told
    const auto& view = (*row)->view;
    if (const auto open = std::ranges::find_if(view.names, is_open); open != view.names.end()) {
      auto is_put = co_await put_closed(at, *row, *open);
      if (!is_put) co_return pass(std::move(is_put));
      if (*is_put) co_return Unit{};
      continue;
    }
    // A mender may be about to bring the last write to a file that was moved before it.
    if (at == file.first ? !(*row)->row.context.covers(facts.self.event)
                         : (*row)->row.empty() || std::ranges::any_of(view.names, is_own))
      out = fail(Errc::kNotFound, at.name + " has not arrived");
    // Siblings may have gone to several places. One that is kept becomes a new file, also out of a body.
    for (const auto& dot : view.hidden) {
      const auto marker = facts_of(*(*row)->row.find(dot));
      const auto& to = marker.place ? marker.place : marker.unlinked;
      if (!to || !(marker.is_same_file(facts) || marker.has_seen(facts.self))) continue;
      if (const RowId there{to->first, to->second}; std::ranges::count(places, there) == 0) places.push_back(there);
    }
    ++next;
  }
  co_return out;
}

/// Returns false if others have changed the row. The put is exclusive, so that a moved name does not come back.
Task<Result<bool>> Closer::put_closed(RowId at, RowPtr row, Shown open) {
  auto& rows = shared_.rows;
  const auto dots = superseded_by_write(row->view, &open);
  auto version = rows.version(row, dots, &open, entry_on_top(open.entry, &row->view, &open), {.is_open = false});
  // A close is no later edit, neither among siblings nor in the history.
  version.hlc = Hlc{row->row.latest().value + 1};
  version.time_ns = open.version.time_ns;
  const auto event = version.event;
  std::vector<RowChange> changes;
  changes.push_back(rows.keeping_names(rows.row_put(row, at.name, dots, std::move(version))));
  auto put = co_await rows.put_over_known(at.directory, std::move(changes));
  if (!put) co_return pass(std::move(put));
  if (put->empty()) co_return false;
  for (const auto& file : files_.at(at)) {
    if (!put->front() || !file->shown() || file->shown()->version.event != open.version.event) continue;
    file->stand_on(put->front(), event, open.entry);
  }
  for (const auto* known : shared_.inodes.files_at(at)) {
    auto& inode = *shared_.inodes.find(known->node);
    for (auto* kept : {&inode.event, &inode.cached, &inode.sized}) {
      if (*kept == open.version.event) *kept = event;
    }
  }
  co_return true;
}

}  // namespace kinfs::fs
