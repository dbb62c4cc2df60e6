#include "fs/files/unread_versions.h"

#include <algorithm>
#include <iterator>
#include <utility>
#include <vector>

#include "fs/format/keys.h"
#include "fs/format/program_files.h"
#include "fs/merge/lock_files.h"
#include "fs/merge/on_top.h"
#include "fs/merge/parts.h"

namespace kinfs::fs {
namespace {

constexpr std::int64_t kRememberGoneMs = 600'000;  // markers are forgotten about then
constexpr std::int64_t kSurelyKeptMs = 2000;
constexpr std::size_t kMostGoneBytes = 8 << 20;
constexpr std::size_t kGoneRowBytes = 2 << 10;  // without the value, which a state has three times
constexpr std::size_t kMostMoved = 4096;

/// Returns the marker that has taken the place of the version `ended`; null if the name has had another file since.
const Version* marker_after(const RowState& row, const EventId& ended) {
  const auto found = std::ranges::find_if(row.row.versions, [&](const Version& version) {
    const auto recent = version.tombstone ? facts_of(version).recent : std::vector<Save>();
    return !recent.empty() && recent.front().event == ended;
  });
  return found == row.row.versions.end() ? nullptr : &*found;
}

/// Whether one save has made the bytes of both. See Facts::content.
bool has_common_save(const std::vector<Save>& one, const std::vector<Save>& other) {
  return std::ranges::find_first_of(one, other) != one.end();
}

/// Returns what `view` has of `edit`, if that is a late one: the markers of the menders that have taken it to another
/// name, or its own versions while they are about to.
std::vector<Dot> signs_of_late_edit(const View& view, const Shown& edit) {
  std::vector<Dot> out;
  for (const auto& trail : view.trails) {
    if (trail.facts.went && has_common_save(trail.facts.content, edit.facts.content)) out.push_back(trail.dot);
  }
  for (const auto& one : view.names) {
    if (!one.left && has_common_save(one.facts.content, edit.facts.content) && !leading_away(view, one.facts).empty())
      std::ranges::copy(one.dots, std::back_inserter(out));
  }
  return out;
}

}  // namespace

const UnreadVersions::Gone* UnreadVersions::note(const Located& what, const RowId& to, const Caller& caller,
                                                 bool is_removal) {
  const auto& name = what.at.name;
  if (!what.shown->plain || is_local(what.at.directory) || what.row->view.own_file) return nullptr;
  if (is_lock_name(name) || database_of(name) != name || shared_.restored_names.contains(what.at)) return nullptr;
  const auto file_at = row_of_file(what.at, what.row->view);
  const auto row = file_at == what.at ? what.row : shared_.rows.known(file_at);
  const auto is_other_name = [&](const auto& link) {
    const RowId at{link.second.place.first, link.second.place.second};
    return at != what.at && at != to;
  };
  const auto* file = row && std::ranges::none_of(row->view.links, is_other_name) ? row->view.plain() : nullptr;
  if (file == nullptr || file->entry.type != FileType::kRegular || file->entry.unreadable || file->entry.size == 0)
    return nullptr;
  // On a short disk, the file that the remover writes next would else take the space of this version.
  if (const auto tree = is_removal ? tree_of(file->entry) : std::nullopt) {
    const auto seen = shared_.rows.history().seen_by(what.at, name, *row, *file, caller);
    if (seen && is_edited_since(*file, seen->shown))
      spawn(shared_.client.hold_trees(shared_.volume, {*tree}, Hold::kForWork));
  }
  const auto after = shared_.rows.known(what.at);
  gone_.put(what.at,
            {file_at, row, after, what.shown->version.event, shared_.env.real_ms(), is_removal, caller.uid, {}},
            kGoneRowBytes + 3 * file->version.value.size());
  while (gone_.bytes() > kMostGoneBytes) gone_.erase(gone_.oldest().key);
  return gone_.find(what.at);
}

bool UnreadVersions::moved(const Located& what, const RowId& to, const Caller& mover) {
  const auto* gone = note(what, to, mover, /*is_removal=*/false);
  if (gone == nullptr) return false;
  const auto process = mover.thread != 0 ? shared_.env.process_of(mover.thread) : std::nullopt;
  if (process && to.directory == what.at.directory) {
    moved_.put(to, {what.at, *process, gone->ended, what.shown->facts.content, gone->since_ms}, 1);
    if (moved_.size() > kMostMoved) moved_.erase(moved_.oldest().key);
  }
  if (shared_.rows.history().read_before(what.at, *gone->row, *gone->row->view.plain(), mover, false)) return true;
  gone_.erase(what.at);
  return false;
}

bool UnreadVersions::opens(const RowId& at, const OpenFlags& flags, const Caller& caller) {
  auto* gone = gone_.find(at);
  if (gone == nullptr) return false;
  if (flags.read && !flags.truncate) gone->readers.insert(shared_.env.executable_of(caller.thread));
  return (flags.truncate || (!flags.read && !flags.append)) && caller.uid == gone->uid;
}

Task<Result<Unit>> UnreadVersions::keep(RowId at, Caller saver, std::optional<RowId> source) {
  const auto* found = gone_.find(at);
  if (found == nullptr) co_return Unit{};
  const Gone gone = *found;
  const auto& unread = *gone.row->view.plain();
  const auto from = source ? shared_.rows.known(*source) : nullptr;
  const auto* coming = from ? from->view.plain() : nullptr;
  const bool comes_back =
      coming != nullptr && (coming->entry.body ? shared_.rows.known(body_of(coming->entry)) == gone.row
                                               : coming->entry.file_id == unread.entry.file_id);
  // A person who gives the name to its sibling has seen the conflict, and settles it.
  const auto sibling = source ? parse_sibling_name(source->name) : std::nullopt;
  const bool is_save = !comes_back && !(sibling && RowId{source->directory, sibling->plain_name} == at) &&
                       (gone.readers.empty() || !gone.readers.contains(shared_.env.executable_of(saver.thread)));
  auto& history = shared_.rows.history();
  auto read = is_save ? history.read_before(at, *gone.row, unread, saver, gone.is_removal) : std::nullopt;
  // The program may have read a linked file by another name, which it has replaced before this last one.
  if (is_save && !read && gone.file != at)
    read = history.read_before(gone.file, *gone.row, unread, saver, gone.is_removal);
  if (read) {
    auto done = co_await put_back(at, gone, read->version.event);
    if (!done) co_return done;
  }
  gone_.erase(at);
  co_return Unit{};
}

Task<Result<Unit>> UnreadVersions::keep_late_edit(RowId aside, Caller remover) {
  const auto* move = moved_.find(aside);
  const auto* removal = move != nullptr ? gone_.find(aside) : nullptr;
  if (removal == nullptr) co_return Unit{};
  const Moved moved = *move;
  const Gone gone = *removal;
  moved_.erase(aside);
  const auto& edit = *gone.row->view.plain();
  if (has_common_save(edit.facts.content, moved.content)) co_return Unit{};
  if (remover.thread == 0 || shared_.env.process_of(remover.thread) != moved.mover) co_return Unit{};
  const auto seen = shared_.rows.history().seen_by(aside, aside.name, *gone.row, edit, remover);
  if (seen && !is_edited_since(edit, seen->shown)) co_return Unit{};
  auto row = co_await shared_.rows.row(moved.from, Freshness::kNow);
  if (!row) co_return pass(std::move(row));
  const bool is_save = !(*row)->view.names.empty() || files_.named(moved.from, moved.from.name) != nullptr;
  if (!is_save || signs_of_late_edit((*row)->view, edit).empty()) co_return Unit{};
  co_return co_await put_back(moved.from, gone, moved.version);
}

/// The version takes the place of its marker, so the new file does not descend from it, and later edits of it stay
/// here. It keeps its file id: a roaming host may not have the blocks to copy them.
Task<Result<Unit>> UnreadVersions::put_back(RowId at, Gone gone, EventId read) {
  auto& rows = shared_.rows;
  const auto& unread = *gone.row->view.plain();
  if (const auto tree = tree_of(unread.entry)) {
    const std::vector trees(1, *tree);
    const auto held_ms = co_await shared_.client.hold_trees(shared_.volume, trees, Hold::kForWork);
    if (!held_ms) co_return tl::unexpected<Error>(held_ms.error());
    // Its blocks may have been reclaimed: see BlockHolder.
    if (*held_ms != 0 && shared_.env.real_ms() - gone.since_ms > *held_ms / 2) co_return Unit{};
    // On a short disk they may have given way to a write, since somebody has removed the file.
    if (shared_.env.real_ms() - gone.since_ms > kSurelyKeptMs) {
      FileContent content(shared_.client, shared_.blocks, shared_.volume, unread.entry);
      const auto first = co_await content.read(0, 1);
      if (!first && first.error().code == Errc::kCorrupt) co_return Unit{};
    }
  }
  const auto lock = co_await rows.lock(at);
  for (;;) {
    auto row = co_await rows.row(at, Freshness::kRecent);
    if (!row) co_return pass(std::move(row));
    auto entry = entry_on_top(unread.entry, &(*row)->view, nullptr);
    entry.branch = Branch{unread.version.event, unread.version.hlc, unread.version.host, read, /*left=*/true};
    std::vector<Dot> dots;
    Step step;
    // Another host may have made a file over a marker already, which must not count as an edit of this version.
    const auto undo = [&](const Version& marker) {
      if ((*row)->row.find(marker.dot) != nullptr) dots.push_back(marker.dot);
      step.undone.push_back(facts_of(marker).self);
      step.placed = std::max(step.placed.value_or(Hlc{}), Hlc{marker.hlc.value + 1});
    };
    const auto* marker = marker_after(**row, gone.ended);
    if (marker == nullptr && gone.after) marker = marker_after(*gone.after, gone.ended);
    if (marker == nullptr) co_return Unit{};
    undo(*marker);
    for (const auto& dot : signs_of_late_edit((*row)->view, unread)) {
      const auto& sign = *(*row)->row.find(dot);
      if (!sign.tombstone) dots.push_back(dot);
      if (sign.tombstone && dot != marker->dot) undo(sign);
    }
    // Neither must a sibling that the removal has chosen in its place (fs/merge/choice.h).
    for (const auto& one : (*row)->view.names) {
      const bool is_chosen = one.facts.descends_from(unread.facts.self) && !one.facts.has_seen(unread.facts.self);
      if (is_chosen && !one.facts.recent.empty()) step.undone.push_back(one.facts.recent.front());
    }
    auto version = rows.version(*row, dots, &unread, entry, step);
    version.host = unread.version.host;
    std::vector<RowChange> change;
    change.push_back(rows.keeping_names(rows.row_put(*row, at.name, dots, std::move(version))));
    auto done = co_await rows.put_over_known(at.directory, std::move(change));
    if (!done) co_return pass(std::move(done));
    if (!done->empty()) co_return Unit{};
  }
}

void UnreadVersions::tick() {
  const auto until_ms = shared_.env.real_ms() - kRememberGoneMs;
  while (!gone_.empty() && gone_.oldest().value.since_ms < until_ms) gone_.erase(gone_.oldest().key);
  while (!moved_.empty() && moved_.oldest().value.since_ms < until_ms) moved_.erase(moved_.oldest().key);
}

}  // namespace kinfs::fs
