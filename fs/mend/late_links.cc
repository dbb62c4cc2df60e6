// The part of LateFiles for hard links (fs/format/links.h). A body never moves, so all else comes to it.
#include <algorithm>

#include "fs/mend/late_files.h"
#include "fs/merge/parts.h"
#include "fs/rows/link_rows.h"

namespace kinfs::fs {
namespace {

const Shown* pointer_in(const RowState& row, const RowId& body) {
  const auto it =
      std::ranges::find_if(row.view.names, [&](const Shown& one) { return one.entry.body == body.directory; });
  return it == row.view.names.end() ? nullptr : &*it;
}

/// Whether `pointer` took the place of its file when that got a second name.
bool is_first_pointer(const Shown& pointer) { return pointer.version.name_made.has_value(); }

}  // namespace

/// Makes a name of `body` of the file that another host has moved to `end`.
Task<Result<Unit>> LateFiles::link_moved(End end, End body) {
  auto copies = co_await copy(*end.file, body);
  if (!copies) co_return pass(std::move(copies));
  auto named = co_await links_.give_name(body.at, end.at);
  if (!named) co_return named;
  Moved moved;
  leave(end.row, *end.file, body, &moved);
  auto change = rows_.row_put(end.row, end.at.name, moved.gone, std::move(moved.traces.front()));
  co_return co_await rows_.put_row(end.at.directory, std::move(change));
}

/// Returns the index of an end that is a body, preferably the oldest one to which `row` points.
std::optional<std::size_t> LateFiles::move_to_body(const RowState& row, const std::vector<End>& ends) {
  std::optional<std::size_t> out;
  for (std::size_t i = 0; i < ends.size(); ++i) {
    if (is_body(ends[i].at) && (!out || pointer_in(row, ends[i].at) != nullptr)) out = i;
  }
  return out;
}

/// Does the work of bring_together() if a move of the file has made it a linked one. Edits go to the body. A removal, a
/// move or a replacement by rename takes only the name from it, unless that would hide an edit of the body.
Task<Result<LateFiles::Moved>> LateFiles::bring_to_body(RowId at, RowPtr row, std::vector<Trail> moves, End body,
                                                        std::vector<End> ends) {
  Moved out;
  const auto* pointer = pointer_in(*row, body.at);
  if (pointer != nullptr && body.row->row.empty()) co_return fail(Errc::kUnavailable, "the file has not arrived");
  for (const auto& shown : row->view.names) {
    // A close or a change of attributes does not bring back a file that has lost all names.
    const auto removes = [&](const Dot& dot) {
      const auto facts = facts_of(*body.row->row.find(dot));
      return facts.is_removal && has_seen_content(facts, shown.facts);
    };
    const bool is_late = !shown.left && !shown.entry.body && shown.facts.is_same_file(moves.front().facts);
    if (!body.file && is_late && std::ranges::any_of(body.row->view.unlinks, removes)) leave(row, shown, body, &out);
  }
  if (!body.file) co_return out;
  const auto knows_content = [&](const Facts& change) { return has_seen_content(change, body.file->facts); };
  const auto is_edit = [&](const Shown& file) { return file.entry.file_id == body.file->entry.file_id; };
  bool is_taken = false;  // the name, from the file, by a host that knew nothing of the link
  for (std::size_t i = 0; i < ends.size(); ++i) {
    const auto& end = ends[i];
    const bool is_moved = !is_body(end.at) && end.at != at && end.file && is_edit(*end.file);
    if (is_moved) {
      auto linked = co_await link_moved(end, body);
      if (!linked) co_return pass(std::move(linked));
    }
    if (moves[i].facts.place->second == kBodyName || moves[i].facts.went) continue;
    const bool has_arrived = end.file || end.is_dead();
    is_taken |= is_moved || end.at == body.at || (!is_body(end.at) && has_arrived && knows_content(moves[i].facts));
  }
  for (const auto& shown : row->view.names) {
    if (shown.left || shown.entry.body || shown.entry.unreadable || !shown.facts.is_same_file(moves.front().facts))
      continue;
    if (!is_edit(shown)) {
      is_taken |= knows_content(shown.facts);
      continue;
    }
    // The body has only a sibling's name here, and the log lies beside the plain one.
    if (shown.facts.is_logged && pointer != nullptr && pointer->left) continue;
    auto copies = co_await copy(shown, body);
    if (!copies) co_return pass(std::move(copies));
    leave(row, shown, body, &out);
  }
  if (pointer == nullptr || !out.gone.empty() || !is_first_pointer(*pointer)) co_return out;
  for (const auto& dot : row->view.hidden) {
    const auto facts = facts_of(*row->row.find(dot));
    is_taken |= facts.is_removal && knows_content(facts);
  }
  if (!is_taken) co_return out;
  out.gone = pointer->dots;
  out.unlinked = pointers_among(row->row, pointer->dots);
  for (auto& gone : out.unlinked) gone.seen = body.file;
  co_return out;
}

}  // namespace kinfs::fs
