#include "fs/mend/late_files.h"

#include <algorithm>
#include <iterator>
#include <limits>
#include <utility>

namespace kinfs::fs {
namespace {

constexpr int kMostMovesFollowed = 16;

bool may_move(const Shown& shown) { return shown.entry.type != FileType::kDirectory && !shown.entry.unreadable; }

std::optional<Shown> find_file(const RowState& row, const Version& like) {
  const auto& names = row.view.names;
  const auto it = std::find_if(names.begin(), names.end(), [&](const Shown& shown) {
    return may_move(shown) && is_same_file(shown.version, like);
  });
  return it == names.end() ? std::nullopt : std::optional(*it);
}

const Version* find_move(const Row& row, const Version& like) {
  const Version* last = nullptr;
  for (const auto& version : row.versions) {
    if (!moved_to(version) || !is_same_file(version, like)) continue;
    if (last == nullptr || went_at(*last) < went_at(version)) last = &version;
  }
  return last;
}

}  // namespace

bool LateFiles::may_concern(const Row& row) {
  return row.versions.size() > 1 &&
         std::any_of(row.versions.begin(), row.versions.end(), [](const Version& v) { return v.tombstone; });
}

/// Returns where the file of `marker` is, or was last.
Task<Result<LateFiles::End>> LateFiles::follow(Version marker) {
  End end;
  for (int moves = 0;; ++moves) {
    const auto to = moved_to(marker);
    end.at = {to->first, to->second};
    end.clock = std::max(end.clock, went_at(marker));
    auto row = co_await rows_.row(end.at, Freshness::kNow);
    if (!row) co_return pass(std::move(row));
    end.row = *row;
    end.file = find_file(*end.row, marker);
    if (end.file) end.clock = std::max(end.clock, placed_at(end.file->version));
    const auto* next = end.file ? nullptr : find_move(end.row->row, marker);
    if (next == nullptr || moves == kMostMovesFollowed) co_return end;
    marker = *next;
  }
}

Task<bool> LateFiles::mend(RowId at) {
  auto got = co_await rows_.row(at, Freshness::kNow);
  if (!got) co_return false;
  const RowPtr row = *got;
  Moved all;
  for (const auto& dot : row->view.hidden) {
    if (const auto* version = row->row.find(dot); version != nullptr && !version->tombstone) all.gone.push_back(dot);
  }
  std::vector<Version> moves;
  for (const auto& version : row->row.versions) {
    if (moved_to(version)) moves.push_back(version);
  }
  while (!moves.empty()) {
    std::vector<Version> of_one_file, others;
    for (auto& move : moves) (is_same_file(move, moves.front()) ? of_one_file : others).push_back(move);
    auto moved = co_await bring_together(at, row, std::move(of_one_file));
    if (!moved) co_return false;
    all.gone.insert(all.gone.end(), moved->gone.begin(), moved->gone.end());
    std::move(moved->traces.begin(), moved->traces.end(), std::back_inserter(all.traces));
    std::move(moved->copies.begin(), moved->copies.end(), std::back_inserter(all.copies));
    moves = std::move(others);
  }
  if (all.gone.empty()) co_return true;
  const auto done = co_await remove(at, row, std::move(all));
  co_return done.has_value();
}

/// Adds to `out` that `file` goes from `row`, and the marker that it leaves there. A program that moves the file at
/// this moment is refused by that.
void LateFiles::leave(const RowPtr& row, const Shown& file, const End& to, Moved* out) {
  out->gone.insert(out->gone.end(), file.dots.begin(), file.dots.end());
  for (const auto& version : row->row.versions) {
    // A file that comes back each second must not leave a marker each time.
    const bool is_earlier = moved_to(version) && has_gone_before(version) && is_same_file(version, file.version);
    if (is_earlier) out->gone.push_back(version.dot);
  }
  Marker marker;
  marker.generation = row->view.generation;
  auto trace = rows_.version(row, out->gone, &file, encode(marker), true);
  say_went(trace, to.clock);
  say_place(trace, {to.at.directory, to.at.name});
  out->traces.push_back(std::move(trace));
}

/// Removes from row `at` what was copied elsewhere. The copy of what a program has just moved or removed goes.
Task<Result<Unit>> LateFiles::remove(RowId at, RowPtr row, Moved moved) {
  std::vector<RowChange> rows;
  rows.push_back(rows_.row_put(row, at.name, moved.gone, std::nullopt));
  rows.back().put.add = std::move(moved.traces);
  auto done = co_await rows_.put_over_known(at.directory, std::move(rows));
  if (!done) co_return pass(std::move(done));
  if (!done->empty()) co_return Unit{};
  auto now = co_await rows_.row(at, Freshness::kNow);
  if (!now) co_return pass(std::move(now));
  for (auto& copy : moved.copies) {
    const auto& versions = (*now)->row.versions;
    const bool is_gone = std::any_of(versions.begin(), versions.end(), [&](const Version& version) {
      return version.tombstone && descends_from(version, copy.of) &&
             moved_to(version) != NamePlace{copy.at.directory, copy.at.name};
    });
    if (is_gone) co_await rows_.undoer().take_back(copy.at.directory, std::move(copy.change));
  }
  co_return fail(Errc::kBusy, "a program has changed the file meanwhile");
}

/// Returns the markers among `moves` that lead from the only file of `row` to its removal. They must go if the file
/// stays, or its next change would follow them. Each move has its end at the same index of `ends`.
std::vector<Dot> LateFiles::dead_ends(const RowState& row, const std::vector<Version>& moves,
                                      const std::vector<End>& ends) {
  std::vector<Dot> out;
  const auto* file = row.view.plain();
  // A marker may also keep the names of siblings, or the row's generation.
  if (file == nullptr || row.view.has_siblings() || file->entry.generation < row.view.generation) return out;
  for (std::size_t i = 0; i < moves.size(); ++i) {
    const bool has_arrived = ends[i].row->row.latest() >= ends[i].clock;
    const bool leads_away = std::ranges::count(file->leads_away, moves[i].dot) > 0;
    if (leads_away && has_arrived && !ends[i].file) out.push_back(moves[i].dot);
  }
  return out;
}

/// Brings the file that `moves` took away from row `at` to where it was placed last. Returns what is then to be removed
/// from `row`.
Task<Result<LateFiles::Moved>> LateFiles::bring_together(RowId at, RowPtr row, std::vector<Version> moves) {
  const auto marker = *std::max_element(moves.begin(), moves.end(),
                                        [](const auto& a, const auto& b) { return went_at(a) < went_at(b); });
  std::vector<End> ends;
  for (const auto& move : moves) {
    auto end = co_await follow(move);
    if (!end) co_return pass(std::move(end));
    ends.push_back(std::move(*end));
  }
  // A file never goes to a place that is older than its own: a mender would bring it back from there, without end.
  const bool is_somewhere = std::any_of(ends.begin(), ends.end(), [](const End& end) { return end.file.has_value(); });
  std::vector<Shown> here;
  for (const auto& shown : row->view.names) {
    // A sibling that stayed when the plain name went is a file of its own.
    if (!may_move(shown) || shown.left || !is_same_file(shown.version, marker)) continue;
    here.push_back(shown);
    const auto placed = placed_at(shown.version);
    const bool has_come_back = placed >= went_at(marker);
    if (has_come_back || is_somewhere) ends.push_back({at, placed, row, shown});
  }
  // A move wins over a removal somewhere else.
  const End last = *std::max_element(ends.begin(), ends.end(), [](const End& a, const End& b) {
    return std::pair(a.file.has_value(), a.clock) < std::pair(b.file.has_value(), b.clock);
  });
  for (const auto& end : ends) {
    if (end.at == last.at || !end.file || end.at == at) continue;
    auto copies = co_await copy(*end.file, last);
    if (!copies) co_return pass(std::move(copies));
    Moved moved;
    moved.copies = std::move(*copies);
    leave(end.row, *end.file, last, &moved);
    auto removed = co_await remove(end.at, end.row, std::move(moved));
    if (!removed) co_return pass(std::move(removed));
  }
  Moved out;
  if (last.at == at) {
    out.gone = dead_ends(*row, moves, ends);
    co_return out;
  }
  for (const auto& shown : here) {
    // A symbolic link, say, has only taken the name.
    if (last.file && last.file->entry.type != shown.entry.type) continue;
    auto copies = co_await copy(shown, last);
    if (!copies) co_return pass(std::move(copies));
    std::move(copies->begin(), copies->end(), std::back_inserter(out.copies));
    leave(row, shown, last, &out);
  }
  co_return out;
}

/// Puts `file` to `end`: as the next version of what is there if only one of them was edited, else beside it. Returns
/// the put; none: it was there already.
Task<Result<std::vector<LateFiles::Copy>>> LateFiles::copy(Shown file, End end) {
  std::vector<Copy> out;
  const RowId to = end.at;
  auto got = co_await rows_.row(to, Freshness::kNow);
  if (!got) co_return pass(std::move(got));
  const RowPtr there = *got;
  Entry entry = file.entry;
  entry.branch.reset();
  entry.generation = there->view.generation;
  auto version = rows_.version(there, {}, &file, entry);
  version.host = file.version.host;
  version.time_ns = file.version.time_ns;
  // See what the row would show.
  const Dot trial{NodeId{std::numeric_limits<std::uint64_t>::max()}, 1};
  Row with = there->row;
  add_version(with, version, trial);
  const auto view = view_of(with, to.name);
  const auto shown = std::find_if(view.names.begin(), view.names.end(), [&](const Shown& s) {
    return std::find(s.dots.begin(), s.dots.end(), trial) != s.dots.end();
  });
  if (shown == view.names.end()) co_return out;  // it was removed there
  auto dots = shown->dots;
  std::erase(dots, trial);
  if (!dots.empty()) {
    const auto* before = &file;
    for (const auto& other : there->view.names) {
      if (content_digest(other.entry) == content_digest(shown->entry) && other.dots == dots) before = &other;
    }
    Entry joined = shown->entry;
    joined.branch = view.has_siblings() ? joined.branch : std::nullopt;
    if (before != &file && attributes_of(before->entry) == attributes_of(joined)) co_return out;  // nothing new
    auto next = rows_.version(there, dots, before, joined);
    next.host = shown->version.host;
    next.time_ns = shown->version.time_ns;
    version = std::move(next);
  }
  say_placed(version, end.clock);
  auto put = rows_.row_put(there, to.name, dots, std::move(version));
  out.push_back({to, file.version.event, put});
  auto done = co_await rows_.put_row(to.directory, std::move(put));
  if (!done) co_return pass(std::move(done));
  co_return out;
}

}  // namespace kinfs::fs
