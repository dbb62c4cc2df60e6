#include "fs/files/renames.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "fs/files/local_folders.h"
#include "fs/format/facts.h"
#include "fs/format/keys.h"
#include "fs/merge/choice.h"
#include "fs/merge/plain_name.h"
#include "fs/rows/folder_way.h"
#include "storage/model/record_codec.h"

namespace kinfs::fs {
namespace {

constexpr int kMostTries = 5;    // to move a file that others write to all the time
constexpr std::int64_t kSavingMs = 30'000;  // from the making of a temporary file to its rename

/// Whether a rename of `file` over `other` is a save of that one: `client` has just made the file. Any other file must
/// not follow the moves of `other`, or it would replace what somebody has brought to safety.
bool is_save(const Shown& file, const Shown& other, Client& client) {
  const auto made = name_made_of(file.version).value_or(file.version.hlc);
  return file.facts.is_same_file(other.facts) || (file.facts.placed == Hlc{} && file.version.host == client.host() &&
                                                  client.next_hlc().physical_ms() - made.physical_ms() <= kSavingMs);
}

bool is_same_state(const Entry& a, const Entry& b) {
  return has_same_content(a, b) && attributes_of(a) == attributes_of(b) && a.acl == b.acl && a.xattrs == b.xattrs;
}

/// A program puts a pointer with its move to `body`. A mender puts none.
bool is_linked_by_program(const RowState& row, const RowId& body) {
  return std::ranges::any_of(row.view.trails, [&](const Trail& trail) {
    return !trail.facts.went && trail.facts.place->first == body.directory;
  });
}

/// Notes the name of `file` in a body that is to be taken back. Another host may be editing that body already.
Task<Result<Unit>> leave_name(RowClient& rows, const RowId& body, const Located& file) {
  auto marker =
      rows.version(nullptr, {}, file.shown, Bytes(), true, {.unlinked = NamePlace{file.at.directory, file.at.name}});
  return rows.put_row(body.directory, rows.row_put(rows.known(body), body.name, {}, std::move(marker)));
}

/// Makes both ends of the move of a file this host's own, as far as rules ask for that.
Task<Result<Unit>> take_own_copies(Shared& shared, const Located& source, const Located& target, RenameFlags flags) {
  if (source.type() == FileType::kDirectory || (flags.no_replace && target.exists())) co_return Unit{};
  auto own = co_await take_own_copy(shared, source.at, OwnCopy{});
  if (own) own = co_await take_own_copy(shared, target.at, OwnCopy{});
  co_return own.map([](const RowPtr&) { return Unit{}; });
}

}  // namespace

Task<Result<Unit>> Renames::rename(RowId from, RowId to, RenameFlags flags, Caller caller) {
  return rename(Ends{from.directory, to.directory, std::move(from.name), std::move(to.name)}, flags, caller);
}

Task<Result<Unit>> Renames::move_to_body(RowId from, Linking linking, Caller caller) {
  Ends ends{from.directory, *linking.old_pointer.body, std::move(from.name), kBodyName};
  ends.linking = std::move(linking);
  return rename(std::move(ends), {.no_replace = true}, caller);
}

Task<Result<Unit>> Renames::rename(Ends ends, RenameFlags flags, Caller caller) {
  const auto& name = ends.name;
  const auto& new_name = ends.new_name;
  std::optional<Shown> meant;
  for (int tries = 1;; ++tries) {
    ends.is_last_try = tries >= kMostTries;
    auto source = co_await lookup_.locate_told(ends.from_directory, name, ends.linking.has_value());
    if (!source) co_return pass(std::move(source));
    const bool is_it = !meant || (source->shown != nullptr && is_same_thing(*source->shown, *meant));
    if (!source->exists() || !is_it) co_return fail(Errc::kNotFound, name + " is not there");
    auto target = co_await lookup_.locate_told(ends.to_directory, new_name, /*is_target=*/true);
    if (!target) co_return pass(std::move(target));
    const RowId low = std::min(source->at, target->at);
    const RowId high = std::max(source->at, target->at);
    const auto first = co_await shared_.rows.lock(low);
    RowLocks::Lock second;
    if (high != low) second = co_await shared_.rows.lock(high);
    // The rows may have changed while this call waited for their locks.
    if (source->file && source->file->at() != source->at) continue;
    if (source->file && source->file->unpublished()) {
      auto done = co_await publisher_.publish_locked(source->file, false);
      if (!done) co_return pass(std::move(done));
    }
    if (target->file && target->file->attached() && target->file->at() != target->at) continue;
    if (flags.exchange && target->file && target->file->unpublished()) {
      auto done = co_await publisher_.publish_locked(target->file, false);
      if (!done) co_return pass(std::move(done));
    } else if (target->file && target->file->attached() && target->file->draft().offered()) {
      auto done = co_await publisher_.put_pending(target->file, false);
      if (!done) co_return pass(std::move(done));
    }
    auto own = co_await take_own_copies(shared_, *source, *target, flags);
    if (!own) co_return own;
    auto again = co_await lookup_.locate_told(ends.from_directory, name, ends.linking.has_value());
    if (!again) co_return pass(std::move(again));
    ends.from = std::move(*again);
    auto to_again = co_await lookup_.locate_told(ends.to_directory, new_name, /*is_target=*/true);
    if (!to_again) co_return pass(std::move(to_again));
    ends.to = std::move(*to_again);
    if (ends.from.shown == nullptr || ends.from.at != source->at) {
      co_return fail(Errc::kNotFound, name + " is no longer there");
    }
    if (ends.to.at != target->at) continue;
    // A program may have opened the file while this call waited, and left a put for its present name.
    if (ends.from.file && ends.from.file->draft().offered() != nullptr && ends.from.file != source->file) continue;
    // A new file keeps the row that it was made in. Each put over that fails once another host has written there.
    const auto newest = ends.to.file && ends.to.file->created() ? shared_.rows.known(ends.to.at) : nullptr;
    if (newest) ends.to.row = newest;
    if (!meant) ends.was_free = !ends.to.exists();
    meant = *ends.from.shown;
    auto done = co_await rename_locked(ends, flags, caller);
    if (!done) co_return pass(std::move(done));
    if (*done) co_return Unit{};
    if (ends.linking) ends.linking->old_pointer.file_id = file_id(shared_.client.next_event());
  }
}

Task<Result<bool>> Renames::rename_locked(Ends ends, RenameFlags flags, Caller caller) {
  const bool same_row = ends.from.at == ends.to.at;
  if (same_row && (ends.name == ends.new_name || ends.from.shown == ends.to.shown)) co_return true;
  if (flags.exchange) {
    auto done = co_await exchange(ends);
    for (const auto& [one, other] : {std::pair(&ends.from, &ends.to), std::pair(&ends.to, &ends.from)}) {
      if (done && *done && one->shown != nullptr) unread_.moved(*one, other->at, caller);
    }
    co_return done;
  }
  if (ends.linking && numbers_.node_for(ends.from.at, *ends.from.row, *ends.from.shown) != ends.linking->node) {
    co_return fail(Errc::kNotFound, ends.name + " is another file now");
  }
  if (flags.no_replace && ends.to.exists()) co_return fail(Errc::kExists, ends.new_name + " exists");
  if (auto kept = check_keeps_cover(ends.to, ends.from.shown->entry); !kept) co_return pass(std::move(kept));
  auto over = co_await check_replace(ends);
  if (!over) co_return pass(std::move(over));
  if (same_row) co_return co_await move_within_row(std::move(ends), std::move(*over));
  co_return co_await move_to_row(std::move(ends), std::move(*over), caller);
}

/// Returns what is known of the place of the directory that the move replaces, if it replaces one.
Task<Result<PlaceState>> Renames::check_replace(Ends ends) {
  const auto& moving = ends.from.shown->entry;
  const bool is_directory = moving.type == FileType::kDirectory;
  if (is_directory && ends.from_directory != ends.to_directory) {
    auto good = co_await check_loop(moving.directory_id, ends.to_directory, ends.name);
    if (good) good = co_await attributes_.prepare_move(moving.directory_id, ends.from_directory, ends.to_directory);
    if (!good) co_return pass(std::move(good));
  }
  if (!ends.to.exists()) co_return PlaceState{};
  const bool onto_directory = ends.to.type() == FileType::kDirectory;
  if (is_directory && !onto_directory) co_return fail(Errc::kNotDirectory, ends.new_name + " is no directory");
  if (!is_directory && onto_directory) co_return fail(Errc::kIsDirectory, ends.new_name + " is a directory");
  if (!onto_directory) co_return PlaceState{};
  co_return co_await names_.check_empty(ends.to.shown->entry.directory_id, ends.new_name);
}

Task<Result<Unit>> Renames::check_loop(DirectoryId moving, DirectoryId to, std::string name) {
  for (std::size_t depth = 0; !is_top(to) && depth < kDeepestFolder; ++depth) {
    if (to == moving) co_return fail(Errc::kInvalid, name + " cannot be moved below itself");
    auto known = co_await shared_.rows.place(to);
    if (!known) co_return pass(std::move(known));
    if (const auto* move = known->place.now()) {
      to = move->parent;
      continue;
    }
    const auto* inode = shared_.inodes.find(shared_.inodes.node_of(to));
    if (inode == nullptr) break;
    const RowId at = inode->at;
    auto place = known->place;
    place.add({Hlc{}, at.directory, at.name});
    auto noted = co_await shared_.rows.put_place(to, std::move(*known), std::move(place));
    if (!noted) co_return pass(std::move(noted));
    to = at.directory;
  }
  co_return Unit{};
}

/// The name points to the directory already, so the mender does this if it fails here.
Task<Unit> Renames::note_move(DirectoryId moving, Move from, Move to) {
  auto known = co_await shared_.rows.place(moving);
  if (!known) co_return Unit{};
  auto place = known->place;
  if (place.moves.empty()) place.add(std::move(from));
  place.add(std::move(to));
  (void)co_await shared_.rows.put_place(moving, std::move(*known), std::move(place));
  co_return Unit{};
}

/// Returns the names that a move of a sibling to the plain name does not discard.
std::vector<const Shown*> Renames::staying(const Ends& ends) const {
  const auto& names = ends.from.row->view.names;
  const auto told = numbers_.known_at(ends.to.at, *ends.from.row);
  std::vector<const Shown*> out;
  for (std::size_t i = 0; i < names.size(); ++i) {
    const auto* one = &names[i];
    if (one == ends.from.shown) continue;
    // A version may have arrived after the names were listed. Then the kernel has never looked it up.
    const auto open = files_.find(told[i]);
    const bool is_seen = (told[i] != 0 || one == ends.to.shown) && !(open && open->stays_behind(*one));
    // A directory is no version of anything else, and its files may be another user's.
    const bool has_directory = one->entry.type == FileType::kDirectory || ends.from.type() == FileType::kDirectory;
    if (!is_seen || (has_directory && one != ends.to.shown)) out.push_back(one);
  }
  return out;
}

/// Renames one name of a row to another of the same row: chooses the version that the row shows under the new name.
Task<Result<bool>> Renames::move_within_row(Ends ends, PlaceState over) {
  const auto& row = ends.from.row;
  const auto* from = ends.from.shown;
  const auto* to = ends.to.shown;
  const bool to_plain = ends.new_name == ends.to.at.name;
  const auto spent = spent_markers(row->view, &from->facts, /*takes_name=*/true);
  std::vector<Dot> dots = to_plain ? spent : from->dots;
  Result<Entry> own = from->entry;
  if (from->entry.body) own = co_await entry_at_new_name(ends);
  if (!own) co_return pass(std::move(own));
  Entry entry = std::move(*own);
  entry.generation = std::max(entry.generation, row->view.generation);
  entry.branch.reset();
  Marker left;
  if (to_plain) {
    for (const auto& one : row->view.names) dots.insert(dots.end(), one.dots.begin(), one.dots.end());
    for (const auto* one : staying(ends)) {
      for (const auto& dot : one->dots) std::erase(dots, dot);
      // The plain name is to keep the chosen version. A directory would take it from any branch.
      if (one->entry.type == FileType::kDirectory) {
        left.left.push_back(one->branch.event);
        left.left_dots.insert(left.left_dots.end(), one->dots.begin(), one->dots.end());
      } else if (to != nullptr) {
        entry.branch = to->branch;
      }
    }
    left.generation = row->view.generation;
  } else {
    dots.insert(dots.end(), to->dots.begin(), to->dots.end());
    entry.branch = to->branch;
    entry.branch->left = to->left;
  }
  const Step step{.kind = Step::Kind::kMoveOver,
                  .undone = saves_discarded(row->row, row->view, *from, dots),
                  .begins_file = to == nullptr};
  auto version = shared_.rows.version(row, dots, from, entry, step);
  if (from->plain) {
    dots.insert(dots.end(), spent.begin(), spent.end());
    left = marker_for(row->view, from);
  }
  std::optional<Version> marker;
  if (!left.left.empty()) marker = shared_.rows.version(row, dots, from, encode(left), true);
  auto put = shared_.rows.row_put(row, ends.from.at.name, dots, version);
  if (marker) put.put.add.push_back(std::move(*marker));
  std::vector<RowChange> rows;
  rows.push_back(shared_.rows.keeping_names(std::move(put)));
  auto done = co_await shared_.rows.put_over_known(ends.from_directory, std::move(rows));
  if (done ? done->empty() : is_refusal(done.error().code)) shared_.give_back(entry);
  if (!done) co_return pass(std::move(done));
  if (done->empty()) co_return false;
  if (to != nullptr && to->entry.type == FileType::kDirectory) {
    (void)co_await names_.bury(to->entry.directory_id, ends.to.at, std::move(over));
  }
  shared_.note_moved(*row, *from, entry);
  for (const auto& dot : from->dots) std::erase(dots, dot);
  shared_.note_unlinked(*row, dots);
  moved(ends, done->front(), version, entry);
  co_return true;
}

RowChange Renames::removal(const Ends& ends) {
  Step step{.is_backup = ends.makes_backup(), .is_restored = shared_.restored_names.contains(ends.from.at)};
  step.outlasts_name = ends.keeps_identity && !step.is_backup && ends.from.type() != FileType::kDirectory;
  const auto& from = ends.from;
  const bool settles = !ends.linking && !ends.is_set_aside() && !step.is_restored;
  const auto* chosen = settles ? chosen_beside(from.row->view, *from.shown, from.at.name) : nullptr;
  if (chosen != nullptr && chosen->entry.body) chosen = nullptr;  // a move puts no new link for it
  auto out = shared_.rows.removal(from.row, from.at.name, *from.shown, ends.to.at, std::move(step), chosen);
  if (!ends.linking) return out;
  const auto pointer =
      entry_on_top(ends.linking->old_pointer, &from.row->view, from.shown->plain ? nullptr : from.shown);
  out.put.add.push_back(shared_.rows.version(from.row, {}, nullptr, pointer));
  // The name stays, and so does the time of its directory.
  const auto made = name_made_of(from.shown->version).value_or(from.shown->version.hlc);
  out.put.add.front().name_made = out.put.add.back().name_made = made;
  return out;
}

Task<Result<bool>> Renames::remove_old_name(Ends ends) {
  const auto from = ends.from.at;
  auto removing = names_.remove_name(from.directory, removal(ends));
  auto removed = co_await removing;
  if (!removed) co_return pass(std::move(removed));
  if (*removed) co_return true;
  if (names_.has_gone_to(ends.from, ends.to.at)) {
    if (ends.linking && !is_linked_by_program(*shared_.rows.known(from), ends.to.at)) {
      co_return co_await leave_to_menders(ends);
    }
    if (ends.linking) shared_.give_back(ends.linking->old_pointer);
    co_return true;
  }
  const auto row = shared_.rows.known(from);
  const auto names = row ? row->view.names : std::vector<Shown>();
  const bool is_there = std::any_of(names.begin(), names.end(),
                                    [&](const Shown& shown) { return is_same_thing(shown, *ends.from.shown); });
  if (!is_there) co_return fail(Errc::kNotFound, ends.name + " is no longer there");
  if (!ends.is_last_try) co_return false;
  co_return co_await leave_to_menders(ends);
}

/// Says under the old name where the file is, whatever is there now: a mender takes that to the new name.
Task<Result<bool>> Renames::leave_to_menders(Ends ends) {
  if (ends.linking) {  // this is the second put of a pointer
    auto& pointer = ends.linking->old_pointer;
    const auto first = pointer;
    pointer.file_id = file_id(shared_.client.next_event());
    auto added = co_await add_link(shared_.rows, pointer, ends.from.at);
    shared_.give_back(added ? first : pointer);
    if (!added) co_return pass(std::move(added));
  }
  auto removal = this->removal(ends);
  // If this call has taken an earlier marker back, the moved version is here again. It may be so as a new file, which
  // menders leave. No other call of this mount can have put it: this one has the row's lock.
  if (const auto now = shared_.rows.known(ends.from.at)) {
    const auto own = removal.put.add.front().event.client;
    for (const auto& version : now->row.versions) {
      const bool is_back = version.event.client == own && version.value == ends.from.shown->version.value;
      if (is_back && !version.tombstone) removal.put.base.context.add(version.event);
    }
  }
  auto done = co_await shared_.rows.put_row(ends.from.at.directory, std::move(removal));
  if (!done) co_return pass(std::move(done));
  co_return true;
}

/// A sibling becomes a file of its own, and a pointer gets a new link.
Task<Result<Entry>> Renames::entry_at_new_name(Ends ends) {
  const auto& from = *ends.from.shown;
  if (from.entry.body) {
    // An editor that sets the last name aside leaves the body. Else the edits of other hosts would go into the backup.
    const auto at = body_of(from.entry);
    const auto body = shared_.rows.known(at);
    if (body && body->view.link_count == 1 && body->view.names.size() == 1 && files_.at(at).empty() &&
        ends.is_set_aside()) {
      co_return body->view.names.front().entry;
    }
    auto pointer = pointer_to(*from.entry.body, from.entry.type, file_id(shared_.client.next_event()));
    auto added = co_await add_link(shared_.rows, pointer, ends.to.at);
    if (added) co_return pointer;
    shared_.give_back(pointer);
    co_return pass(std::move(added));
  }
  const bool keeps_id = from.plain || from.entry.unreadable;
  if (keeps_id && !ends.to.row->row.empty()) {
    auto synced = co_await holder_.sync_before_move(from);
    if (!synced) co_return pass(std::move(synced));
  }
  co_return co_await holder_.copy(
      from.entry, keeps_id ? from.entry.file_id : file_id(shared_.client.next_event(), ends.to_directory));
}

/// Puts `arrival`, and removes the old name. `state` gets that of the new name's row, once that is put.
Task<Result<bool>> Renames::put_move(Ends ends, RowChange arrival, std::optional<RowPtr>* state) {
  std::vector<RowChange> rows;
  rows.push_back(std::move(arrival));
  const bool same_directory = ends.from_directory == ends.to_directory;
  if (same_directory) rows.push_back(removal(ends));
  std::optional<RowChange> placed;
  if (!same_directory) placed = rows.front();
  // Between directories, the destination is put first: both names exist for a moment, never neither.
  auto done = co_await shared_.rows.put_over_known(ends.to_directory, std::move(rows));
  if (!done) co_return pass(std::move(done));
  if (done->empty()) co_return false;
  *state = done->front();
  if (!same_directory) {
    auto removed = co_await remove_old_name(ends);
    if (removed ? !*removed
                : removed.error().code == Errc::kNotFound || (ends.linking && is_refusal(removed.error().code))) {
      if (ends.linking) (void)co_await leave_name(shared_.rows, ends.to.at, ends.from);
      const bool is_back = co_await shared_.rows.undoer().take_back(ends.to_directory, std::move(*placed));
      // Another program has gone on with the file under its new name.
      if (!is_back) removed = co_await leave_to_menders(ends);
    }
    if (!removed || !*removed) co_return removed;
  }
  co_return true;
}

Task<Result<bool>> Renames::move_to_row(Ends ends, PlaceState over, Caller caller) {
  const auto* from = ends.from.shown;
  const auto* to = ends.to.shown;
  // Others may have gone on with what an earlier try had put there.
  if (to != nullptr && ends.was_free && to->facts.is_same_file(from->facts) && !is_same_state(to->entry, from->entry))
    to = nullptr;
  const auto& view = ends.to.row->view;
  auto dots = superseded_by_write(view, to);
  std::optional<ReadHistory::Seen> seen;
  if (to != nullptr) {
    // As with O_TRUNC, a version that arrived after the saving process opened the name becomes a sibling.
    seen = shared_.rows.history().seen_by(ends.to.at, ends.new_name, *ends.to.row, *to, caller);
    const auto& open = ends.to.file;
    if (open && open->is_locked_whole() && open->shown() && has_same_content(open->shown()->entry, to->entry))
      seen.reset();
    if (ends.to.is_unseen()) seen = ReadHistory::Seen{*ends.to.file->shown(), {}};
    if (seen && seen->claims_name) seen->shown.branch.hlc = rank_for(Claim::kWins, to->branch.hlc);
    if (seen && (seen->shown.name != to->name || seen->dots.size() < to->dots.size())) {
      dots = seen->dots;
      to = &seen->shown;
    }
  }
  for (const auto& trail : view.trails) {  // the file comes back
    if (trail.facts.is_same_file(from->facts) && !view.has_siblings()) dots.push_back(trail.dot);
  }
  const auto connections = shared_.client.connections();
  auto own = co_await entry_at_new_name(ends);
  if (!own) co_return pass(std::move(own));
  const Entry entry = entry_on_top(std::move(*own), &view, to);
  Step step{.kind = to != nullptr ? Step::Kind::kMoveOver : Step::Kind::kMoveHere,
            .moved = &from->facts,
            .later_than = from->version.hlc,
            .begins_file = entry.body || (to == nullptr ? !from->plain : !is_save(*from, *to, shared_.client)),
            .is_backup = ends.makes_backup(),
            .is_open = ends.from.file && ends.from.file->writers().is_writing(),
            .is_restored = shared_.restored_names.contains(ends.from.at)};
  if (entry.type == FileType::kDirectory) step.place = {ends.from.at.directory, ends.from.at.name};
  const auto version = shared_.rows.version(ends.to.row, dots, to != nullptr ? to : from, entry, std::move(step));
  ends.keeps_identity = to == nullptr && facts_of(version).is_same_file(from->facts);
  auto arrival = shared_.rows.keeping_names(shared_.rows.row_put(ends.to.row, ends.to.at.name, dots, version));
  if (const auto& linking = ends.linking) {
    arrival.put.add.push_back(link_for(shared_.rows, linking->old_pointer, ends.from.at));
    arrival.put.add.push_back(link_for(shared_.rows, linking->new_pointer, linking->new_name));
  }
  std::optional<RowPtr> state;
  auto done = co_await put_move(ends, std::move(arrival), &state);
  if (done ? !*done : done.error().code == Errc::kNotFound || (!state && is_refusal(done.error().code)))
    shared_.give_back(entry);
  if (!done || !*done) co_return done;
  shared_.note_moved(*ends.from.row, *from, entry);
  shared_.note_unlinked(*ends.to.row, dots, caller);
  if (!ends.linking && !unread_.moved(ends.from, ends.to.at, caller) && ends.is_set_aside())
    unread_.removed(ends.from, caller, ends.to.at);
  if (entry.type == FileType::kDirectory) {
    Move before{Hlc{}, ends.from.at.directory, ends.from.at.name};
    Move now{version.hlc, ends.to.at.directory, ends.to.at.name};
    co_await note_move(entry.directory_id, std::move(before), std::move(now));
    if (ends.to.shown != nullptr) {
      (void)co_await names_.bury(ends.to.shown->entry.directory_id, ends.to.at, std::move(over));
    }
  }
  moved(ends, *state, version, entry);
  const auto confirmed = co_await holder_.confirm_copy(from->entry, entry, connections);
  co_return confirmed.map([](Unit) { return true; });
}

/// Updates the tables after a move. A replaced file remains only for its handles; the moved file gets the new name.
void Renames::moved(const Ends& ends, const RowPtr& state, const Version& version, const Entry& entry) {
  const bool is_directory = entry.type == FileType::kDirectory;
  const auto node = numbers_.node_for(ends.from.at, *ends.from.row, *ends.from.shown);
  const auto replaced = ends.to.shown != nullptr ? numbers_.node_for(ends.to.at, *ends.to.row, *ends.to.shown) : node;
  // The kernel has moved another host's lock file, and this mount its own (fs/merge/lock_files.h).
  if (!ends.from.shown->plain && ends.name == ends.from.at.name)
    shared_.stale_names.push_back({shared_.inodes.node_of(ends.to_directory), ends.new_name});
  // Both files may have been opened or closed since the lookup.
  const auto now_open = [this](const FilePtr& then, std::uint64_t number, const RowId& at) {
    return then && then->attached() ? then : files_.find_at(number, at);
  };
  const FilePtr file = now_open(ends.from.file, node, ends.from.at);
  const FilePtr over = now_open(ends.to.file, replaced, ends.to.at);
  if (over && over != file) files_.orphan(over, ends.to.at);
  if (replaced != node) shared_.inodes.unbind(replaced);
  const Digest128 id = is_directory ? entry.directory_id : entry.file_id;
  shared_.inodes.move(node, Place{entry.type, id, ends.to.at, ends.new_name, version.event});
  if (auto* inode = shared_.inodes.find(node)) {
    // The kernel keeps the new name for as long as the old one, and others may have changed its row meanwhile.
    if (inode->is_kept_long && !(state && state->is_followed)) shared_.doubted_rows.insert(inode->at);
    const auto before = ends.from.shown->version.event;
    inode->sized = inode->sized == before ? version.event : EventId{};
    if (inode->cached != EventId{} && inode->cached != before) shared_.stale_pages.push_back(node);
    inode->cached = inode->cached == before ? version.event : EventId{};
  }
  publisher_.closer().moved({ends.from.at, ends.from.shown->entry.file_id}, {ends.to.at, entry.file_id}, version);
  if (!file) return;
  files_.move(file, ends.to.at, ends.new_name);
  file->follow_rename(*ends.from.shown, state, entry, version);
}

}  // namespace kinfs::fs
