#include "fs/mend/mender.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "fs/format/facts.h"
#include "fs/format/keys.h"
#include "fs/merge/forks.h"
#include "fs/merge/on_top.h"
#include "fs/rows/folder_way.h"
#include "fs/rows/orphan_rows.h"
#include "fs/rows/own_rows.h"

namespace kinfs::fs {
namespace {

constexpr std::size_t kMostAtOnce = 64;
constexpr std::size_t kMostSettled = 50'000;
constexpr std::int64_t kMostMakingMs = 10'000;

/// When the directory came to the name: 0 if it was made there.
Hlc moved_at(const Facts& name) { return name.origin == Facts::Origin::kContinued ? name.self.hlc : name.placed; }

const Shown* name_of(const RowState& row, const DirectoryId& id) {
  const auto& names = row.view.names;
  const auto it = std::find_if(names.begin(), names.end(), [&](const Shown& shown) {
    return shown.entry.type == FileType::kDirectory && !shown.entry.unreadable && shown.entry.directory_id == id;
  });
  return it == names.end() ? nullptr : &*it;
}

/// Whether the row has a version of the directory's name with an audience that passes `test`.
template <class Test>
bool has_audience(const RowState& row, const DirectoryId& id, Test test) {
  const auto* shown = name_of(row, id);
  return shown != nullptr &&
         std::ranges::any_of(shown->dots, [&](const Dot& dot) { return test(audience_of(*row.row.find(dot))); });
}

/// Returns the hosts for which `one`, a name of the row `name`, keeps a removed directory. A file keeps it for all.
Audience hosts_behind(std::string_view name, const Shown& one) {
  if (const auto holder = name == kHoldersName ? holder_in(one.version) : std::nullopt) return {*holder};
  if (is_own_top(one.entry.directory_id) && one.entry.own_host != kAllHosts) return {one.entry.own_host};
  return audience_of(one.version);
}

/// Returns the members that show a name of a row with own files. Each shows its own layer, or else the shared one.
Audience hosts_that_show(const Row& row, std::string_view name, const std::vector<ReadingHost>& members) {
  Audience out;
  for (const auto& member : members) {
    if (!view_of(row, name, member.name, member.id).names.empty()) out.insert(member.id);
  }
  return out;
}

/// Returns when a program removed the row's name last; 0 if that is not known.
Hlc removed_at(const RowState& row) {
  Hlc out;
  for (const auto& version : row.row.versions) {
    if (facts_of(version).is_removal) out = std::max(out, version.hlc);
  }
  return out;
}

/// Whether a row that has led to the directory neither does so now, nor says where it went.
bool has_lost(const Row& row, const DirectoryId& id) {
  const auto digest = content_digest({.type = FileType::kDirectory, .directory_id = id});
  return !row.empty() && std::ranges::none_of(row.versions, [&](const Version& version) {
    if (version.tombstone) return moved_to(version) && facts_of(version).last_content == digest;
    if (!may_be_directory(version.value)) return false;
    const auto entry = decode_entry(version.value);
    return !entry || entry->directory_id == id;
  });
}

/// Takes over what the names say: a mount may have died before it noted a move or a removal, and old data
/// may have no such note.
void learn(const DirectoryId& id, const std::map<RowId, RowPtr>& names, DirectoryPlace& place) {
  for (const auto& [at, row] : names) {
    const auto* shown = name_of(*row, id);
    if (shown == nullptr) continue;
    if (place.life.changed == kNeverNamed && shown->facts.origin != Facts::Origin::kRenewed)
      place.life = {shown->version.hlc, 0, false};
    if (place.is_at(at.directory, at.name)) continue;
    const auto clock = moved_at(shown->facts);
    const auto* now = place.now();
    if (clock == Hlc{} || (now != nullptr && clock <= now->clock)) continue;
    if (const auto& from = shown->facts.place; from && now == nullptr) place.add({Hlc{}, from->first, from->second});
    place.add({clock, at.directory, at.name});
  }
  if (place.moves.empty() && names.size() == 1 && has_lost(names.begin()->second->row, id)) {
    const auto& [at, row] = *names.begin();
    place.add({Hlc{}, at.directory, at.name});
    // Without a marker it may have moved as well. Any name that turns up overrules such a removal.
    if (row->row.is_live() || removed_at(*row) == Hlc{}) place.life = {kNeverNamed, 0, true};
  }
  const auto* now = place.now();
  if (now == nullptr || place.life.removed) return;
  const auto at = names.find({now->parent, now->name});
  if (at == names.end() || name_of(*at->second, id) != nullptr) return;
  auto removed = removed_at(*at->second);
  // Something else has taken the name, so the directory was removed before.
  if (const auto* other = at->second->view.plain()) removed = std::max(removed, other->version.hlc);
  if (removed > std::max(now->clock, place.life.changed)) place.life = {removed, 0, true};
}

/// Sends a directory whose moves are all void to the top. Old data may lack its earlier place.
void give_a_place(DirectoryPlace* place) {
  if (place->now() == nullptr && !place->moves.empty()) place->add({Hlc{}, root_directory(), place->moves.back().name});
}

/// Makes the move that has closed a loop void. It stays so.
void make_void(const Move& latest, DirectoryPlace* place) {
  place->void_moves.push_back(latest.clock);
  std::sort(place->void_moves.begin(), place->void_moves.end());
  give_a_place(place);
}

bool may_need_mending(const Row& file) {
  return LateFiles::may_concern(file) || !collisions_in(file).empty() || has_own_files(file);
}

}  // namespace

void Mender::saved(const Batch& batch) {
  for (const auto& [key, row] : batch.rows) {
    if (key.volume != volume_) continue;
    if (row.is_live()) look_at_orphans(key);
    const auto id = directory_of(key.partition_key);
    if (!id) continue;
    // Nearly all rows end here, so it costs little: a partition, for one, takes an MD5.
    const auto turn = [&, this] { return host_.turn(partition_of(key.volume, key.partition_key)); };
    const auto name = name_of(key.sort_key);
    if (name.empty()) {
      if (key.sort_key != place_key()) continue;
      settled_.erase(*id);
      look_at(*id, turn());
      continue;
    }
    if (is_of_interest(*id)) look_at(*id, turn());
    const RowId at{*id, std::string(name)};
    if (may_need_mending(row)) look_at_file(at, turn());
    if (const auto database = database_beside(at); database && row.is_live()) look_at_file(*database, turn());
    const auto names = directories_in(row);
    tell_units(at, row, names);
    for (const auto& one : names) look_at_name(one.id, at);
  }
}

/// Row `at` leads to the directory, or has done so.
void Mender::look_at_name(const DirectoryId& id, const RowId& at) {
  const auto turn = host_.turn(partition_of(volume_, partition_key(at.directory)));
  if (turn) names_[id].insert(at);
  look_at(id, turn);
}

std::vector<Mender::Named> Mender::directories_in(const Row& row) {
  std::vector<Named> out;
  for (const auto& version : row.versions) {
    if (version.tombstone || !may_be_directory(version.value)) continue;
    const auto entry = decode_entry(version.value);
    if (!entry || entry->type != FileType::kDirectory) continue;
    const auto facts = facts_of(version);
    out.push_back({entry->directory_id, facts.self, moved_at(facts) != Hlc{}});
  }
  return out;
}

/// A move may be taken back after the directory's own row has learned of it, and then no row says whose name has gone.
/// The same holds after a removal that a power cut or a full disk has kept out of that row.
void Mender::changing(const RowKey& key, const Row& before, const Row& after) {
  const auto parent = key.volume == volume_ ? directory_of(key.partition_key) : std::nullopt;
  const auto name = name_of(key.sort_key);
  if (!parent || name.empty()) return;
  for (const auto& one : directories_in(before)) {
    const auto is_trace = [&save = one.save](const Version& version) {
      const auto facts = facts_of(version);
      return version.event == save.event || (facts.origin == Facts::Origin::kContinued && facts.has_seen(save));
    };
    const RowId at{*parent, std::string(name)};
    const bool is_lost = has_lost(after, one.id);
    if (is_lost || (one.was_moved && std::ranges::none_of(after.versions, is_trace))) look_at_name(one.id, at);
    if (!is_lost || host_.store().get({volume_, partition_key(one.id), place_key()}).value_or(Row()).is_live())
      continue;
    // The owners may never see the name, if it was made and removed while they were out of reach.
    const auto is_own = [this](const Version& version) { return host_.has_made(version); };
    if (!names_.contains(one.id) && std::ranges::none_of(after.versions, is_own)) continue;
    host_.remember_lost_name(one.id, at);
    found_lost_name(one.id, at);
  }
}

void Mender::found_lost_name(const DirectoryId& id, const RowId& at) {
  names_[id].insert(at);
  look_at(id, host_.turn(partition_of(volume_, partition_key(at.directory))).value_or(1));
}

void Mender::tell_units(const RowId& at, const Row& row, const std::vector<Named>& names) {
  std::vector<DirectoryId> directories;
  directories.reserve(names.size());
  for (const auto& one : names) directories.push_back(one.id);
  units_.saw(at, row, directories);
}

/// Whether a name that is made or removed in the directory may change whether the directory is there.
bool Mender::is_of_interest(const DirectoryId& id) {
  if (settled_.contains(id)) return false;
  const auto row = host_.store().get({volume_, partition_key(id), place_key()});
  if (!row) return true;
  const auto life = merge_places(*row).life;
  if (life.removed || life.mended != 0) return true;
  if (settled_.size() >= kMostSettled) settled_.clear();
  settled_.insert(id);
  return false;
}

void Mender::look_at(const DirectoryId& id, std::optional<std::size_t> turn) {
  if (turn) directories_.changed(id, env_.mono_ms(), *turn);
}

void Mender::look_at_file(const RowId& at, std::optional<std::size_t> turn) {
  if (turn && left_out_ != LeftOut::kLateFiles) files_.changed(at, env_.mono_ms(), *turn);
}

/// A host that owns no copy takes the second turn: it may be away from the owners for weeks.
void Mender::look_at_orphans(const RowKey& key) {
  if (!orphaned_name(key)) return;
  orphans_.changed(key, env_.mono_ms(), host_.turn(partition_of(key.volume, key.partition_key)).value_or(1));
}

/// Returns false if the row is to be looked at again. The repair of a damaged row is a save.
Task<bool> Mender::retire(RowKey key) {
  auto row = host_.store().get(key).value_or(Row{});
  if (!row.is_live()) co_return true;
  const auto done = co_await retire_orphans(rows_, std::move(key), std::move(row));
  co_return done.has_value();
}

/// Returns false if the row is to be looked at again. It does nothing unless this host has all directories above: any
/// of them may have a rule that still holds.
Task<bool> Mender::share_own_files(RowId at) {
  auto way = walk_up(at.directory, [this](const DirectoryId& id) { return last_of(host_.names_of(id)); });
  if (!way.is_whole()) co_return true;
  way.folders.emplace(way.folders.begin(), way.top, "");
  std::vector<std::pair<LocalRules, std::string>> above;
  for (auto path = at.name; !way.folders.empty(); way.folders.pop_back()) {
    const auto own = host_.store().get({volume_, partition_key(way.folders.back().first), Bytes()});
    if (!own) co_return true;
    above.emplace_back(merge_attributes(*own).local_rules, path);
    path.insert(0, way.folders.back().second + '/');
  }
  const auto has_ended_rule = [](const auto& one) { return one.first.last_end_of_files() != Hlc{}; };
  if (std::ranges::none_of(above, has_ended_rule)) co_return true;
  const RulingFor ruling_for = [&above](NodeId host) {
    FileRuling out;
    for (const auto& [rules, path] : above) rules.judge_file(path, host, &out);
    return out;
  };
  const auto row = co_await rows_.row(at, Freshness::kNow);
  if (!row) co_return false;
  const auto is_done = co_await end_own_files(rows_, at, *row, ruling_for);
  co_return is_done.value_or(false);
}

/// Versions that collide cannot be shown as siblings as they are: no put could remove one of them and keep the other.
/// Returns false if the row is to be looked at again.
Task<bool> Mender::mend_file(RowId at) {
  const auto stored = host_.store().get({volume_, partition_key(at.directory), sort_key(at.name)});
  if (!stored || collisions_in(*stored).empty() || left_out_ == LeftOut::kCollisions) {
    bool is_done = true;
    if (stored && has_own_files(*stored) && left_out_ != LeftOut::kOwnFiles) is_done = co_await share_own_files(at);
    if (is_done) is_done = co_await late_files_.mend(std::move(at));
    co_return is_done;
  }
  std::vector<RowChange> changes(1);
  auto& put = changes.front().put;
  std::vector<Dot> dots;
  auto clock = std::max(client_.next_hlc(), stored->latest());
  for (const auto* version : collisions_in(*stored)) {
    if (!host_.may_renumber(*version)) co_return true;
    ++clock.value;
    dots.push_back(version->dot);
    put.add.push_back(renumbered(*version, client_.next_event(), clock, /*tells_fork=*/true));
  }
  put.sort_key = sort_key(at.name);
  put.base = superseding(*stored, dots);
  (void)co_await rows_.put(at.directory, std::move(changes), /*sync=*/true);  // the next look shows a failure
  co_return false;
}

bool Mender::may_concern(const RowKey& key, const Row& row) {
  if (orphaned_name(key)) return row.is_live();
  if (row.versions.empty() || !directory_of(key.partition_key)) return false;
  return name_of(key.sort_key).empty() ? key.sort_key == place_key() : may_need_mending(row);
}

void Mender::found(const RowKey& key, const Row& row) {
  look_at_orphans(key);
  const auto id = directory_of(key.partition_key);
  if (!id) return;
  const auto turn = host_.turn(partition_of(key.volume, key.partition_key));
  if (key.sort_key == place_key()) look_at(*id, turn);
  const RowId at{*id, std::string(name_of(key.sort_key))};
  if (at.name.empty()) return;
  if (may_need_mending(row)) look_at_file(at, turn);
  tell_units(at, row, directories_in(row));
}

void Mender::tick() {
  rows_.tick();
  units_.tick();
  for (const auto& id : directories_.take_due(env_.mono_ms(), kMostAtOnce)) {
    auto names = names_.extract(id);
    const auto known = names ? std::move(names.mapped()) : std::set<RowId>();
    spawn(mend(id, known), [this, id, known](bool done) {
      if (!done) names_[id].insert(known.begin(), known.end());
      if (!names_.contains(id)) host_.forget_lost_name(id);
      directories_.ended(id, done, env_.mono_ms());
    });
  }
  for (const auto& key : orphans_.take_due(env_.mono_ms(), kMostAtOnce)) {
    spawn(retire(key), [this, key](bool done) { orphans_.ended(key, done, env_.mono_ms()); });
  }
  for (const auto& at : files_.take_due(env_.mono_ms(), kMostAtOnce)) {
    spawn(mend_file(at), [this, at](bool done) { files_.ended(at, done, env_.mono_ms()); });
  }
}

Task<bool> Mender::mend(DirectoryId id, std::set<RowId> names) {
  // The place keeps only the last kMostMoves moves, so it may have forgotten a name that another host has given.
  for (auto& at : host_.names_of(id)) names.insert(std::move(at));
  auto found = co_await look(id, names);
  if (!found) co_return false;
  if (!found->is_wrong(id)) {
    making_.erase(id);
    co_return true;
  }
  // A program may be about to make, move or remove it, and this host may not have heard of everything.
  for (const auto& [at, row] : found->names) names.insert(at);
  host_.ask_others(true);
  auto sure = co_await look(id, names);
  host_.ask_others(false);
  if (!sure || is_being_made(*sure, id)) co_return false;
  making_.erase(id);
  co_return co_await correct(id, std::move(*sure));
}

bool Mender::Directory::is_right(const RowId& at) const {
  return !place.life.removed && place.is_at(at.directory, at.name);
}

bool Mender::Directory::is_wrong_at(const RowId& at, const DirectoryId& id) const {
  const auto& row = *names.at(at);
  return is_right(at) != (name_of(row, id) != nullptr) ||
         has_audience(row, id, [this](const Audience& one) { return one != audience; });
}

bool Mender::Directory::is_wrong(const DirectoryId& id) const {
  return loop || place != known.place || !spent.empty() ||
         std::ranges::any_of(names, [&](const auto& name) { return is_wrong_at(name.first, id); });
}

bool Mender::Directory::comes_back(const DirectoryId& id) const {
  // A directory that a program has made needs no new name.
  if (place.life.removed || (place.life.changed != known.place.life.changed && known.place.life.changed == kNeverNamed))
    return false;
  return known.place.life.removed || std::any_of(place.moves.begin(), place.moves.end(), [&](const Move& move) {
           const auto name = names.find({move.parent, move.name});
           const bool is_void = *place.now() < move;
           return is_void && name != names.end() && !is_right(name->first) && name_of(*name->second, id) != nullptr;
         });
}

/// mkdir(2) says that a directory is there again before it puts the name. Until then, there may be one for other hosts.
bool Mender::is_being_made(const Directory& directory, const DirectoryId& id) {
  const auto& life = directory.place.life;
  const auto* now = directory.place.now();
  const auto at = now == nullptr ? directory.names.end() : directory.names.find({now->parent, now->name});
  const bool has_no_name = at != directory.names.end() && !directory.has_shared_names &&
                           !has_audience(*at->second, id, [](const Audience& one) { return one.empty(); });
  if (life.removed || life.mended != 0 || !has_no_name || life.changed <= now->clock) return false;
  const auto it = making_.try_emplace(id, life.changed, env_.mono_ms()).first;
  if (it->second.first != life.changed) it->second = {life.changed, env_.mono_ms()};
  return env_.mono_ms() - it->second.second < kMostMakingMs;
}

/// Reads the names of the directory's place that it lacks, and turns to the layer in which its entries lie.
Task<Result<Unit>> Mender::read_names(const DirectoryId& id, Directory* directory) {
  for (const auto& move : directory->place.moves) {
    const RowId at{move.parent, move.name};
    if (directory->names.contains(at)) continue;
    auto row = co_await rows_.row(at, Freshness::kNow);
    if (!row) co_return pass(std::move(row));
    directory->names.emplace(at, std::move(*row));
  }
  if (is_local_top(id)) {
    auto own = co_await rows_.directory(id, Freshness::kNow);
    if (!own) co_return pass(std::move(own));
    directory->own_host = std::max(directory->own_host, own->attributes.own_host);
  }
  for (const auto& [at, row] : directory->names) {  // an entry may arrive before the attributes
    for (const auto& one : row->view.unseen) {
      if (one.entry.directory_id == id) directory->own_host = one.entry.own_host;
    }
  }
  for (auto& [at, row] : directory->names) {
    auto state = std::make_shared<RowState>(*row);
    state->view = view_of(state->row, at.name, {}, directory->own_host);
    row = std::move(state);
  }
  co_return Unit{};
}

/// Decides whether a directory that was removed is there, and for which hosts.
Task<Result<Unit>> Mender::look_inside(DirectoryId id, Directory* directory) {
  auto& life = directory->place.life;
  const bool was_removed = life.removed || life.mended != 0;
  const auto is_for_some = [&](const auto& name) {
    return has_audience(*name.second, id, [](const Audience& one) { return !one.empty(); });
  };
  if (!was_removed && std::ranges::none_of(directory->names, is_for_some)) co_return Unit{};
  const auto members = host_.members();
  if (members.empty()) co_return fail(Errc::kUnavailable, "this host does not know the members yet");
  Audience hosts;
  Bytes from;
  for (bool more = true; more;) {
    auto page = co_await rows_.scan(id, std::move(from), Moment{});
    if (!page) co_return pass(std::move(page));
    for (const auto& [name, row] : page->rows) {
      if (has_own_files(row->row)) {
        auto showing = hosts_that_show(row->row, name, members);
        if (was_removed && showing.empty() && view_of(row->row, name).unseen.empty())
          directory->spent.emplace(RowId{id, name}, row);
        hosts.merge(showing);
        continue;
      }
      if (directory->has_shared_names || !row->row.is_live()) continue;
      for (const auto& one : view_of(row->row, name).names_of_all_hosts()) {
        auto behind = hosts_behind(name, one);
        directory->has_shared_names |= behind.empty();
        hosts.merge(behind);
      }
    }
    more = !page->complete && !directory->has_shared_names;
    from = std::move(page->next);
  }
  if (!was_removed) co_return Unit{};
  const bool is_needed = directory->has_shared_names || !hosts.empty();
  if (is_needed == life.removed) life = {life.changed, life.mended + 1, !life.removed};
  if (!directory->has_shared_names && !is_own_top(id) && hosts.size() <= kLargestAudience)
    directory->audience = std::move(hosts);
  co_return Unit{};
}

/// Finds how the directory is, and how it is to be. Reads the names first: a program that makes one says before that
/// the directory is there.
Task<Result<Mender::Directory>> Mender::look(DirectoryId id, std::set<RowId> names) {
  Directory out;
  for (const auto& at : names) {
    auto row = co_await rows_.row(at, Freshness::kNow);
    if (!row) co_return pass(std::move(row));
    out.names.emplace(at, std::move(*row));
  }
  auto known = co_await rows_.place(id);
  if (!known) co_return pass(std::move(known));
  out.known = std::move(*known);
  out.place = out.known.place;
  auto read = co_await read_names(id, &out);
  if (!read) co_return pass(std::move(read));
  learn(id, out.names, out.place);
  give_a_place(&out.place);
  if (out.place.now() == nullptr) co_return Directory{};  // it is where it was made
  // A directory that goes back to its first place may close another loop there.
  const bool has_moved = out.place.now()->clock != Hlc{} || !out.place.void_moves.empty();
  if (has_moved && left_out_ != LeftOut::kLoops) {
    auto loop = co_await find_loop(id, *out.place.now());
    if (!loop) co_return pass(std::move(loop));
    if (*loop && (*loop)->moved == id) make_void((*loop)->latest, &out.place);
    if (*loop && (*loop)->moved != id) out.loop = std::move(*loop);
  }
  if (left_out_ != LeftOut::kBringBack) {
    read = co_await look_inside(id, &out);
    if (!read) co_return pass(std::move(read));
  }
  read = co_await read_names(id, &out);
  if (!read) co_return pass(std::move(read));
  if (is_own_top(id) && out.own_host == kAllHosts) co_return Directory{};  // all hosts would show a new name
  if (left_out_ == LeftOut::kNames) out.names.clear();
  co_return out;
}

/// Puts the name of a directory that comes back anew, if it is still there: its removal may be on its way, and says
/// nothing that would make a mender look again. Returns false if that cannot be done now.
Task<bool> Mender::renew_name(DirectoryId id, const Directory* directory) {
  const auto* now = directory->place.now();
  const auto name = directory->names.find({now->parent, now->name});
  if (name == directory->names.end() || name_of(*name->second, id) == nullptr) co_return true;
  std::vector<RowChange> rows;
  rows.push_back(new_name(id, *directory));
  const auto done = co_await rows_.put_over_known(now->parent, std::move(rows));
  co_return done && !done->empty();
}

/// Returns false if something is still to be done.
Task<bool> Mender::correct(DirectoryId id, Directory directory) {
  if (directory.loop) {
    auto& [latest, moved, state] = *directory.loop;
    auto place = state.place;
    make_void(latest, &place);
    auto done = co_await rows_.put_place(moved, std::move(state), std::move(place));
    if (!done) co_return false;
  }
  for (const auto& [at, row] : directory.spent) {
    const auto is_removed = co_await remove_own_files(rows_, at, row);
    if (!is_removed.value_or(false)) co_return false;
  }
  const bool comes_back = directory.comes_back(id);
  if (comes_back) {
    const bool is_renewed = co_await renew_name(id, &directory);
    if (!is_renewed) co_return false;
  }
  if (directory.place != directory.known.place) {
    auto done = co_await rows_.put_place(id, directory.known, directory.place);
    if (!done) co_return false;
  }
  const auto* now = directory.place.now();
  for (const auto& [at, row] : directory.names) {
    const auto* shown = name_of(*row, id);
    const bool is_right = directory.is_right(at);
    if (!directory.is_wrong_at(at, id) || (is_right && shown != nullptr && comes_back)) continue;
    std::vector<RowChange> rows;
    rows.push_back(is_right ? new_name(id, directory)
                            : rows_.removal(row, at.name, *shown, RowId{now->parent, now->name}));
    auto done = co_await rows_.put_over_known(at.directory, std::move(rows));
    if (!done || done->empty()) co_return false;  // a program has just changed it
  }
  co_return true;
}

/// Returns the loop that the directory is in since its move `now`; nullopt if there is none that a move has closed.
Task<Result<std::optional<Mender::Loop>>> Mender::find_loop(DirectoryId id, Move now) {
  Loop loop{now, id, {}};
  DirectoryId above = now.parent;
  for (std::size_t depth = 0; above != id; ++depth) {
    if (is_top(above) || depth == kDeepestFolder) co_return std::nullopt;
    auto known = co_await rows_.place(above);
    if (!known) co_return pass(std::move(known));
    const auto* move = known->place.now();
    if (move == nullptr) co_return std::nullopt;  // nothing was ever moved below it
    const auto next = move->parent;
    if (loop.latest < *move) loop = {*move, above, std::move(*known)};
    above = next;
  }
  if (loop.latest.clock == Hlc{}) co_return std::nullopt;
  co_return loop;
}

RowChange Mender::new_name(const DirectoryId& id, const Directory& directory) {
  const auto& now = *directory.place.now();
  const auto& row = directory.names.at({now.parent, now.name});
  Entry entry;
  entry.type = FileType::kDirectory;
  entry.directory_id = id;
  entry.own_host = directory.own_host;
  const auto* earlier = name_of(*row, id);
  entry = entry_on_top(std::move(entry), &row->view, earlier);
  const auto dots = superseded_by_write(row->view, earlier);
  auto version = rows_.version(row, dots, nullptr, entry, {.kind = Step::Kind::kRenewal, .placed = now.clock});
  set_audience(directory.audience, &version);
  return rows_.row_put(row, now.name, dots, std::move(version));
}

}  // namespace kinfs::fs
