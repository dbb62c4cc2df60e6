#include "fs/past/present.h"

#include <algorithm>

#include "fs/format/links.h"
#include "fs/format/tops.h"

namespace kinfs::fs {
namespace {

constexpr int kMostRowsOfSearch = 256;

bool ends_file(const PastVersion& record) { return record.fate == Fate::kRemoved || record.fate == Fate::kDiscarded; }

/// Whether both were read from the same state of a row.
bool agree(const PastFolder::Versions& versions, const Row& row) {
  const auto is_live = [](const auto& one) { return one.second.fate == Fate::kLive; };
  const auto is_in_row = [&](const auto& one) {
    return std::ranges::count(row.versions, one.first, &Version::event) > 0;
  };
  return std::ranges::all_of(versions, [&](const auto& one) { return is_live(one) == is_in_row(one); }) &&
         std::ranges::all_of(row.versions, [&](const Version& v) { return v.tombstone || versions.contains(v.event); });
}

/// Whether the return lies before `version` of `row`, and so before each end of that version.
bool precedes(const Return& returned, const NamePlace& row, const Facts& version) {
  const auto facts = facts_of(returned.version);
  if (returned.version.tombstone && !facts.recent.empty() && version.has_seen(facts.recent.front())) return true;
  return returned.place == row && returned.row_clock < version.self.hlc;
}

/// Whether a life that has ended with `last` in `row` tells all about the return.
bool accounts_for(const NamePlace& row, const Facts& last, const Return& returned) {
  const auto facts = facts_of(returned.version);
  if (last.self.event == facts.self.event || last.has_seen(facts.self)) return true;
  if (!facts.is_removal) return false;
  return (returned.place == row && has_same_rights(last, facts)) ||
         (!facts.recent.empty() && last.has_seen(facts.recent.front()));
}

void add_ids(const Facts& facts, const Entry& entry, std::set<FileId>* ids) {
  for (const auto& event : facts.identity) ids->insert(file_id(event));
  if (entry.file_id != FileId{}) ids->insert(entry.file_id);
}

}  // namespace

void PresentRights::expect(const PastWay* way) {
  for (; way != nullptr; way = way->above.get()) seen_at_.emplace(way->id, way->name);
}

Task<Result<bool>> PresentRights::allows(DirectoryId id, unsigned wanted) {
  auto state = co_await rows_.directory(id, Freshness::kRecent);
  if (!state) co_return pass(std::move(state));
  co_return (is_top(id) || state->row.is_live()) && Permission(user_, id, state->attributes).allows(wanted);
}

Task<Result<bool>> PresentRights::has_name(DirectoryId id, NamePlace name) {
  const RowId at{name.first, name.second};
  auto row = co_await rows_.row(at, Freshness::kRecent);
  if (!row) co_return pass(std::move(row));
  co_return std::ranges::any_of((*row)->view.names, [&](const Shown& one) { return one.entry.directory_id == id; });
}

Task<Result<std::optional<DirectoryId>>> PresentRights::parent_of(DirectoryId id) {
  if (is_top(id) || parents_.contains(id)) co_return parents_[id];
  if (seen_at_.contains(id)) {
    auto is_there = co_await has_name(id, seen_at_.at(id));
    if (!is_there) co_return pass(std::move(is_there));
    if (*is_there) co_return parents_[id] = seen_at_.at(id).first;
  }
  auto known = co_await rows_.place(id);
  if (!known) co_return pass(std::move(known));
  const auto* move = known->place.now();
  if (move != nullptr && known->place.life.removed) {
    endings_[id].assign(1, move->parent);
    co_return parents_[id] = move->parent;
  }
  // A directory that was never moved does not know its parent.
  std::vector<NamePlace> names;
  if (move != nullptr) names.emplace_back(move->parent, move->name);
  if (move == nullptr) names = co_await reader_.names_of(id);
  for (const auto& name : names) {
    auto is_there = co_await has_name(id, name);
    if (!is_there) co_return pass(std::move(is_there));
    if (*is_there) co_return parents_[id] = name.first;
  }
  co_return parents_[id];
}

Task<Result<bool>> PresentRights::reaches(DirectoryId id) {
  std::set<DirectoryId> below;  // moves on two hosts may have made a loop
  bool out = false;
  while (!reached_.contains(id) && below.insert(id).second) {
    auto is_open = co_await allows(id, X_OK);
    if (!is_open) co_return is_open;
    out = *is_open && is_top(id);
    if (!*is_open) break;
    auto parent = co_await parent_of(id);
    if (!parent) co_return pass(std::move(parent));
    id = parent->value_or(id);
  }
  if (reached_.contains(id)) out = reached_.at(id);
  for (const auto& one : below) reached_[one] = out;
  co_return out;
}

Task<Result<Sight>> PresentRights::of_directory(DirectoryId id) {
  auto parent = co_await parent_of(id);
  if (!parent) co_return pass(std::move(parent));
  Result<bool> is_reached = is_top(id);
  if (*parent) is_reached = co_await reaches(**parent);
  if (!is_reached) co_return pass(std::move(is_reached));
  if (!*is_reached) co_return Sight::kNothing;
  const auto may_read = co_await allows(id, R_OK);
  co_return may_read.map([](bool may) { return may ? Sight::kContent : Sight::kName; });
}

bool PresentRights::Traits::matches(const Facts& other_facts, const Entry& other) const {
  // The own files of two hosts may have one id.
  return facts.is_same_file(other_facts) ||
         (entry.file_id != FileId{} && entry.file_id == other.file_id && entry.own_host == other.own_host);
}

const PresentRights::Traits& PresentRights::traits_of(const PastVersion& record) {
  const auto [known, is_new] = traits_.try_emplace(&record);
  if (is_new) known->second = {facts_of(record.version), decode_entry(record.version.value).value_or(Entry{})};
  return known->second;
}

std::vector<const PastVersion*> PresentRights::later_versions(const FolderPtr& folder, Search* search) {
  held_.insert(folder);
  const auto& all = folder->versions(search->row.second);
  const auto first = search->file.facts.self;
  // A discarded version may be newer than the sibling that went on.
  const auto own = all.find(first.event);
  const auto lost_ns = own != all.end() && own->second.fate == Fate::kDiscarded ? own->second.went_ns : kNeverNs;
  std::vector<const PastVersion*> out;
  for (const auto& [event, record] : all) {
    if (!record.was_in_row() || record.fate == Fate::kLive) continue;
    if (record.version.hlc >= first.hlc || record.went_ns >= lost_ns) out.push_back(&record);
  }
  std::ranges::sort(out, {}, [](const PastVersion* one) { return one->version.hlc; });
  const auto* file = &search->file;
  std::size_t count = 0;
  for (const auto* record : out) {
    const auto& next = traits_of(*record);
    if (!file->matches(next.facts, next.entry)) continue;
    if (search->life && record->version.event != search->life->event && !next.facts.has_seen(*search->life)) continue;
    file = &next;
    out[count++] = record;
    if (record->fate == Fate::kMoved) break;
  }
  out.resize(count);
  search->file = *file;
  search->life.reset();
  return out;
}

void PresentRights::note_returns(const Row& row, const PastFolder& folder, bool is_moved, Search* search) {
  const auto note = [&](const Version& version, const FileId& id) {
    search->returns.try_emplace(version.event, Return{{}, search->row, version, id, version.hlc});
  };
  for (const auto& version : row.versions) {
    const auto facts = facts_of(version);
    if (facts.is_removal && facts.is_same_file(search->file.facts)) note(version, {});
  }
  if (!is_moved) return;
  const auto moved = search->file.facts.self.hlc;
  const PastVersion* last = nullptr;
  for (const auto& [event, record] : folder.versions(search->row.second)) {
    if (!record.was_in_row() || record.version.hlc <= (last != nullptr ? last->version.hlc : moved)) continue;
    const auto& [facts, entry] = traits_of(record);
    if (!entry.body && (facts.placed > moved || facts.is_restored) && search->file.matches(facts, entry))
      last = &record;
  }
  if (last != nullptr) note(last->version, traits_of(*last).entry.file_id);
}

Task<Result<Unit>> PresentRights::read_returns(Search* search, std::set<FileId>* read) {
  for (const auto& id : search->ids) {
    if (!read->insert(id).second) continue;
    if (!returns_.contains(id)) {
      auto noted = co_await reader_.returns_of(id);
      if (!noted && noted.error().code != Errc::kUnavailable) co_return pass(std::move(noted));
      returns_[id] = noted.value_or(Returns(1, Return{.is_untraceable = true}));
    }
    for (const auto& one : returns_[id]) {
      if (one.is_untraceable) search->sight = Sight::kNothing;
      auto& known = search->returns[one.version.event];
      if (known.row_clock <= one.row_clock) known = one;
    }
  }
  co_return Unit{};
}

void PresentRights::limit(Search* search, const Entry& entry) const {
  if (!entry.body && !Permission(user_, entry).allows(R_OK)) search->sight = std::min(search->sight, Sight::kName);
}

Task<Result<Unit>> PresentRights::end_in(Search* search, std::vector<DirectoryId> directories) {
  search->is_done = true;
  for (const auto& id : directories) {
    auto is_reached = co_await reaches(id);
    if (!is_reached) co_return pass(std::move(is_reached));
    if (*is_reached) co_return Unit{};
  }
  search->sight = Sight::kNothing;
  co_return Unit{};
}

/// An editor ends the body of a linked file when it saves under the last name. The file goes on there.
Task<Result<Unit>> PresentRights::leave_body(Search* search, NamePlace last_name, std::int64_t least_ns) {
  auto folder = co_await reader_.part(last_name.first, last_name.second, least_ns);
  if (folder) folder = co_await reader_.snapshots().with_ends(search->snapshot, last_name, *folder);
  if (!folder) co_return pass(std::move(folder));
  held_.insert(*folder);
  const Traits* last = nullptr;
  std::pair<bool, Hlc> best;
  for (const auto& [event, record] : (*folder)->versions(last_name.second)) {
    const auto& pointer = traits_of(record);
    if (record.fate == Fate::kLive || pointer.entry.body != search->row.first) continue;
    // A body that came back as a sibling may have been merged into the saved file.
    const auto rank = std::pair(record.fate != Fate::kDiscarded, record.version.hlc);
    if (rank < best) continue;
    best = rank;
    last = &pointer;
  }
  if (last == nullptr) co_return co_await end_in(search, std::vector<DirectoryId>());
  search->row = last_name;
  search->file = *last;
  co_return Unit{};
}

Task<Result<Unit>> PresentRights::step(Search* search, std::int64_t least_ns) {
  const RowId at{search->row.first, search->row.second};
  auto row = co_await rows_.row(at, Freshness::kRecent);
  auto folder = co_await reader_.part(at.directory, at.name, least_ns);
  if (row && folder && !agree((*folder)->versions(at.name), (*row)->row)) {
    row = co_await rows_.row(at, Freshness::kNow);
    folder = co_await reader_.part(at.directory, at.name, asked_ns_);
  }
  if (!row || !folder) co_return tl::unexpected(row ? folder.error() : row.error());
  const auto& file = search->file;
  const auto view = view_of((*row)->row, at.name, {}, file.entry.own_host);
  const auto own = std::ranges::find(view.names, file.facts.self.event, [](const Shown& s) { return s.version.event; });
  const bool is_live = own != view.names.end();
  if (!is_live) folder = co_await reader_.snapshots().with_ends(search->snapshot, search->row, *folder);
  if (!folder) co_return pass(std::move(folder));
  add_ids(file.facts, file.entry, &search->ids);
  const auto later = is_live ? std::vector<const PastVersion*>() : later_versions(*folder, search);
  add_ids(file.facts, file.entry, &search->ids);  // the file may have other traits by now
  const bool is_moved = !later.empty() && later.back()->fate == Fate::kMoved;
  note_returns((*row)->row, **folder, is_moved, search);
  auto next = is_moved ? later.back()->from : NamePlace();
  for (const auto& trail : view.trails) {
    if (!is_live && next.second.empty() && trail.facts.has_seen(file.facts.self) &&
        trail.facts.is_same_file(file.facts))
      next = trail.facts.place.value_or(next);
  }
  if (!next.second.empty()) {
    search->row = next;
    co_return Unit{};
  }
  // The owner can close only the own file of this host, and no longer the shared version behind it.
  if (const auto& shown_here = (*row)->view; shown_here.own_file && !view.own_file) {
    for (const auto& shown : shown_here.names) limit(search, shown.entry);
    if (shown_here.names.empty()) limit(search, {.mode = file.entry.mode & 0700, .uid = file.entry.uid});
  }
  std::vector<DirectoryId> places;
  for (const auto& shown : view.names) {
    if (is_moved || shown.entry.body || !(is_live ? &shown == &*own : file.matches(shown.facts, shown.entry))) continue;
    limit(search, shown.entry);
    search->ends.emplace_back(search->row, shown.facts);
    if (at.name != kBodyName) places.push_back(at.directory);
    for (const auto& [dot, link] : view.links) places.push_back(link.place.first);
  }
  const bool has_ended = places.empty() && !later.empty() && ends_file(*later.back()) && !later.back()->has_unknown_end;
  if (has_ended) {
    NamePlace last_name;
    for (const auto* record : later) {
      if (ends_file(*record)) limit(search, traits_of(*record).entry);
      if (ends_file(*record) && !record->has_unknown_end)
        search->ends.emplace_back(search->row, traits_of(*record).facts);
      if (!record->from.second.empty()) last_name = record->from;
    }
    if (at.name != kBodyName) {
      places.push_back(at.directory);
      search->endings.push_back(at.directory);
    }
    if (at.name == kBodyName && !last_name.second.empty()) co_return co_await leave_body(search, last_name, least_ns);
  }
  co_return co_await end_in(search, std::move(places));
}

void PresentRights::begin_life(const Return& returned, Search* search) {
  auto facts = facts_of(returned.version);
  if (returned.version.tombstone && !facts.recent.empty()) facts.self = facts.recent.front();
  search->row = moved_to(returned.version).value_or(returned.place);
  search->life = facts.self;
  search->file = {std::move(facts), {.file_id = returned.entry_id}};
  search->is_done = false;
}

Task<Result<Sight>> PresentRights::follow(Search* search, std::int64_t least_ns) {
  const auto first_row = search->row;
  const auto first = search->file.facts;
  std::set<FileId> read;
  std::set<EventId> begun;
  const auto is_settled = [&](const auto& one) {
    const auto tells_all = [&](const auto& end) { return accounts_for(end.first, end.second, one.second); };
    return begun.contains(one.first) || precedes(one.second, first_row, first) ||
           std::ranges::any_of(search->ends, tells_all);
  };
  for (int rows = 0; rows < kMostRowsOfSearch && search->sight != Sight::kNothing; ++rows) {
    auto done = co_await step(search, least_ns);
    if (!done) co_return pass(std::move(done));
    if (!search->is_done) continue;
    if (search->endings.empty()) co_return search->sight;  // the answer rests on no end
    done = co_await read_returns(search, &read);
    if (!done) co_return pass(std::move(done));
    const auto next = std::ranges::find_if_not(search->returns, is_settled);
    if (next == search->returns.end()) co_return search->sight;
    begun.insert(next->first);
    begin_life(next->second, search);
  }
  co_return Sight::kNothing;
}

Task<Result<Sight>> PresentRights::of_file(NamePlace row, Version version, Bytes snapshot,
                                           std::vector<DirectoryId>* endings) {
  // The history in memory may lack the file's last steps.
  for (const bool is_fresh : {false, true}) {
    Search search{row, {facts_of(version), decode_entry(version.value).value_or(Entry{})}, snapshot};
    auto sight = co_await follow(&search, is_fresh ? asked_ns_ : 0);
    *endings = std::move(search.endings);
    if (!sight || *sight != Sight::kNothing) co_return sight;
  }
  co_return Sight::kNothing;
}

}  // namespace kinfs::fs
