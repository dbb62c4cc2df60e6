#include "fs/files/reviver.h"

#include <algorithm>

#include "fs/files/local_folders.h"
#include "fs/format/keys.h"
#include "fs/merge/plain_name.h"

namespace kinfs::fs {
namespace {

constexpr int kMostRevivalTries = 4;

auto changed_since_plan() { return fail(Errc::kBusy, "it has changed meanwhile; run the command again"); }

}  // namespace

bool Reviver::is_written(const RowId& at) const {
  return std::ranges::any_of(parts_.files.at(at),
                             [](const FilePtr& file) { return file->being_changed() || !file->writers().empty(); });
}

Task<Result<Located>> Reviver::locate(const Revival& one, Freshness fresh) {
  auto now = co_await parts_.lookup.locate(one.at.directory, one.at.name, fresh);
  if (!now) co_return now;
  const auto* shown = now->shown;
  if (is_written(shown != nullptr && shown->entry.body ? body_of(shown->entry) : now->at))
    co_return fail(Errc::kBusy, "a program has it open for writing; end that program, or use --to");
  if (one.expected == (shown != nullptr ? std::optional(shown->version.event) : std::nullopt)) co_return now;
  if (fresh == Freshness::kNow) co_return changed_since_plan();
  co_return co_await locate(one, Freshness::kNow);
}

RowChange Reviver::change_of(const Revival& one, const Located& now) {
  auto& rows = shared_.rows;
  Step step{.is_restored = true};
  if (!one.entry) return rows.removal(now.row, now.at.name, *now.shown, std::nullopt, step);
  const auto& view = now.row->view;
  auto dots = superseded_by_write(view, now.shown);
  const auto entry = entry_on_top(*one.entry, &view, now.shown);
  const auto* parent = now.shown;
  Shown old;
  if (parent != nullptr) {
    if (parent->entry.file_id != entry.file_id) step.kind = Step::Kind::kMoveOver;
    step.begins_file = entry.body || parent->entry.body;
  } else if (one.old && view.names.empty()) {
    // With the facts of the old version, an edit that an absent host has made on top of that replaces this one too.
    old = {.entry = *one.entry, .version = *one.old, .facts = facts_of(*one.old)};
    old.facts.writer.reset();
    parent = &old;
    step.kind = Step::Kind::kMoveHere;
    dots = is_body(now.at) ? view.hidden : spent_markers(view, &old.facts, /*takes_name=*/true);
  }
  step.is_logged = one.is_logged;
  return rows.keeping_names(rows.row_put(now.row, now.at.name, dots, rows.version(now.row, dots, parent, entry, step)));
}

void Reviver::tell_kernel(const RowId& row, const std::string& name) {
  parts_.follower.tell_of(row);
  const auto parent = shared_.inodes.node_of(row.directory);
  if (!name.empty() && shared_.inodes.find(parent) != nullptr) shared_.stale_names.push_back({parent, name});
}

/// Returns `now` in this host's layer, if the name is that of an own file.
Task<Result<Located>> Reviver::as_own_file(const Revival& one, Located now) {
  const auto wanted = one.entry.value_or(Entry{});
  if (wanted.type == FileType::kDirectory || wanted.body) {
    const auto kept = now.row->view.own_file ? check_keeps_cover(now, wanted) : Result<void>();
    if (!kept) co_return tl::unexpected(kept.error());
    co_return now;
  }
  const OwnCopy how{.since = wanted.own_file.value_or(OwnFile{}).since};
  auto own = co_await take_own_copy(shared_, now.at, how);
  if (!own) co_return pass(std::move(own));
  if (!*own || (*own)->view.layer == now.row->view.layer) co_return now;
  const auto* copy = (*own)->view.find(one.at.name);
  if (copy == nullptr ? now.shown != nullptr : now.shown == nullptr || !has_same_content(copy->entry, now.shown->entry))
    co_return changed_since_plan();
  co_return Located{now.at, *own, copy};
}

/// Returns false if others have changed the rows.
Task<Result<bool>> Reviver::try_put(const std::vector<Revival>& all, const std::vector<RowId>& rows) {
  std::vector<Located> found;
  std::vector<RowChange> changes;
  for (const auto& one : all) {
    auto now = co_await locate(one, Freshness::kRecent);
    if (!now) co_return pass(std::move(now));
    if (!std::ranges::binary_search(rows, now->at)) co_return changed_since_plan();
    now = co_await as_own_file(one, std::move(*now));
    if (!now) co_return pass(std::move(now));
    changes.push_back(change_of(one, *now));
    found.push_back(std::move(*now));
  }
  const RowClient::Exclusive how{.sync = true};
  auto done = co_await shared_.rows.put_over_known(rows.front().directory, std::move(changes), how);
  for (const auto& now : found) {
    tell_kernel(now.at, now.shown != nullptr ? now.shown->name : "");
    if (!done || done->empty() || now.shown == nullptr) continue;
    for (auto& gone : pointers_among(now.row->row, now.shown->dots)) {
      gone.is_restored = true;
      shared_.unlinked.emplace_back(std::move(gone), std::nullopt);
    }
  }
  co_return done.map([](const auto& states) { return !states.empty(); });
}

Task<Result<Unit>> Reviver::put(std::vector<Revival> all) {
  std::vector<RowId> rows, bodies;
  for (const auto& one : all) {
    auto now = co_await locate(one, Freshness::kRecent);
    if (!now) co_return pass(std::move(now));
    rows.push_back(now->at);
    if (now->shown != nullptr && now->shown->entry.body) bodies.push_back(body_of(now->shown->entry));
  }
  std::ranges::sort(rows);
  if (std::ranges::adjacent_find(rows) != rows.end()) co_return changed_since_plan();
  std::vector<RowLocks::Lock> locks(rows.size());
  for (std::size_t i = 0; i < rows.size(); ++i) locks[i] = co_await shared_.rows.lock(rows[i]);
  Result<bool> done = false;
  for (int tries = 0; done && !*done && tries < kMostRevivalTries; ++tries) done = co_await try_put(all, rows);
  locks.clear();
  co_await parts_.links.drop_unlinked();
  for (const auto& body : bodies) tell_kernel(body, "");
  if (!done) co_return pass(std::move(done));
  if (!*done) co_return changed_since_plan();
  co_return Unit{};
}

Task<Result<Unit>> Reviver::link(Revival name, Revival file) {
  auto& rows = shared_.rows;
  auto there = co_await locate(name, Freshness::kRecent);
  if (!there) co_return pass(std::move(there));
  auto body = co_await parts_.lookup.locate(file.at.directory, file.at.name, Freshness::kNow);
  if (!body) co_return pass(std::move(body));
  const auto pointer = pointer_to(file.at.directory, file.entry->type, file_id(rows.next_event()));
  const bool is_gone = body->row->view.names.empty();
  std::vector<RowChange> changes(1, is_gone ? change_of(file, *body) : with_link(rows, body->row, pointer, there->at));
  if (is_gone) changes.front().put.add.push_back(link_for(rows, pointer, there->at));
  auto linked = co_await rows.put(file.at.directory, std::move(changes), /*sync=*/true);
  if (!linked) co_return pass(std::move(linked));
  name.entry = pointer;
  auto done = co_await put(std::vector<Revival>(1, name));
  // After any other error the pointer may be there.
  if (!done && (done.error().code == Errc::kBusy || is_refusal(done.error().code)) && rows.undoer().owed().empty()) {
    shared_.unlinked.emplace_back(Unlinked{file.at, pointer.file_id, {}, /*is_removal=*/is_gone}, std::nullopt);
    co_await parts_.links.drop_unlinked();
  }
  tell_kernel(file.at, "");
  co_return done;
}

/// As mkdir(2) does, it says that the directory is there before it puts the name.
Task<Result<Unit>> Reviver::put_directory(RowId at, DirectoryId id, DirectoryAttributes attributes) {
  auto& rows = shared_.rows;
  const Revival name{at, std::nullopt, Entry{.type = FileType::kDirectory, .directory_id = id}};
  auto there = co_await locate(name, Freshness::kNow);
  if (!there) co_return pass(std::move(there));
  auto own = co_await rows.directory(id, Freshness::kNow);
  auto known = co_await rows.place(id);
  if (!own || !known) co_return tl::unexpected(own ? known.error() : own.error());
  if (!own->row.is_live()) {
    auto version = rows.version(nullptr, {}, nullptr, Bytes(), false);
    attributes.mode_set = attributes.owner_set = attributes.mtime_set = version.hlc;
    attributes.uid_set = attributes.gid_set = std::nullopt;
    attributes.openings.clear();  // their events are in another row
    version.value = encode(attributes);
    auto made = co_await rows.put_directory(id, own->row, attributes, std::move(version), std::nullopt);
    if (!made) co_return made;
  }
  auto place = known->place;
  const bool is_elsewhere = place.now() != nullptr && !place.is_at(at.directory, at.name);
  if (is_elsewhere && !place.life.removed) co_return changed_since_plan();
  if (place.life.removed || place.life.mended != 0) {
    const auto moved = place.moves.empty() ? Hlc{} : place.moves.back().clock;
    const auto latest = std::max({shared_.client.next_hlc(), place.life.changed, moved});
    if (is_elsewhere) place.add({Hlc{latest.value + 1}, at.directory, at.name});
    place.life = {std::max(Hlc{latest.value + 2}, there->row->row.latest()), 0, false};  // as mkdir(2) does
    auto noted = co_await rows.put_place_over_known(id, std::move(*known), std::move(place));
    if (!noted) co_return pass(std::move(noted));
    if (!*noted) co_return changed_since_plan();
  }
  co_return co_await put(std::vector<Revival>(1, name));
}

Task<Result<Unit>> Reviver::keep_directory(DirectoryId id) {
  auto known = co_await shared_.rows.place(id);
  if (!known) co_return pass(std::move(known));
  auto place = known->place;
  if (place.life.removed) co_return changed_since_plan();
  place.life = {std::max(shared_.client.next_hlc(), Hlc{place.life.changed.value + 1}), 0, false};
  auto noted = co_await shared_.rows.put_place_over_known(id, std::move(*known), std::move(place));
  if (!noted) co_return pass(std::move(noted));
  if (!*noted) co_return changed_since_plan();
  co_return Unit{};
}

Task<Result<Unit>> Reviver::change_directory(DirectoryId id, Change change) {
  for (auto& [name, xattr] : change.xattrs) xattr.set = shared_.client.next_hlc();
  const auto node = shared_.inodes.node_of(id);
  const auto done = co_await parts_.attributes.change_directory(id, node, std::move(change));
  tell_kernel({id, ""}, "");
  co_return done.map([](const Attr&) { return Unit{}; });
}

Task<Result<Unit>> Reviver::remove_directory(Revival name) {
  auto now = co_await locate(name, Freshness::kNow);
  if (!now) co_return pass(std::move(now));
  const auto noted = shared_.restored_names.insert(now->at);
  auto done = co_await parts_.names.remove(name.at.directory, name.at.name, /*is_directory=*/true);
  shared_.restored_names.erase(noted);
  if (done) tell_kernel(now->at, name.at.name);
  co_return done;
}

Task<Result<EventId>> Reviver::move(Revival from, RowId to) {
  auto before = co_await locate(from, Freshness::kNow);
  if (!before) co_return pass(std::move(before));
  const RenameFlags flags{.no_replace = true};
  const Caller nobody;
  const auto noted = shared_.restored_names.insert(before->at);
  auto done = co_await parts_.links.rename(from.at, to, flags, nobody);
  shared_.restored_names.erase(noted);
  tell_kernel(before->at, from.at.name);
  tell_kernel(to, "");
  if (!done) co_return pass(std::move(done));
  auto now = co_await parts_.lookup.locate(to.directory, to.name, Freshness::kRecent);
  if (!now) co_return pass(std::move(now));
  if (now->shown == nullptr || !has_same_content(now->shown->entry, before->shown->entry))
    co_return changed_since_plan();
  co_return now->shown->version.event;
}

/// Returns the rank of a new branch: above all of `row`, or below all.
Task<Result<Hlc>> Reviver::rank_beside(RowPtr row, std::int64_t mtime_ns) {
  const auto highest = std::max(row->row.latest(), highest_rank(row->view));
  if (const auto* pointer = row->view.plain(); pointer != nullptr && pointer->entry.body) {
    const auto at = body_of(pointer->entry);
    auto body = co_await shared_.rows.row(at, Freshness::kNow);
    if (!body) co_return pass(std::move(body));
    row = std::move(*body);
  }
  const auto* plain = row->view.plain();
  const bool is_newer = plain == nullptr || plain->entry.mtime_ns < mtime_ns;
  co_return rank_for(is_newer ? Claim::kWinsWithForks : Claim::kLoses, highest);
}

Task<Result<Unit>> Reviver::move_beside(Revival from, std::string name) {
  auto& rows = shared_.rows;
  const RowId to{from.at.directory, std::move(name)};
  if (to == from.at) co_return fail(Errc::kInvalid, "a file cannot stand beside itself");
  const auto first = co_await rows.lock(std::min(from.at, to));
  const auto second = co_await rows.lock(std::max(from.at, to));
  auto source = co_await locate(from, Freshness::kRecent);
  // The shared version is no rival of a host's first own file.
  const OwnCopy first_file{.is_empty = true};
  if (!source) co_return pass(std::move(source));
  auto target = co_await take_own_copy(shared_, to, first_file);
  if (target) target = co_await rows.row(to, Freshness::kNow);
  if (!target) co_return pass(std::move(target));
  const auto* file = source->shown;
  if (file == nullptr || !file->plain || file->entry.type == FileType::kDirectory || file->entry.body ||
      file->entry.unreadable)
    co_return fail(Errc::kInvalid, "only a file with one name can become a sibling");
  auto rank = co_await rank_beside(*target, file->entry.mtime_ns);
  if (!rank) co_return pass(std::move(rank));
  auto synced = co_await parts_.holder.sync_before_move(*file);
  if (!synced) co_return pass(std::move(synced));
  auto entry = entry_on_top(file->entry, &(*target)->view, nullptr);
  entry.branch = Branch{file->version.event, *rank, shared_.client.host()};
  const Step step{
      .kind = Step::Kind::kMoveHere, .later_than = file->version.hlc, .begins_file = true, .is_imported = true};
  std::vector<RowChange> changes;
  changes.push_back(rows.row_put(*target, to.name, {}, rows.version(*target, {}, file, entry, step)));
  changes.push_back(rows.removal(source->row, from.at.name, *file, to));
  const RowClient::Exclusive how{.sync = true};
  auto done = co_await rows.put_over_known(to.directory, std::move(changes), how);
  tell_kernel(from.at, from.at.name);
  tell_kernel(to, to.name);
  if (!done) co_return pass(std::move(done));
  if (done->empty()) co_return changed_since_plan();
  co_return Unit{};
}

Task<Result<Unit>> Reviver::confirm_copy(Entry from, Entry made, std::uint64_t since) {
  return parts_.holder.confirm_copy(std::move(from), std::move(made), since);
}

Task<Result<Entry>> Reviver::copy(Entry entry) { return copy(std::move(entry), file_id(shared_.client.next_event())); }

Task<Result<Entry>> Reviver::copy(Entry entry, FileId id) { return parts_.holder.copy(std::move(entry), id); }

}  // namespace kinfs::fs
