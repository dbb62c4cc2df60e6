#include "fs/restore/archive.h"

#include <algorithm>

#include "fs/format/audience.h"
#include "fs/format/links.h"
#include "fs/format/tops.h"
#include "fs/merge/units.h"

namespace kinfs::fs {
namespace {

Entry entry_in(const PastVersion& record) { return decode_entry(record.version.value).value_or(Entry{}); }

/// A save keeps the identity, a move the file id, and the move of a hard link its body.
bool are_of_one_file(const PastVersion& one, const PastVersion& other) {
  const auto a = entry_in(one), b = entry_in(other);
  return (a.file_id != FileId{} && a.file_id == b.file_id) || (a.body && a.body == b.body) ||
         facts_of(one.version).is_same_file(facts_of(other.version));
}

}  // namespace

PastRights rights_in(const PastFolder& folder, const DirectoryId& id, std::int64_t time_ns) {
  auto out = folder.rights_at(time_ns);
  if (out.is_known || !is_top(id)) return out;
  return folder.versions("").empty() ? PastRights{} : folder.rights_at(kNeverNs);
}

bool is_logged_database(const Thing& database, const Thing& log) {
  return (database.record == nullptr || may_be_database(database.entry.type, database.record->size)) &&
         (log.record == nullptr || (log.record->is_abridged ? !log.record->is_text : may_be_log(log.entry)));
}

Task<Result<FolderPtr>> Archive::folder(const DirectoryId& id, const State& state) {
  const auto key = std::pair(id, state.snapshot);
  if (!folders_.contains(key)) {
    auto read = co_await reader_.folder(state.snapshot, id, 0);
    if (!read) co_return read;
    folders_.emplace(key, *read);
    names_read_ += 1 + (*read)->rows().size() + (*read)->markers().size();
  }
  co_return folders_.at(key);
}

Task<Result<FolderPtr>> Archive::part(const DirectoryId& id, const std::string& name, const State& state) {
  if (!state.snapshot.empty() || folders_.contains({id, Bytes()})) co_return co_await folder(id, state);
  const NamePlace key{id, name};
  if (!parts_.contains(key)) {
    auto read = co_await reader_.part(id, name, 0);
    if (!read) co_return read;
    parts_.emplace(key, *read);
    ++names_read_;
  }
  co_return parts_.at(key);
}

bool Archive::trim() {
  if (names_read_ < most_names_) return false;
  names_read_ = 0;
  make_room_();
  parts_.clear();
  std::erase_if(folders_, [](const auto& one) { return one.second.use_count() == 1; });
  std::erase_if(live_files_, [this](const auto& one) { return !folders_.contains({one.first, Bytes()}); });
  return true;
}

Task<Result<Things>> Archive::row(const NamePlace& place, const State& state) {
  Things out;
  if (place.second.empty() || place.second.starts_with('/')) co_return out;
  auto read = co_await part(place.first, place.second, state);
  if (!read) co_return pass(std::move(read));
  auto names = state.is_removed ? (*read)->removed(place.second)
                                : (*read)->names_at(place.second, state.time_ns, /*with_gaps=*/true);
  if (!state.is_removed)
    std::erase_if(names, [this](const PastName& one) { return !is_shown_to(one.shown.version, host_); });
  // A restore must not change shared files that this host does not show.
  if (auto own =
          (*read)->own_folder(place.second, host_, state.is_removed ? std::nullopt : std::optional(state.time_ns))) {
    const bool is_present = !state.is_removed && state.snapshot.empty() && state.time_ns == kNeverNs;
    const bool is_shared_now = state.is_removed && !(*read)->names_at(place.second, kNeverNs).empty();
    if (is_present || (names.empty() && !is_shared_now)) names.assign(1, *own);
  }
  for (auto& name : names) {
    const auto id = name.shown.entry.body;
    const auto named = std::make_shared<const PastVersion>(*name.record);
    Thing thing{{place.first, name.shown.name},
                std::move(name.shown.entry),
                named,
                id ? nullptr : named,
                id,
                !name.shown.plain};
    if (id) {
      auto body = co_await folder(*id, state);
      if (!body) co_return pass(std::move(body));
      auto files = (*body)->names_at(kBodyName, state.is_removed ? name.record->went_ns - 1 : state.time_ns, true);
      if (files.empty() && state.is_removed) files = (*body)->removed(kBodyName);
      thing.shares_pointer = files.size() > 1;
      for (auto& file : files) {
        if (!file.shown.plain && thing.is_sibling) continue;
        auto& one = file.shown.plain ? thing : out.emplace_back(thing);
        one.place.second = linked_name(file.shown, name.shown.name);
        one.entry = std::move(file.shown.entry);
        one.record = std::make_shared<const PastVersion>(*file.record);
        one.is_sibling |= !file.shown.plain;
      }
    }
    out.push_back(std::move(thing));
  }
  co_return out;
}

Task<Result<std::map<std::string, Thing>>> Archive::all(const DirectoryId& id, const State& state) {
  auto read = co_await folder(id, state);
  if (!read) co_return pass(std::move(read));
  std::map<std::string, Thing> out;
  for (const auto& named : (*read)->rows()) {
    const NamePlace place{id, named.first};
    auto things = co_await row(place, state);
    if (!things) co_return pass(std::move(things));
    for (auto& one : *things) {
      auto name = one.place.second;
      out.emplace(std::move(name), std::move(one));
    }
  }
  co_return out;
}

Task<Result<std::map<std::string, Thing>>> Archive::some(const DirectoryId& id,
                                                         const std::optional<std::set<std::string>>& names,
                                                         const State& state) {
  if (!names) co_return co_await all(id, state);
  std::map<std::string, Thing> out;
  for (const auto& name : *names) {
    const NamePlace place{id, name};
    auto one = co_await find(place, state);
    if (!one) co_return pass(std::move(one));
    if (*one) out.emplace(name, std::move(**one));
  }
  co_return out;
}

Task<Result<std::optional<Thing>>> Archive::find(const NamePlace& name, const State& state) {
  auto things = co_await row(name, state);
  if (!things) co_return pass(std::move(things));
  if (const auto own = std::ranges::find(*things, name, &Thing::place); own != things->end()) co_return *own;
  const auto sibling = parse_sibling_name(name.second);
  if (!sibling) co_return std::nullopt;
  const NamePlace plain{name.first, sibling->plain_name};
  things = co_await row(plain, state);
  if (!things) co_return pass(std::move(things));
  if (const auto own = std::ranges::find(*things, name, &Thing::place); own != things->end()) co_return *own;
  if (!sibling->may_be_cut) co_return std::nullopt;
  auto others = co_await all(name.first, state);
  if (!others) co_return pass(std::move(others));
  co_return others->contains(name.second) ? std::optional(others->at(name.second)) : std::nullopt;
}

Task<Result<std::vector<std::pair<NamePlace, const PastVersion*>>>> Archive::steps_to(const NamePlace& place,
                                                                                      const PastVersion& file,
                                                                                      std::int64_t time_ns) {
  auto here = co_await part(place.first, place.second, kPresent);
  if (!here) co_return pass(std::move(here));
  std::vector<std::pair<NamePlace, const PastVersion*>> out;
  for (const auto& kept : (*here)->versions(place.second)) {
    const auto& trace = kept.second;
    if (trace.fate != Fate::kTrace || trace.went_ns <= time_ns) continue;
    auto there = co_await part(trace.from.first, trace.from.second, kPresent);
    if (!there) co_return pass(std::move(there));
    const auto& versions = (*there)->versions(trace.from.second);
    const auto& moved = versions.contains(kept.first) ? versions.find(kept.first)->second : trace;
    if (are_of_one_file(moved, file)) out.emplace_back(trace.from, &moved);
  }
  co_return out;
}

Task<Result<std::optional<Thing>>> Archive::before_moves(const Thing& thing, std::int64_t time_ns) {
  const State then{time_ns};
  std::vector<std::pair<NamePlace, const PastVersion*>> left;
  if (thing.is_directory()) {
    if (is_local(thing.id())) co_return std::nullopt;
    auto own = co_await part(thing.id(), kOwnRow, kPresent);
    if (!own) co_return pass(std::move(own));
    for (const auto& move : (*own)->place().moves) left.emplace_back(NamePlace(move.parent, move.name), nullptr);
  } else {
    if (thing.body && thing.record != nullptr)
      left.emplace_back(NamePlace(thing.place.first, thing.named->name), thing.record.get());
    left.emplace_back(NamePlace(thing.place.first, thing.named->name), thing.named.get());
  }
  for (std::set<std::pair<NamePlace, const PastVersion*>> seen; !left.empty();) {
    const auto step = left.back();
    left.pop_back();
    if (!seen.insert(step).second) continue;
    auto things = co_await row(step.first, then);
    if (!things) co_return pass(std::move(things));
    for (const auto& one : *things) {
      if (step.first == NamePlace(thing.place.first, thing.named->name)) break;
      if (thing.is_directory() ? one.id() == thing.id() : are_of_one_file(*one.named, *step.second)) co_return one;
    }
    if (thing.is_directory()) continue;
    auto earlier = co_await steps_to(step.first, *step.second, time_ns);
    if (!earlier) co_return pass(std::move(earlier));
    left.insert(left.end(), earlier->begin(), earlier->end());
  }
  co_return std::nullopt;
}

Task<Result<bool>> Archive::has_live(const DirectoryId& id, const FileId& file) {
  if (!live_files_.contains(id)) {
    auto read = co_await reader_.live_files(id);
    if (!read) co_return pass(std::move(read));
    live_files_.emplace(id, std::move(*read));
  }
  co_return live_files_.at(id).contains(file);
}

/// A restore may have brought the file back under any of its names, so this follows moves in both directions.
Task<Result<bool>> Archive::is_alive(const Thing& old, const DirectoryId& near) {
  std::vector<NamePlace> left;
  left.emplace_back(near, "/");
  left.emplace_back(old.keeper(), old.record->name);
  bool is_known = false;
  for (std::set<NamePlace> seen; !left.empty();) {
    const auto place = left.back();
    left.pop_back();
    if (!seen.insert(place).second) continue;
    auto is_live = co_await has_live(place.first, old.id());
    if (is_live.value_or(true)) co_return is_live;
    auto read = co_await part(place.first, place.second, kPresent);
    if (read) read = co_await reader_.snapshots().with_ends(old.record->snapshot, place, *read);
    if (!read) co_return pass(std::move(read));
    const auto& versions = (*read)->versions(place.second);
    // A snapshot does not note the saves by which editors give a file other ids.
    const auto is_of_file = [&](const auto& one) {
      return old.record->snapshot.empty() ? entry_in(one.second).file_id == old.id()
                                          : are_of_one_file(one.second, *old.record);
    };
    if (std::ranges::none_of(versions, is_of_file)) continue;
    is_known = true;
    for (const auto& one : versions) {
      const auto& record = one.second;
      if (!record.from.second.empty() && (record.fate == Fate::kTrace || is_of_file(one))) left.push_back(record.from);
    }
  }
  // A snapshot may be older than the history. The copy of a small file costs nothing.
  co_return !is_known && !old.entry.root;
}

}  // namespace kinfs::fs
