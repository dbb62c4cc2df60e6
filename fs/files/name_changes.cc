#include "fs/files/name_changes.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "fs/files/local_folders.h"
#include "fs/format/acl.h"
#include "fs/format/audience.h"
#include "fs/format/facts.h"
#include "fs/format/keys.h"
#include "fs/merge/choice.h"
#include "fs/merge/parts.h"

namespace kinfs::fs {
namespace {

constexpr std::uint32_t kSetGroup = 02000;

}  // namespace

Task<Result<Unit>> NameChanges::give_rights(DirectoryId directory, Caller caller, Entry* entry) {
  // The known state is fresh enough: the kernel has just checked permissions with it.
  while (shared_.rows.known(directory) == nullptr) {
    auto state = co_await shared_.rows.directory(directory, Freshness::kRecent);
    if (!state) co_return pass(std::move(state));
  }
  const auto& parent = shared_.rows.known(directory)->attributes;
  entry->uid = caller.uid;
  entry->gid = (parent.mode & kSetGroup) != 0 ? parent.gid : caller.gid;
  if (entry->type == FileType::kSymlink) co_return Unit{};
  const auto* default_acl = find_xattr(parent.xattrs, kDefaultAcl);
  auto rights = inherit(default_acl, entry->mode, caller.umask);
  entry->mode = rights.mode;
  entry->acl = std::move(rights.acl);
  if (entry->type != FileType::kDirectory) co_return Unit{};
  entry->mode |= parent.mode & kSetGroup;
  if (default_acl != nullptr) entry->xattrs[kDefaultAcl] = parent.xattrs.at(kDefaultAcl);
  co_return Unit{};
}

Task<Result<Found>> NameChanges::make(std::uint64_t parent, std::string name, Entry entry, Caller caller,
                                      bool is_open) {
  auto directory = shared_.directory_of(parent);
  if (!directory) co_return pass(std::move(directory));
  auto given = co_await give_rights(*directory, caller, &entry);
  if (!given) co_return pass(std::move(given));
  entry.mtime_ns = shared_.env.wall_ns();
  entry.file_id = file_id(shared_.client.next_event(), *directory);
  RowId at{*directory, std::move(name)};
  co_return co_await put_name(std::move(at), std::move(entry), caller, is_open);
}

Task<Result<Found>> NameChanges::put_name(RowId at, Entry entry, Caller caller, bool is_open) {
  const auto lock = co_await shared_.rows.lock(at);
  for (;;) {
    auto located = co_await lookup_.locate(at.directory, at.name, Freshness::kAtOpen, caller.thread);
    if (!located) co_return pass(std::move(located));
    if (located->exists()) co_return fail(Errc::kExists, at.name + " exists");
    if (entry.type != FileType::kDirectory && !entry.body) {
      auto own = co_await take_own_copy(shared_, at, OwnCopy{});
      if (!own) co_return pass(std::move(own));
      if (*own && (*own)->view.layer != located->row->view.layer) continue;
    }
    auto making = entry.type == FileType::kDirectory ? make_directory(std::move(*located), entry, caller)
                                                     : put_new(std::move(*located), entry, is_open);
    auto made = co_await making;
    if (!made) co_return pass(std::move(made));
    if (*made) co_return **made;
  }
}

Task<Result<std::optional<Found>>> NameChanges::make_directory(Located located, Entry rights, Caller caller) {
  const RowId at = located.at;
  DirectoryAttributes attributes;
  attributes.mode = rights.mode;
  attributes.uid = rights.uid;
  attributes.gid = rights.gid;
  attributes.acl = std::move(rights.acl);
  attributes.xattrs = std::move(rights.xattrs);
  attributes.mtime_ns = shared_.env.wall_ns();
  // Put the directory first and its name second, so that a name always leads to a directory.
  Entry entry;
  entry.type = FileType::kDirectory;
  entry.generation = located.row->view.generation;
  auto made = co_await put_own_rows(located, attributes, &entry.generation, caller.thread);
  // Damage may have taken the name's generation. The id may then be that of a directory which has moved away.
  while (made && !made->has_attributes && !made->back) {
    auto known = co_await shared_.rows.place(made->id);
    if (!known) co_return pass(std::move(known));
    if (known->place.now() == nullptr || known->place.is_at(at.directory, at.name)) break;
    made = co_await put_own_rows(located, attributes, &entry.generation, caller.thread);
  }
  if (!made) co_return pass(std::move(made));
  entry.directory_id = made->id;
  entry.own_host = made->own_host;
  auto found = co_await put_new(std::move(located), std::move(entry));
  if (found && !*found) co_await leave_to_menders(*made, at);
  if (!found || !*found || made->has_attributes) co_return found;
  Change change;
  change.mode = attributes.mode;
  change.uid = attributes.uid;
  change.gid = attributes.gid;
  auto changed = co_await attributes_.change_directory(made->id, (*found)->attr.node, change);
  if (changed) (*found)->attr = *changed;
  co_return found;
}

/// Others may have seen the new directory before its name was refused. If they have put something there, a mender
/// brings it back.
Task<Unit> NameChanges::leave_to_menders(Made made, RowId at) {
  const auto row = co_await shared_.rows.row(at, Freshness::kRecent);
  if (!row) co_return Unit{};
  const auto& names = (*row)->view.names;
  if (std::any_of(names.begin(), names.end(), [&](const Shown& name) { return name.entry.directory_id == made.id; })) {
    co_return Unit{};  // another host has made the same directory
  }
  auto place = co_await shared_.rows.place(made.id);
  if (!place) co_return Unit{};
  // A mender would put the name of a directory that has come back beside that of the winner.
  const bool has_lost = !names.empty() && made.back == place->place.life.changed;
  if (has_lost) {
    (void)co_await bury(made.id, at, std::move(*place));
  } else if (auto unnamed = place->place; unnamed.now() == nullptr) {
    unnamed.add({Hlc{}, at.directory, at.name});
    unnamed.life = {kNeverNamed, 0, true};
    (void)co_await shared_.rows.put_place_over_known(made.id, std::move(*place), std::move(unnamed));
  }
  co_return Unit{};
}

/// Returns the name's last directory, if it was removed here, and gave the access that `directory` is to give. A mender
/// may have brought it back for other hosts since, or another host's mkdir(2) that has not put the name yet.
Task<std::optional<NameChanges::Removed>> NameChanges::find_removed(NewDirectory directory, RowPtr row,
                                                                    std::uint64_t generation) {
  auto ids = generation == 0 ? std::vector<DirectoryId>() : ids_of_earlier(directory, generation);
  const auto prefer = [&](const DirectoryId& id) {
    if (is_local_top(id) != directory.is_local_top || is_own_top(id)) return;
    std::erase(ids, id);
    ids.insert(ids.begin(), id);
  };
  // The id of a directory that was renamed or imported does not follow from its name.
  const NamePlace here{directory.parent, directory.name};
  std::set<DirectoryId> ended;
  for (const auto& dot : row->view.hidden) {
    const auto marker = facts_of(*row->row.find(dot));
    if (marker.directory && marker.place.value_or(here) == here) prefer(*ended.insert(*marker.directory).first);
  }
  std::set<DirectoryId> kept;
  for (const auto& [dot, id] : kept_for_others(row->row, shared_.client.host_id())) prefer(*kept.insert(id).first);
  for (const auto& id : ids) {
    auto page = co_await shared_.rows.scan(id, Bytes(), Moment{});
    if (!page) break;  // a host that is cut off from the last one's owners makes another one
    const auto& place = page->place.place;
    const auto* own = shared_.rows.known(id);
    // A life from before the marker is no return: the removal is still on its way to that row.
    const bool is_being_made = ended.contains(id) && place.life.changed >= row->row.latest();
    const bool was_removed = place.life.removed || place.life.mended != 0 || is_being_made || kept.contains(id);
    if (!was_removed || !place.is_at(directory.parent, directory.name) || own == nullptr) continue;
    if (!has_same_access(own->attributes, directory.attributes)) continue;
    const bool is_empty = page->complete && std::all_of(page->rows.begin(), page->rows.end(),
                                                        [](const auto& one) { return one.second->view.names.empty(); });
    co_return Removed{id, std::move(page->place), own->row, is_empty};
  }
  co_return std::nullopt;
}

/// Returns the directory for a new name. If find_removed() finds one, it is that one again: what other hosts have put
/// into it since, or will have, then meets the new files. `generation` is the name's last one.
Task<Result<NameChanges::Made>> NameChanges::put_own_rows(Located located, DirectoryAttributes attributes,
                                                          std::uint64_t* generation, std::uint32_t thread) {
  const RowId at = located.at;
  NewDirectory directory{at.directory, 0, at.name, attributes};
  if (const auto* known = shared_.rows.known(at.directory)) {
    directory.parent_uid = known->attributes.uid;
  } else {
    auto parent = co_await shared_.rows.directory(at.directory, Freshness::kRecent);
    if (!parent) co_return pass(std::move(parent));
    directory.parent_uid = parent->attributes.uid;
  }
  const auto rule = co_await local_rule_for(shared_, at);
  directory.is_local_top = rule.has_value();
  Made made;
  if (rule) made.own_host = rule->host;
  if (located.row->view.covered() != nullptr) made.own_host = shared_.client.host_id();
  attributes.own_host = made.own_host;
  std::optional<Removed> again;
  if (made.own_host == kAllHosts) {
    again = co_await find_removed(directory, located.row, *generation);
    made.id = again ? again->id : id_of_new(directory, ++*generation);
  } else {
    // It takes no generation, so that other hosts still agree on the id of their folder.
    made.id = as_own_top(file_id(shared_.client.next_event()), made.own_host);
  }
  auto shown = std::make_shared<RowState>();
  if (again) shown->row = std::move(again->own);
  // Both still guard the files of its earlier life.
  auto earlier = merge_attributes(shown->row);
  attributes.openings = std::move(earlier.openings);
  attributes.earlier_modes = std::move(earlier.earlier_modes);
  std::vector<Dot> dots;
  for (const auto& v : shown->row.versions) dots.push_back(v.dot);
  auto version = shared_.rows.version(shown, dots, nullptr, Bytes(), false);
  attributes.mode_set = attributes.owner_set = attributes.mtime_set = version.hlc;
  version.value = encode(attributes);
  note_replaced(shown->row, &version);
  const auto made_by = !again || again->is_empty ? std::optional(thread) : std::nullopt;
  std::vector<Task<Result<Unit>>> puts;
  if (again) {
    auto place = again->place.place;
    // A mender takes a later marker under the name for a new removal, and a marker may have a clock that is far ahead.
    made.back = std::max({version.hlc, Hlc{place.life.changed.value + 1}, located.row->row.latest()});
    place.life = {*made.back, 0, false};
    puts.push_back(shared_.rows.put_place(made.id, std::move(again->place), std::move(place)));
  }
  auto base = superseding(shown->row, dots);
  for (const auto& opening : attributes.openings) base.context.add(opening.event);
  puts.push_back(shared_.rows.put_directory(made.id, std::move(base), attributes, std::move(version), made_by));
  auto results = co_await when_all(std::move(puts));
  made.has_attributes = results.back() || results.back().error().code != Errc::kExists;
  if (!made.has_attributes) results.pop_back();
  for (auto& done : results) {
    if (!done) co_return pass(std::move(done));
  }
  co_return made;
}

Task<Result<std::optional<Found>>> NameChanges::put_new(Located located, Entry entry, bool is_open) {
  if (auto kept = check_keeps_cover(located, entry); !kept) co_return pass(std::move(kept));
  const RowId at = located.at;
  const auto& view = located.row->view;
  auto dots = superseded_by_write(view, nullptr);
  for (const auto& [dot, id] : kept_for_others(located.row->row, shared_.client.host_id())) {
    if (id == entry.directory_id) dots.push_back(dot);
  }
  entry = entry_on_top(std::move(entry), &view, nullptr);
  auto version = shared_.rows.version(located.row, dots, nullptr, entry, {.is_open = is_open});
  std::vector<RowChange> rows;
  rows.push_back(shared_.rows.row_put(located.row, at.name, dots, std::move(version)));
  auto done = co_await shared_.rows.put_over_known(at.directory, std::move(rows));
  if (!done) co_return pass(std::move(done));
  if (done->empty()) co_return std::nullopt;
  auto after = co_await lookup_.locate(at.directory, at.name, Freshness::kRecent);
  if (!after) co_return pass(std::move(after));
  auto found = co_await lookup_.found(at.name, std::move(*after));
  if (!found) co_return pass(std::move(found));
  co_return *found;
}

Task<Result<PlaceState>> NameChanges::check_empty(DirectoryId id, std::string name, bool may_return) {
  if (!files_.created_in(id).empty()) co_return fail(Errc::kNotEmpty, name + " is not empty");
  auto inside = co_await shared_.rows.look_inside(id);
  if (!inside) co_return pass(std::move(inside));
  bool is_empty = !inside->has_names && (may_return || inside->unseen.empty());
  if (!is_empty && may_return) is_empty = co_await has_only_returned_folders(shared_.rows, *inside);
  if (!is_empty) co_return fail(Errc::kNotEmpty, name + " is not empty");
  if (!inside->unseen.empty()) co_await release_own_folders(shared_.rows, id, *inside);
  co_return std::move(inside->place);
}

Task<Result<bool>> NameChanges::bury(DirectoryId id, RowId at, PlaceState before) {
  const auto life = before.place.life.changed;
  for (;;) {
    auto place = before.place;
    const auto clock = std::max(shared_.client.next_hlc(), Hlc{place.life.changed.value + 1});
    if (place.moves.empty()) place.add({Hlc{}, at.directory, at.name});
    place.life = {clock, 0, true};
    auto done = co_await shared_.rows.put_place_over_known(id, std::move(before), std::move(place));
    shared_.rows.forget_directory(id);
    if (!done || *done) co_return done;
    auto now = co_await shared_.rows.place(id);
    if (!now) co_return pass(std::move(now));
    const bool is_elsewhere = now->place.now() != nullptr && !now->place.is_at(at.directory, at.name);
    // Another host may have made it again: it sees the removal before this call has ended.
    if (now->place.life.changed != life || is_elsewhere) co_return false;
    before = std::move(*now);
  }
}

Task<Result<Unit>> NameChanges::remove(DirectoryId directory, std::string name, bool is_directory, Caller caller) {
  auto first = co_await lookup_.locate_told(directory, name);
  if (!first) co_return pass(std::move(first));
  const auto lock = co_await shared_.rows.lock(first->at);
  const bool has_pending = first->file && first->file->at() == first->at && first->file->draft().offered();
  if (has_pending && first->file->draft().state() == Draft::State::kOffered) {
    first->file->withdraw_put();  // it was refused: files can be removed on a full disk
  } else if (has_pending) {
    auto settled = co_await publisher_.put_pending(first->file, false);
    if (!settled) co_return pass(std::move(settled));
  }
  if (!is_directory && first->shown != nullptr) {
    auto own = co_await take_own_copy(shared_, first->at, OwnCopy{});
    if (!own && own.error().code == Errc::kNoSpace && !first->row->view.has_siblings())
      co_return co_await cover_file(std::move(*first));
    if (!own) co_return pass(std::move(own));
  }
  std::optional<Shown> meant;
  for (;;) {
    auto located = co_await lookup_.locate_told(directory, name);
    if (!located) co_return pass(std::move(located));
    const auto* shown = located->shown;
    const bool is_it = !meant || (shown != nullptr && is_same_thing(*shown, *meant));
    if (!located->exists() || located->at != first->at || !is_it) {
      co_return fail(Errc::kNotFound, name + " is no longer there");
    }
    const bool has_directory = located->type() == FileType::kDirectory;
    if (is_directory && !has_directory) co_return fail(Errc::kNotDirectory, name + " is no directory");
    if (!is_directory && has_directory) co_return fail(Errc::kIsDirectory, name + " is a directory");
    // The edit of another host wins over the removal of the version before it.
    if (shown == nullptr || located->is_unseen()) {
      files_.detach(located->file);
      co_return Unit{};
    }
    bool is_log_of_others = database_beside(located->at).has_value();
    if (is_log_of_others) is_log_of_others = co_await is_unread_log(*located, caller);
    if (is_log_of_others) {
      co_await publisher_.log_ends(located->at);
      co_return fail(Errc::kBusy, name + " has commits of another host, and its database is open here");
    }
    meant = *shown;
    auto removing =
        is_directory ? remove_directory(std::move(*located), name) : remove_file(std::move(*located), caller);
    auto done = co_await removing;
    if (!done) co_return pass(std::move(done));
    if (*done) co_return Unit{};
  }
}

/// SQLite closes its write-ahead log before it removes the name. Another host may have committed to that log since, and
/// these commits are nowhere else.
Task<bool> NameChanges::is_unread_log(Located what, Caller caller) {
  const auto& log = *what.shown;
  const auto is_own = [this](const Save& save) { return save.event.client == shared_.rows.own_client(); };
  if (caller.thread == 0 || !log.plain || log.entry.size == 0 || std::ranges::any_of(log.facts.content, is_own))
    co_return false;
  const auto database = co_await publisher_.database_of(what.at);
  if (!database.value_or(nullptr)) co_return false;
  const auto seen = shared_.rows.history().seen_by(what.at, log.name, *what.row, log, caller);
  co_return !seen || is_edited_since(log, seen->shown);
}

Task<Result<bool>> NameChanges::remove_name(DirectoryId directory, RowChange removal) {
  std::vector<RowChange> rows;
  rows.push_back(std::move(removal));
  auto done = co_await shared_.rows.put_over_known(directory, std::move(rows));
  if (!done) co_return pass(std::move(done));
  co_return !done->empty();
}

bool NameChanges::has_gone_to(const Located& what, const RowId& to) const {
  const auto row = shared_.rows.known(what.at);
  return row && std::any_of(row->view.trails.begin(), row->view.trails.end(), [&](const Trail& trail) {
           if (trail.facts.place != NamePlace{to.directory, to.name}) return false;
           // A mender may have put a directory's name anew before it removed it. The digest is that of the directory's
           // id.
           return trail.facts.is_same_file(what.shown->facts) ||
                  (what.type() == FileType::kDirectory &&
                   trail.facts.last_content == content_digest(what.shown->entry));
         });
}

/// Puts the removal of a file together with the sibling that stays (fs/merge/choice.h). The removal goes alone on a
/// full disk, and if a sibling that is a pointer can get no new link.
Task<Result<bool>> NameChanges::remove_choosing(Located what) {
  if (const auto* chosen = chosen_beside(what.row->view, *what.shown, what.at.name)) {
    auto anew = *chosen;
    Result<Unit> linked = Unit{};
    if (anew.entry.body) {
      anew.entry.file_id = file_id(shared_.client.next_event());
      linked = co_await add_link(shared_.rows, anew.entry, what.at);
    }
    Result<bool> removed = false;
    if (linked) {
      auto removing = remove_name(what.at.directory, removal(what, &anew));
      removed = co_await removing;
    }
    if (removed.value_or(false)) shared_.note_moved(*what.row, *chosen, anew.entry);
    if (removed ? !*removed : is_refusal(removed.error().code)) shared_.give_back(anew.entry);
    if (linked && (removed || removed.error().code != Errc::kNoSpace)) co_return removed;
  }
  auto removing = remove_name(what.at.directory, removal(what));
  co_return co_await removing;
}

Task<Result<bool>> NameChanges::remove_file(Located what, Caller caller) {
  FilePtr file = what.file;
  const auto node = numbers_.node_for(what.at, *what.row, *what.shown);
  auto removed = co_await remove_choosing(what);
  if (!removed || !*removed) co_return removed;
  unread_.removed(what, caller);
  if (!file || !file->attached()) file = files_.find_at(node, what.at);  // opened meanwhile
  shared_.inodes.unbind(node);
  if (file) files_.detach(file);
  shared_.note_unlinked(*what.row, what.shown->dots);
  // The name may be that of a snapshot, while a program goes on with the log under another one.
  const auto linked = files_.named(row_of_file(what.at, what.row->view), kBodyName);
  if (!linked || linked->writers().empty()) co_await publisher_.log_ends(what.at);
  co_return true;
}

/// Removes a shared file for this host alone. It needs no room for a copy, and leaves none in the history.
Task<Result<Unit>> NameChanges::cover_file(Located what) {
  const auto node = numbers_.node_for(what.at, *what.row, *what.shown);
  const OwnCopy nothing{.is_empty = true};
  auto own = co_await take_own_copy(shared_, what.at, nothing);
  if (!own) co_return pass(std::move(own));
  if (!*own || !(*own)->view.names.empty())
    co_return fail(Errc::kNoSpace, "there is no room to remove " + what.at.name);
  shared_.inodes.unbind(node);
  if (const auto file = files_.find_at(node, what.at)) files_.detach(file);
  co_return Unit{};
}

Task<Result<bool>> NameChanges::remove_directory(Located located, std::string name) {
  if (located.shown->entry.unreadable) co_return fail(Errc::kFormat, name + " cannot be read");
  const DirectoryId id = located.shown->entry.directory_id;
  auto place = co_await check_empty(id, name, /*may_return=*/true);
  if (!place) co_return pass(std::move(place));
  const auto node = shared_.inodes.node_of(id);
  std::vector<Task<Result<bool>>> puts;
  puts.push_back(bury(id, located.at, std::move(*place)));
  puts.push_back(remove_name(located.at.directory, removal(located)));
  auto results = co_await when_all(std::move(puts));
  auto& buried = results.front();
  auto& removed = results.back();
  if (!removed) co_return removed;
  if (!*removed && !(buried && *buried && has_gone_to(located, located.at))) co_return false;
  // On a full disk directories can be removed like files.
  if (!buried && buried.error().code != Errc::kNoSpace) co_return buried;
  shared_.inodes.unbind(node);
  co_return true;
}

}  // namespace kinfs::fs
