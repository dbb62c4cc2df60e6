#include "fs/mend/late_files.h"

#include <algorithm>
#include <iterator>
#include <limits>
#include <set>
#include <utility>
#include "fs/format/program_files.h"
#include "fs/merge/on_top.h"
#include "fs/merge/parts.h"
#include "fs/merge/units.h"

namespace kinfs::fs {
namespace {

bool may_move(const Shown& shown) {
  return shown.entry.type != FileType::kDirectory && !shown.entry.unreadable && !shown.entry.body;
}

std::optional<Shown> find_file(const RowState& row, const Facts& like) {
  const auto& names = row.view.names;
  const auto it = std::find_if(names.begin(), names.end(),
                               [&](const Shown& shown) { return may_move(shown) && shown.facts.is_same_file(like); });
  return it == names.end() ? std::nullopt : std::optional(*it);
}

/// Whether no writer of `row` has seen the bytes of `file`.
bool is_unknown_in(const Row& row, const Shown& file) {
  return std::none_of(row.versions.begin(), row.versions.end(),
                      [&](const Version& version) { return has_seen_content(facts_of(version), file.facts); });
}

const Trail* find_move(const View& view, const Facts& like) {
  const auto it = std::find_if(view.trails.begin(), view.trails.end(),
                               [&](const Trail& trail) { return trail.facts.is_same_file(like); });
  return it == view.trails.end() ? nullptr : &*it;
}

/// Whether `marker` leads to a backup, while another host has made a backup too and has written the file anew.
bool is_shared_backup(const RowId& at, const RowState& row, const Facts& marker) {
  const auto file = find_file(row, marker);
  return file && marker.set_aside < file->facts.set_aside && is_backup_name(at.name, marker.place->second);
}

/// Whether `marker` leads to a backup, and the row has a late edit or the editor's new file. That save replaces the
/// marker only in a row without siblings or late edits. These must stay here, since the editor removes or overwrites
/// the backup, also if its save is still to come.
bool is_saved_since(const RowState& row, const Facts& marker) {
  const auto is_new = [&](const Version& version) {
    if (!version.tombstone && !has_seen_content(marker, facts_of(version))) return true;
    if (version.hlc <= marker.self.hlc || only_keeps_names(version)) return false;
    const bool is_of_editor = version.event.client == marker.self.event.client && !version.tombstone;
    return is_of_editor || !facts_of(version).is_same_file(marker);
  };
  return marker.is_backup && std::ranges::any_of(row.row.versions, is_new);
}

/// The commits in a log that has not moved need their database beside them. It follows its move when the log ends.
Task<Result<bool>> stays_with_log(RowClient& rows, RowId database, bool is_logged) {
  if (!is_logged) co_return false;
  const auto log = co_await rows.row(log_beside(database), Freshness::kNow);
  co_return log.map([](const RowPtr& row) {
    const auto* plain = row->view.plain();
    return plain != nullptr ? find_move(row->view, plain->facts) == nullptr : row->view.trails.empty();
  });
}

}  // namespace

bool LateFiles::may_concern(const Row& row) {
  return std::any_of(row.versions.begin(), row.versions.end(), [&](const Version& version) {
    return (version.tombstone && row.versions.size() > 1) || LinkCare::may_end_pointer(version);
  });
}

/// Returns where the file of `marker` is, or was last.
Task<Result<LateFiles::End>> LateFiles::follow(Facts marker) {
  End end;
  for (std::set<RowId> passed;;) {  // concurrent moves may lead in a circle
    end.at = {marker.place->first, marker.place->second};
    end.clock = std::max(end.clock, marker.went_at());
    auto row = co_await rows_.row(end.at, Freshness::kNow);
    if (!row) co_return pass(std::move(row));
    end.row = *row;
    end.file = find_file(*end.row, marker);
    if (end.file) end.clock = std::max(end.clock, end.file->facts.placed);
    const auto* next = end.file ? nullptr : find_move(end.row->view, marker);
    if (next == nullptr || !passed.insert(end.at).second) co_return end;
    marker = next->facts;
  }
}

/// SQLite removes a log or a journal when it no longer fits its database, and would apply it if it found it again. So
/// that removal wins over a move of which it knew nothing.
Task<Result<Unit>> LateFiles::end_moved_log(RowPtr row, Facts move) {
  auto end = co_await follow(move);
  if (!end) co_return pass(std::move(end));
  if (!end->file || database_of(end->at.name) == end->at.name) co_return Unit{};
  const auto ends_it = [&](const Version& version) {
    const auto facts = facts_of(version);
    const auto knows = [&](const Trail& one) { return one.facts.is_same_file(move) && facts.has_seen(one.facts.self); };
    // The next log takes the place of the removal.
    return (facts.is_removal || !facts.is_same_file(move)) && has_seen_content(facts, end->file->facts) &&
           std::ranges::none_of(row->view.trails, knows);
  };
  if (std::ranges::none_of(row->row.versions, ends_it)) co_return Unit{};
  // The ending of a name alone does not make a log.
  const RowId beside{end->at.directory, std::string(database_of(end->at.name))};
  auto database = co_await rows_.row(beside, Freshness::kNow);
  if (!database) co_return pass(std::move(database));
  if ((*database)->view.names.empty()) co_return Unit{};
  auto change = rows_.removal(end->row, end->at.name, *end->file, std::nullopt);
  co_return co_await rows_.put_row(end->at.directory, std::move(change));
}

Task<bool> LateFiles::mend(RowId at) {
  auto got = co_await rows_.row(at, Freshness::kNow);
  if (!got) co_return false;
  const RowPtr row = *got;
  Moved all;
  for (const auto& dot : row->view.hidden) {
    if (const auto* version = row->row.find(dot); version != nullptr && !version->tombstone) all.gone.push_back(dot);
  }
  auto moves = row->view.trails;
  std::erase_if(moves, [&](const Trail& move) {
    return is_shared_backup(at, *row, move.facts) || is_saved_since(*row, move.facts);
  });
  while (!moves.empty()) {
    std::vector<Trail> of_one_file, others;
    for (const auto& move : moves)
      (&move == &moves.front() || move.facts.is_same_file(moves.front().facts) ? of_one_file : others).push_back(move);
    moves = std::move(others);
    if (database_of(at.name) != at.name) {
      const auto ended = co_await end_moved_log(row, of_one_file.front().facts);
      if (!ended) co_return false;
    }
    const bool may_be_unlinked = of_one_file.front().facts.place->second == kBodyName && row->view.hidden.size() > 1;
    if (of_one_file.size() == 1 && !may_be_unlinked && !find_file(*row, of_one_file.front().facts)) continue;
    auto moved = co_await bring_together(at, row, std::move(of_one_file));
    if (!moved) co_return false;
    all.gone.insert(all.gone.end(), moved->gone.begin(), moved->gone.end());
    std::move(moved->traces.begin(), moved->traces.end(), std::back_inserter(all.traces));
    all.unlinked.insert(all.unlinked.end(), moved->unlinked.begin(), moved->unlinked.end());
    std::move(moved->copies.begin(), moved->copies.end(), std::back_inserter(all.copies));
  }
  if (!all.gone.empty()) {
    const auto done = co_await remove(at, row, std::move(all));
    if (!done) co_return false;
  }
  co_return co_await links_.look(at, row);
}

/// Adds to `out` that `file` goes from `row`, and the marker that it leaves there. A program that moves the file at
/// this moment is refused by that.
void LateFiles::leave(const RowPtr& row, const Shown& file, const End& to, Moved* out) {
  for (const auto& dot : file.dots) {
    // Another file may stand behind the name too, because it is empty or has the same bytes.
    const auto facts = facts_of(*row->row.find(dot));
    const bool is_same = facts.self.event == file.version.event || facts.is_same_file(file.facts);
    if (is_same || has_seen_content(facts_of(file.version), facts)) out->gone.push_back(dot);
  }
  for (const auto& trail : row->view.trails) {
    // A file that comes back each second must not leave a marker each time.
    if (trail.facts.went && trail.facts.is_same_file(file.facts)) out->gone.push_back(trail.dot);
  }
  Marker marker;
  marker.generation = row->view.generation;
  Step step{.went = to.clock, .place = NamePlace{to.at.directory, to.at.name}};
  step.outlasts_name = !is_backup_name(file.name, to.at.name);
  out->traces.push_back(rows_.version(row, out->gone, &file, encode(marker), true, std::move(step)));
}

/// Removes from row `at` what was copied elsewhere. The copy of what a program has just moved or removed goes.
Task<Result<Unit>> LateFiles::remove(RowId at, RowPtr row, Moved moved) {
  std::vector<RowChange> rows;
  rows.push_back(rows_.row_put(row, at.name, moved.gone, std::nullopt));
  rows.back().put.add = std::move(moved.traces);
  auto done = co_await rows_.put_over_known(at.directory, std::move(rows));
  if (!done) co_return pass(std::move(done));
  if (!done->empty()) {
    for (const auto& gone : moved.unlinked) (void)co_await drop_link(rows_, gone);  // after an error, LinkCare does it
    co_return Unit{};
  }
  auto now = co_await rows_.row(at, Freshness::kNow);
  if (!now) co_return pass(std::move(now));
  for (auto& copy : moved.copies) {
    const auto& versions = (*now)->row.versions;
    const bool is_gone = std::any_of(versions.begin(), versions.end(), [&](const Version& version) {
      return version.tombstone && facts_of(version).descends_from(copy.of) &&
             moved_to(version) != NamePlace{copy.at.directory, copy.at.name};
    });
    if (is_gone) co_await rows_.undoer().take_back(copy.at.directory, std::move(copy.change));
  }
  co_return fail(Errc::kBusy, "a program has changed the file meanwhile");
}

/// Returns the markers among `moves` that lead from `file` in `row` to its removal. They must go if the file stays, or
/// its next change would follow them. Each move has its end at the same index of `ends`.
std::vector<Dot> LateFiles::dead_ends(const RowState& row, const Shown& file, const std::vector<Trail>& moves,
                                      const std::vector<End>& ends) {
  std::vector<Dot> out;
  // A marker may also keep the row's generation, or the names of siblings.
  if (file.entry.generation < row.view.generation) return out;
  for (std::size_t i = 0; i < moves.size(); ++i) {
    const bool keeps_names = moves[i].lists_siblings && row.view.has_siblings();
    if (ends[i].is_dead() && file.facts.placed < moves[i].facts.went_at() && !keeps_names) out.push_back(moves[i].dot);
  }
  return out;
}

/// Brings the file that `moves` took away from row `at` to where it was placed last. Returns what is then to be removed
/// from `row`.
Task<Result<LateFiles::Moved>> LateFiles::bring_together(RowId at, RowPtr row, std::vector<Trail> moves) {
  const auto& marker = moves.front().facts;
  std::vector<End> ends;
  for (const auto& move : moves) {
    auto end = co_await follow(move.facts);
    if (!end) co_return pass(std::move(end));
    ends.push_back(std::move(*end));
  }
  if (const auto i = move_to_body(*row, ends)) co_return co_await bring_to_body(at, row, moves, ends[*i], ends);
  // A file never goes to a place that is older than its own: a mender would bring it back from there, without end.
  const bool is_somewhere = std::any_of(ends.begin(), ends.end(), [](const End& end) { return end.file.has_value(); });
  std::vector<Shown> here;
  for (const auto& shown : row->view.names) {
    // A sibling that stayed when the plain name went is a file of its own.
    if (!may_move(shown) || shown.left || !shown.facts.is_same_file(marker)) continue;
    here.push_back(shown);
    const auto placed = shown.facts.placed;
    const bool has_come_back = placed >= marker.went_at();
    if (has_come_back || is_somewhere) ends.push_back({at, placed, row, shown});
  }
  // A move wins over a removal somewhere else.
  const End last = *std::max_element(ends.begin(), ends.end(), [](const End& a, const End& b) {
    return std::pair(a.file.has_value(), a.clock) < std::pair(b.file.has_value(), b.clock);
  });
  for (const auto& end : ends) {
    if (end.at == last.at || !end.file || end.file->left || end.at == at) continue;
    auto copies = co_await copy(*end.file, last);
    if (!copies) co_return pass(std::move(copies));
    Moved moved;
    moved.copies = std::move(*copies);
    leave(end.row, *end.file, last, &moved);
    auto removed = co_await remove(end.at, end.row, std::move(moved));
    if (!removed) co_return pass(std::move(removed));
  }
  Moved out;
  // Some programs save by moving the file aside, making a new one, and removing the old one.
  const bool was_replaced =
      last.is_dead() && marker.outlasts_name && here.size() < row->view.names.size() &&
      std::any_of(here.begin(), here.end(), [&](const Shown& file) { return is_unknown_in(last.row->row, file); });
  // There it would be hidden from each host that has its own file.
  const bool is_own_now = !last.file && has_own_files(last.row->row);
  if (last.at == at || was_replaced || is_own_now) {
    if (!here.empty()) out.gone = dead_ends(*row, here.front(), moves, ends);
    co_return out;
  }
  for (const auto& shown : here) {
    // A symbolic link, say, has only taken the name.
    if (last.file && last.file->entry.type != shown.entry.type) continue;
    auto stays = co_await stays_with_log(rows_, at, shown.facts.is_logged);
    if (!stays) co_return pass(std::move(stays));
    if (*stays) continue;
    auto copies = co_await copy(shown, last);
    if (!copies) co_return pass(std::move(copies));
    std::move(copies->begin(), copies->end(), std::back_inserter(out.copies));
    leave(row, shown, last, &out);
  }
  co_return out;
}

/// Puts `file` to `end`: as the next version of what is there if only one of them was edited, else beside it. Returns
/// the put; none: the file was removed there. It is put even if it is there already: another mender may be taking that
/// version away in favour of `file`, and each would remove what the other relies on.
Task<Result<std::vector<LateFiles::Copy>>> LateFiles::copy(Shown file, End end) {
  std::vector<Copy> out;
  const RowId to = end.at;
  auto got = co_await rows_.row(to, Freshness::kNow);
  if (!got) co_return pass(std::move(got));
  const RowPtr there = *got;
  Entry entry = file.entry;
  entry.branch.reset();
  entry.generation = there->view.generation;
  auto version = rows_.version(there, {}, &file, entry, {.placed = end.clock});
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
    auto next = rows_.version(there, dots, before, joined, {.merged = &shown->facts, .placed = end.clock});
    next.host = shown->version.host;
    next.time_ns = shown->version.time_ns;
    version = std::move(next);
  }
  auto put = rows_.row_put(there, to.name, dots, std::move(version));
  out.push_back({to, file.facts.self, put});
  auto done = co_await rows_.put_row(to.directory, std::move(put));
  if (!done) co_return pass(std::move(done));
  co_return out;
}

}  // namespace kinfs::fs
