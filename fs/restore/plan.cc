#include <sys/stat.h>

#include <algorithm>

#include "fs/merge/units.h"
#include "fs/restore/last_removal.h"
#include "fs/restore/planner.h"

namespace kinfs::fs {

std::vector<settle::RestoreLine> RestoreStep::all_lines() const {
  auto out = lines;
  if (!line) return out;
  auto& first = *out.insert(out.begin(), restore_line(*line, path));
  first.set_size(size);
  first.set_mtime_ns(mtime_ns);
  return out;
}

void RestorePlan::give_up(const RestoreStep& step) {
  if (step.wanted) failed.insert(step.wanted_id);
  if (step.kind == RestoreStep::Kind::kDirectory) failed.insert(step.id);
}

bool RestorePlan::is_blocked(const RestoreStep& step) const {
  return broken_units.contains(step.unit) || (!step.wanted && torn_units.contains(step.unit)) ||
         failed.contains(step.at.directory) || (step.needs && failed.contains(*step.needs));
}

void RestorePlan::drop_blocked() {
  std::set<std::string> told;
  const auto goes = [&](const RestoreStep& step) {
    if (!is_blocked(step)) return false;
    if (!step.unit.empty() && told.insert(step.unit).second) {
      broken_units.insert(step.unit);
      const std::string kind = step.is_of_database ? "a database" : "a repository";
      lines.push_back(restore_line(settle::RestoreLine::REFUSED, step.unit,
                                   kind + " comes back whole or not at all; --to copies what the history has"));
    }
    give_up(step);
    return true;
  };
  while (std::erase_if(steps, goes) != 0) continue;
}

RestoreStep& Planner::add(RestoreStep::Kind kind, const Spot& spot, const Wanted* one, std::optional<Line::Kind> line) {
  auto& step = out_.steps.emplace_back(RestoreStep{.kind = kind,
                                                   .path = spot.path,
                                                   .at = spot.at(),
                                                   .wanted = WantedRef(one),
                                                   .wanted_id = one != nullptr ? one->id() : Digest128{},
                                                   .unit = spot.unit,
                                                   .is_of_database = spot.is_of_database});
  const bool is_chosen = is_meant(spot, one);
  if (is_chosen) meant_units_.insert(spot.unit);
  if (!is_chosen && spot.now && !spot.unit.empty() && (!spot.now->is_directory() || one == nullptr))
    later_units_.insert(spot.unit);
  step.line = line;
  if (!spot.now) return step;
  step.expected = spot.now->named->version.event;
  step.keeps_blocks = one != nullptr && tree_of(one->entry) == tree_of(spot.now->entry);
  if (spot.now->record != nullptr) step.size = spot.now->record->size;
  step.mtime_ns = spot.now->entry.mtime_ns;
  return step;
}

bool Planner::leave(const Spot& spot, const Wanted* one, const std::string& why, Line::Kind kind) {
  auto line = restore_line(kind, spot.path, why);
  if (one != nullptr && one->is_secret) {
    const auto end = spot.path.rfind('/');
    line = restore_line(kind, spot.path.substr(0, end == std::string::npos ? 0 : end),
                        "it had names that you may not see; their owners can restore them");
  }
  if (out_.lines.empty() || out_.lines.back().SerializeAsString() != line.SerializeAsString())
    out_.lines.push_back(std::move(line));
  if (!spot.unit.empty()) out_.broken_units.insert(spot.unit);
  if (one == nullptr) return false;
  for_all_names(*one, [this](const Wanted& next) {
    if (next.named != nullptr) out_.failed.insert(next.id());
  });
  return false;
}

void Planner::list_for_copy() {
  for (std::vector left{std::pair(WantedRef(&wanted.top).get(), std::string())}; !left.empty();) {
    const auto [one, path] = std::move(left.back());
    left.pop_back();
    if (!one->obstacle.empty()) {
      leave({.path = path}, one.get(), one->obstacle, one->is_refused ? Line::REFUSED : Line::MISSING);
      continue;
    }
    if (!one->only) out_.lines.push_back(restore_line(Line::BACK, path));
    if (one->is_unfinished) out_.lines.push_back(restore_line(Line::NOTE, path, kWasBeingWritten));
    const auto names = one->names();
    for (auto it = names.rbegin(); it != names.rend(); ++it) {
      const auto& name = it->first;
      const auto& child = *it->second;
      const auto below = joined_path(path, name);
      if (!one->only || child.only || below == call.path()) {
        left.emplace_back(it->second, below);
      } else if (child.record != nullptr && child.record->size > 0 && !name.ends_with(kLogIndexEnding)) {
        out_.lines.push_back(restore_line(Line::NOTE, below, "if this belongs to the same database, copy it too"));
      }
    }
  }
}

bool Planner::is_meant(const Spot& spot, const Wanted* one) const {
  const auto until_ns = call.has_until_ns() ? call.until_ns() : kNeverNs;
  if (!spot.now) {
    if (one == nullptr || one->named == nullptr || is_meant_end(call, *one->named)) return true;
    // Another host may have removed the empty folder afterwards.
    bool has_meant_name = false;
    for_all_names(*one, [&](const Wanted& below) {
      has_meant_name |= below.named != nullptr && below.named->fate != Fate::kLive && is_meant_end(call, *below.named);
    });
    return has_meant_name;
  }
  const auto& last = spot.now->record != nullptr && spot.now->record->from_ns > spot.now->named->from_ns
                         ? spot.now->record
                         : spot.now->named;
  return last->from_ns <= until_ns && (call.host().empty() || call.host() == last->version.host);
}

/// Whether the present directory is another one, which was somewhere else then. Its files are no later ones.
Task<Result<bool>> Planner::is_moved_in(const Spot& spot, const Wanted& one) {
  if (!spot.now || one.only || !wanted.time_ns || wanted_ids_.contains(spot.now->id())) co_return false;
  const auto earlier = co_await archive.before_moves(*spot.now, *wanted.time_ns);
  co_return earlier.map([](const auto& thing) { return thing.has_value(); });
}

bool Planner::may_bring(const Spot& spot, const Wanted& one) {
  const auto &own = one.rights.attributes, &above = spot.folder->attributes;
  const bool is_inherited = (above.mode & S_ISGID) != 0 && above.gid == own.gid;
  if (one.is_directory() && (own.mode & S_ISGID) != 0 && !is_inherited && !acts_as(user, own.uid) &&
      !acts_for_group(user, own.gid))
    return leave(spot, &one, "it has the set-group-id bit, so only its owner or its group may restore it");
  const auto uid = one.is_directory() ? one.rights.attributes.uid : one.entry.uid;
  if (!may_change_name(user, spot.folder->id, spot.folder->attributes, uid))
    return leave(spot, &one, "you may not change this name in its folder; ask the owner, or use --to");
  const bool is_device = one.entry.type == FileType::kBlockDevice || one.entry.type == FileType::kCharacterDevice;
  if (is_device && !user.is_root()) return leave(spot, &one, "only root may make a device file");
  const bool is_in_place =
      one.place == NamePlace(spot.folder->id, spot.name) || (spot.now && spot.now->id() == one.id());
  return acts_as(user, uid) || is_in_place ||
         leave(spot, &one, "only its owner may restore it in another place; use --to");
}

Task<Result<std::shared_ptr<Planner::Folder>>> Planner::open(const DirectoryId& id) {
  auto read = co_await archive.part(id, kOwnRow, kPresent);
  if (!read) co_return pass(std::move(read));
  co_return std::make_shared<Folder>(Folder{id, rights_in(**read, id, kNeverNs).attributes});
}

Task<Result<Unit>> Planner::bring(Spot spot, const Wanted& one) {
  if (moved_.contains(spot.at())) spot.now.reset();
  if (spot.now) taken_.insert(spot.at());
  const bool is_done = spot.now && !one.is_directory() &&
                       (!wanted.time_ns || (!one.is_near && !one.obstacle.empty() && is_in_same_state(one, *spot.now)));
  // A program has made the database or the repository anew while the plan was made.
  if (is_done && !spot.unit.empty() && !is_in_same_state(one, *spot.now)) leave(spot, &one, kChangedMeanwhile);
  const bool is_entered = spot.now && spot.now->is_directory() && one.is_directory();
  if (is_done || (!is_entered && spot.unit.empty() && !is_meant(spot, &one))) co_return Unit{};
  if (!one.obstacle.empty()) {
    leave(spot, &one, one.obstacle, one.is_refused ? Line::REFUSED : Line::MISSING);
  } else if (std::count(call.spared().begin(), call.spared().end(), spot.path) != 0) {
    leave(spot, &one, "something is mounted there; unmount it, or use --to");
  } else if (spot.now && is_local(spot.now->id())) {
    leave(spot, &one, "it is a local folder now, which has no history; use --to");
  } else if (spot.now && spot.now->is_directory() != one.is_directory()) {
    Result<bool> goes = false;
    const auto first = out_.steps.size();
    if (spot.removes && !one.only && may_bring(spot, one)) goes = co_await remove(spot);
    if (!goes) co_return pass(std::move(goes));
    for (auto i = first; i < out_.steps.size(); ++i) out_.steps[i].needs = out_.steps[i].needs.value_or(one.id());
    spot.now.reset();
    if (*goes) co_return co_await bring(spot, one);
    out_.steps.resize(first);
    leave(spot, &one, "another kind of file has this name; move that away, or use --to");
  } else if (one.is_directory()) {
    co_return co_await bring_directory(spot, one);
  } else if (one.body && !one.is_sibling) {
    linked_[*one.body].emplace_back(spot, &one);
  } else {
    co_return co_await bring_file(spot, one);
  }
  co_return Unit{};
}

Task<Result<Unit>> Planner::bring_directory(Spot spot, const Wanted& one) {
  const auto* last = &one;
  while (last->only && !last->children.empty()) last = &last->children.begin()->second;
  if (!spot.now && last->only) co_return Unit{};  // the path is absent, as it was then
  auto is_other = co_await is_moved_in(spot, one);
  if (!is_other) co_return pass(std::move(is_other));
  if (*is_other) {
    leave(spot, &one, "another folder was moved here since; move that away, or use --to");
    co_return Unit{};
  }
  const auto children = one.names();
  const auto had = [&](const std::string& name) { return children.contains(name); };
  const bool begins_unit = !one.only && spot.unit.empty() && is_repository(spot.name, had);
  if (begins_unit) spot.unit = spot.path;
  if (begins_unit && wanted.time_ns && !one.is_complete)
    leave(spot, nullptr, "the history may lack some of its files", Line::MISSING);
  if (spot.now && !one.only && call.is_exact() && spot.path == call.path()) {
    auto found = co_await find_movable(spot);
    if (!found) co_return found;
  }
  auto moved = co_await move_back(&spot, one);
  if (!moved) co_return moved;
  const bool is_new = !spot.now;
  if (is_new && !may_bring(spot, one)) co_return Unit{};
  const auto id = is_new ? one.id() : spot.now->id();
  auto read = co_await archive.part(id, kOwnRow, kPresent);
  auto folder = co_await open(id);
  if (!read || !folder) co_return tl::unexpected(read ? folder.error() : read.error());
  if (is_new) {
    const auto& place = (*read)->place();
    const bool is_free = place.life.removed || place.now() == nullptr || place.is_at(spot.folder->id, spot.name);
    const bool is_in_place = place.now() != nullptr || one.place == NamePlace(spot.folder->id, spot.name);
    if (!is_free || !is_in_place || one.is_sibling || !used_ids_.insert(id).second) {
      const Bytes unique(bytes_view(file_id(client.next_event())));
      **folder = {directory_id(spot.folder->id, unique, 0), one.rights.attributes};
    }
    if ((*read)->versions("").empty()) (*folder)->attributes = one.rights.attributes;
    add(RestoreStep::Kind::kDirectory, spot, &one, Line::BACK).id = (*folder)->id;
    if (spot.path.size() < out_.undo_path.size()) out_.undo_path = spot.path;
  } else if ((*read)->place().life.mended != 0) {
    brought_back_.emplace(id, spot.path);
  }
  // Later names of git's objects change nothing. Any other one, such as MERGE_HEAD, would not fit.
  if (!spot.unit.empty() && wanted.time_ns)
    spot.removes = call.is_exact() || begins_unit || (spot.removes && spot.path != spot.unit + "/objects");
  const auto opening = last_steps_.size(), later = out_.later;
  if (!one.only && (is_new || (wanted.time_ns && !call.has_until_ns() && call.host().empty())))
    change_attributes(spot, one, **folder, is_new);
  const bool opens = opening < last_steps_.size() && !last_steps_[opening].lines.empty();
  const auto first = later_.size();
  auto done = co_await bring_names(spot, one, *folder);
  if (opens && out_.later > later)
    *last_steps_[opening].lines.front().mutable_words() += ", which may let other users read the later files in it";
  if (done && begins_unit) done = co_await remove_later(first);
  co_return done;
}

/// A folder is closed before its private files come back, and is opened after its later files have gone.
void Planner::change_attributes(const Spot& spot, const Wanted& one, const Folder& folder, bool is_new) {
  RestoreStep step{.kind = RestoreStep::Kind::kAttributes, .path = spot.path, .at = {folder.id, ""}, .id = folder.id};
  const auto change = change_to(one.rights.attributes, folder.id, folder.attributes, user);
  if (!one.rights.is_known) {
    leave({.path = spot.path}, nullptr, "the history lacks its permissions of that time", Line::MISSING);
  } else if (!change) {
    leave({.path = spot.path}, nullptr, change.error().text);
  } else if (*change) {
    auto& added = (may_open(**change, folder.attributes) ? last_steps_ : out_.steps).emplace_back(step);
    added.change = std::make_shared<Change>(**change);
    const auto words = rights_words(folder.attributes, one.rights.attributes, owner_words);
    if (!is_new) added.lines.push_back(restore_line(words.empty() ? Line::REPLACED : Line::RIGHTS, spot.path, words));
  }
  if (one.mtime_ns == 0 || !(is_new || Permission(user, folder.id, folder.attributes).acts_as_owner())) return;
  step.change = std::make_shared<Change>(Change{.mtime_ns = one.mtime_ns});
  last_steps_.push_back(std::move(step));
}

Task<Result<Unit>> Planner::bring_names(Spot spot, const Wanted& one, std::shared_ptr<Folder> folder) {
  const Permission rights(user, folder->id, folder->attributes);
  if (!rights.acts_as_owner() && !rights.allows(one.only ? X_OK : R_OK | X_OK)) {
    leave(spot, &one, "you may not read it; its owner can restore it");
    co_return Unit{};
  }
  std::map<std::string, std::vector<Spot>> groups;  // a database comes first in its own
  std::set<std::string> names;
  const auto children = one.names();
  for (const auto& [name, child] : children) names.insert(name);
  auto asked = one.only;
  if (asked) asked->insert(names.begin(), names.end());
  auto live = co_await archive.some(folder->id, asked, kPresent);
  if (!live) co_return pass(std::move(live));
  for (const auto& [name, thing] : *live) {
    if (wanted.time_ns && (!one.only || one.only->contains(name))) names.insert(name);
  }
  for (const auto& name : names) {
    auto& below = groups[std::string(database_of(name))].emplace_back(spot.below(folder, name));
    if (live->contains(name)) below.now = std::make_shared<const Thing>(std::move(live->at(name)));
  }
  for (auto& group : groups) {
    auto done = co_await bring_group(std::move(group.second), one, children);
    if (!done) co_return done;
  }
  archive.trim();
  co_return Unit{};
}

/// The names differ only in the endings of a database's logs.
Task<Result<Unit>> Planner::bring_group(std::vector<Spot> spots, const Wanted& parent, const Wanted::Names& children) {
  const auto wanted_at = [&](const Spot& spot) {
    return children.contains(spot.name) ? children.at(spot.name).get() : nullptr;
  };
  const auto thing_at = [&](const Spot& spot) -> const Thing& {
    if (wanted_at(spot) != nullptr) return *wanted_at(spot);
    return *spot.now;
  };
  const bool has_database = database_of(spots.front().name) == spots.front().name,
             is_wanted = wanted_at(spots.front()) != nullptr;
  bool is_asked = !parent.only, had_log = false;
  for (std::size_t i = 1; has_database && i < spots.size(); ++i) {
    const auto* log = wanted_at(spots[i]);
    if (!is_logged_database(thing_at(spots.front()), thing_at(spots[i]))) continue;
    spots.front().is_of_database = spots[i].is_of_database = true;
    is_asked |= spots.front().path == call.path() || spots[i].path == call.path();
    had_log |= log != nullptr;
  }
  for (auto& spot : spots) {
    const auto* one = wanted_at(spot);
    if (parent.only && !(one != nullptr && one->only) && !(spot.is_of_database ? is_asked : spot.path == call.path()))
      continue;
    if (spot.is_of_database && spot.unit.empty()) spot.unit = spots.front().path;
    // SQLite makes the index of a log anew.
    const bool is_index = spot.is_of_database && spot.name.ends_with(kLogIndexEnding);
    if (is_index && one != nullptr && (!one->obstacle.empty() || one->is_near)) continue;
    Result<Unit> done;
    const bool must_fit = spot.is_of_database && (is_wanted || had_log);
    if (must_fit && (one != nullptr ? one->is_near && had_log : !parent.is_complete)) {
      leave(spot, one, "the history lacks its version of that time", Line::MISSING);
    } else if (one != nullptr) {
      done = co_await bring(spot, *one);
    } else if (must_fit || (spot.removes && parent.is_complete && !is_local(spot.now->id()))) {
      later_.emplace_back(spot, spot.now->named->version.event);
      if (!spot.now->is_sibling) later_.back().first.now.reset();  // a sibling may take a search
      if (spot.is_of_database) done = co_await remove_later(later_.size() - 1);
    } else if (!is_local(spot.now->id())) {
      ++out_.later;
    } else if (!told_paths_.contains(spot.path)) {
      out_.lines.push_back(restore_line(Line::NOTE, spot.path, "it is a local folder, and stays as it is"));
    }
    if (!done) co_return done;
  }
  co_return Unit{};
}

Task<Result<RestorePlan>> Planner::run() {
  out_.lines = wanted.lines;
  for (const auto& line : wanted.lines) told_paths_.insert(line.path());
  out_.undo_path = call.path();
  if (call.is_for_copy()) {
    list_for_copy();
    co_return std::move(out_);
  }
  std::size_t most_steps = 0;
  for_all_names(wanted.top, [&](const Wanted& one) {
    wanted_ids_.insert(one.id());
    most_steps += one.is_directory() ? 3 : 1;  // its name, its rights and its time
  });
  // A list that grows has two copies for a moment. Unused room costs no memory.
  out_.steps.reserve(most_steps);
  const Spot top{.removes = call.is_exact(), .now = WantedRef(&wanted.top).get()};
  auto done = co_await bring_directory(top, wanted.top);
  for (const auto& file : linked_) {
    if (done) done = co_await bring_linked(file.first, file.second);
    archive.trim();
  }
  if (done) done = co_await remove_later(0);
  if (!done) co_return pass(std::move(done));
  for (const auto& unit : later_units_) {
    if (meant_units_.erase(unit) != 0)
      leave({.path = unit}, nullptr, "it has changes that --until or --host keeps; without them, it goes back whole");
  }
  std::erase_if(out_.steps,
                [&](const RestoreStep& step) { return !step.unit.empty() && !meant_units_.contains(step.unit); });
  out_.drop_blocked();
  std::set<DirectoryId> changed;
  for (const auto& step : out_.steps) changed.insert({step.at.directory, step.from.directory, step.id});
  for (const auto& [id, path] : brought_back_) {
    if (changed.contains(id))
      out_.steps.insert(out_.steps.begin(), {.kind = RestoreStep::Kind::kKeep, .path = path, .at = {id, ""}, .id = id});
  }
  for (auto& step : last_steps_) {
    if (!out_.is_blocked(step) && (!step.change->mtime_ns || changed.contains(step.id)))
      out_.steps.push_back(std::move(step));
  }
  co_return std::move(out_);
}

Task<Result<RestorePlan>> plan_restore(PlanInput input) {
  Planner planner(input);
  co_return co_await planner.run();
}

}  // namespace kinfs::fs
