#include "fs/restore/wanted.h"

#include <algorithm>

#include "fs/merge/units.h"
#include "fs/past/control.h"
#include "fs/past/saves.h"
#include "fs/past/times.h"
#include "fs/restore/last_removal.h"
#include "fs/restore/rights.h"

namespace kinfs::fs {
namespace {

constexpr std::int64_t kNearNs = 1100 * kMillisecondNs;  // a file that is saved without pause keeps a version a second
constexpr const char* kClosedAbove = "you may not enter a folder above it; its owner can restore it";
constexpr const char* kNoVersion = "the history lacks its version of that time";

class WantedFinder {
 public:
  WantedFinder(PastTree& past, Archive& archive, const settle::RestoreCall& call, const Viewer& user)
      : past_(past), archive_(archive), call_(call), user_(user) {}
  Task<Result<WantedTree>> run();

 private:
  /// A directory on the way to the path. It may have been another one then.
  struct Way {
    std::optional<DirectoryId> then, now;
    std::vector<DirectoryId> removed;  // have had its path too
    bool is_known = true;              // whether it was there then
  };
  Task<Result<Unit>> choose_state();
  Task<Result<std::optional<Thing>>> last_at(const NamePlace& name);
  Task<Result<std::optional<Thing>>> follow(const Way& way, const std::string& name);
  Task<Result<Unit>> enter(Wanted& folder, Way& way, const std::string& name);
  Task<Result<Unit>> pass_through(Wanted& folder, Way& way, const std::string& name);
  Task<Result<std::optional<Thing>>> pass_removed(Way& way, const std::string& name);
  Task<Result<bool>> may_enter(const Thing& folder);
  Task<Result<bool>> has_later_rights(const Wanted& one);
  Task<Result<Unit>> take_path(Wanted& parent, const Way& way, const std::string& name);
  Task<Result<Unit>> judge(Wanted& one, bool is_listed);
  Task<Result<Unit>> pass_over_local(const Wanted& parent, const Thing& local);
  Task<Result<Unit>> fill(Wanted& folder);
  Task<Result<Unit>> take_names(Wanted& folder, DirectoryId id);
  Task<Result<Unit>> take_removed(Wanted& folder, DirectoryId id);
  Task<Result<Unit>> drop_stale_logs(Wanted& folder, const std::map<std::string, Thing>& live);
  void keep_only(const std::string& name, Wanted* parent);
  std::unique_ptr<PastAccessCheck> new_check() const {
    return std::make_unique<PastAccessCheck>(past_.reader(), past_.rows(), user_, asked_ns_);
  }
  bool knows_all_of(const PastFolder& folder) const { return snapshot_ || folder.known_since_ns() <= state_.time_ns; }

  PastTree& past_;
  Archive& archive_;
  const settle::RestoreCall& call_;
  const Viewer& user_;
  const std::int64_t asked_ns_ = past_.env().wall_ns();
  std::unique_ptr<PastAccessCheck> check_ = new_check();
  Archive::State state_;
  std::optional<Snapshot> snapshot_;
  WantedTree out_;
  Removals removals_;
  std::shared_ptr<const PastWay> above_;
  std::set<DirectoryId> filled_;  // a directory has two names while it is being moved
};

Wanted wanted_in(const Wanted& parent, const std::string& name, Thing thing) {
  Wanted out{std::move(thing)};
  if (out.is_directory()) out.path = joined_path(parent.path, name);
  return out;
}

void refuse(Wanted& one) {
  one.obstacle = "you may not read it; its owner can restore it";
  one.is_refused = true;
}

/// If several directories have had one name, the names in all of them come back.
void join(const std::string& name, Wanted one, Wanted* folder) {
  std::vector<std::tuple<std::string, Wanted, Wanted*>> left;
  for (left.emplace_back(name, std::move(one), folder); !left.empty();) {
    auto [own_name, next, parent] = std::move(left.back());
    left.pop_back();
    if (!parent->children.contains(own_name)) {
      parent->children.emplace(own_name, std::move(next));
    } else if (auto& first = parent->children.at(own_name); first.is_directory()) {
      next.unpack_files();
      if (!next.children.empty()) first.unpack_files();
      for (auto& [below, child] : next.children) left.emplace_back(below, std::move(child), &first);
      // No name is empty, so the obstacle of a removed directory is told without stopping the live one.
      next.children.clear();
      if (!next.obstacle.empty()) first.children.emplace("", std::move(next));
    }
  }
}

Task<Result<Unit>> WantedFinder::choose_state() {
  if (call_.has_at_ns()) out_.time_ns = state_.time_ns = call_.at_ns();
  state_.is_removed = !call_.has_at_ns() && !call_.has_snapshot();
  if (!call_.has_snapshot()) co_return Unit{};
  auto found = co_await past_.reader().snapshots().find(past_.views().top_directory(), call_.snapshot());
  if (!found) co_return pass(std::move(found));
  if (!found->is_whole) co_return fail(Errc::kRefused, "that snapshot is unfinished; see `kinfs snapshot list`");
  state_.snapshot = found->key;
  out_.time_ns = found->time_ns;
  snapshot_ = std::move(*found);
  co_return Unit{};
}

/// Returns what the name shows now, or has shown before its removal.
Task<Result<std::optional<Thing>>> WantedFinder::last_at(const NamePlace& name) {
  const Archive::State removed{.is_removed = true};
  auto out = co_await archive_.find(name, kPresent);
  if (out && !*out) out = co_await archive_.find(name, removed);
  co_return out;
}

/// Returns what the name had then. If it had nothing, returns its present file under the name that this had then.
Task<Result<std::optional<Thing>>> WantedFinder::follow(const Way& way, const std::string& name) {
  const NamePlace then{way.then.value_or(DirectoryId{}), name}, now{way.now.value_or(DirectoryId{}), name};
  Result<std::optional<Thing>> out = std::nullopt;
  if (way.then && !state_.is_removed) out = co_await archive_.find(then, state_);
  if (out && !*out && way.now) {
    auto last = co_await last_at(now);
    out = last;
    if (last && *last && !state_.is_removed) out = co_await archive_.before_moves(**last, *out_.time_ns);
    // The modes of a snapshot count only along its own paths.
    if (snapshot_ && out && *out) {
      const auto old = (*out)->place;
      out = std::nullopt;
      if (old.first == way.then) out = co_await archive_.find(old, state_);
    }
  }
  const bool is_beside = out && *out && (*out)->place.first == way.then;
  out_.source =
      out_.source && is_beside ? std::optional(joined_path(*out_.source, (*out)->place.second)) : std::nullopt;
  co_return out;
}

/// Checks that the user may look for `name` in a directory above the path.
Task<Result<Unit>> WantedFinder::enter(Wanted& folder, Way& way, const std::string& name) {
  folder.only.emplace();
  for (const bool is_then : {false, true}) {
    const auto id = is_then ? way.then : way.now;
    if (!id) continue;
    if (is_local(*id)) co_return fail(Errc::kNotFound, kLocalHasNoPast);
    const auto& state = is_then ? state_ : kPresent;
    auto read = co_await archive_.part(*id, name, state);
    if (!read) co_return pass(std::move(read));
    folder.rights = rights_in(**read, *id, state.time_ns);
    if (!Permission(user_, *id, folder.rights.attributes).allows(X_OK)) co_return fail(Errc::kAccess, kClosedAbove);
    if (is_then) way.is_known = !snapshot_ && knows_all_of(**read) && !(*read)->lacks_version(name, state.time_ns);
  }
  co_return Unit{};
}

/// Checks the rights that the directory has now, wherever it is.
Task<Result<bool>> WantedFinder::may_enter(const Thing& folder) {
  if (is_local(folder.id())) co_return true;
  auto read = co_await archive_.part(folder.id(), kOwnRow, kPresent);
  if (!read) co_return pass(std::move(read));
  const auto attributes = rights_in(**read, folder.id(), kNeverNs).attributes;
  PastNode node{.kind = PastNode::Kind::kAt, .entry = {.uid = attributes.uid}, .layers = {{folder.id()}}};
  node.way = std::make_shared<PastWay>(PastWay{folder.id(), folder.place, above_});
  auto sight = co_await check_->sight_of(node);
  if (!sight) co_return pass(std::move(sight));
  co_return *sight != Sight::kNothing&& Permission(user_, folder.id(), attributes).allows(X_OK);
}

/// A folder that was removed and made again may be another directory. Moves Way::removed on, and returns one of them.
Task<Result<std::optional<Thing>>> WantedFinder::pass_removed(Way& way, const std::string& name) {
  auto above = std::exchange(way.removed, {});
  if (way.now) above.push_back(*way.now);
  std::optional<Thing> out;
  for (const auto& id : above) {
    const NamePlace place{id, name};
    auto one = co_await archive_.find(place, state_);
    if (!one) co_return one;
    if (!*one || !(*one)->is_directory() || is_local((*one)->id())) continue;
    auto may = co_await may_enter(**one);
    if (!may) co_return pass(std::move(may));
    if (*may) way.removed.push_back(out.emplace(**one).id());
  }
  co_return out;
}

Task<Result<Unit>> WantedFinder::pass_through(Wanted& folder, Way& way, const std::string& name) {
  auto then = co_await follow(way, name);
  Result<std::optional<Thing>> now = std::nullopt;
  const NamePlace place{way.now.value_or(DirectoryId{}), name};
  if (way.now) now = co_await last_at(place);
  if (!then || !now) co_return pass(std::move(then ? now : then));
  if (state_.is_removed) {
    auto other = co_await pass_removed(way, name);
    if (!other) co_return pass(std::move(other));
    if (!*now) then = now = other;
    if (*now) std::erase(way.removed, (*now)->id());
  }
  const auto id_of = [](const auto& one) {
    return one && one->is_directory() ? std::optional(one->id()) : std::nullopt;
  };
  way.then = id_of(*then);
  way.now = id_of(*now);
  if (!way.then && !way.now) co_return fail(Errc::kNotFound, "the history has no such folder");
  const auto& next = folder.children[name] = wanted_in(folder, name, way.then ? **then : **now);
  auto may = co_await may_enter(next);
  if (!may) co_return pass(std::move(may));
  if (!*may) co_return fail(Errc::kAccess, kClosedAbove);
  above_ = std::make_shared<PastWay>(PastWay{next.id(), next.place, above_});
  co_return Unit{};
}

/// Takes the last name of the path. A database and its logs stand for each other.
Task<Result<Unit>> WantedFinder::take_path(Wanted& parent, const Way& way, const std::string& name) {
  auto found = co_await follow(way, name);
  if (!found) co_return pass(std::move(found));
  const std::string stem(database_of(name)), old_stem(database_of(*found ? (*found)->place.second : name));
  const auto directory = *found ? (*found)->place.first : way.then;
  auto& only = parent.only.emplace();
  only.insert(stem);
  for (const auto* ending : kDatabaseEndings) only.insert(stem + ending);
  if (state_.is_removed) {
    out_.source = call_.path();
    auto done = co_await take_removed(parent, *way.now);
    for (const auto& id : way.removed) {
      if (done) done = co_await take_removed(parent, id);
    }
    co_return done;
  }
  if (!*found && !(way.is_known && call_.is_exact())) co_return fail(Errc::kNotFound, kNoVersion);
  parent.is_complete = way.is_known;
  if (!directory) co_return Unit{};
  auto read = co_await archive_.part(*directory, old_stem, state_);
  if (!read) co_return pass(std::move(read));
  parent.is_complete = knows_all_of(**read);
  if (*found && (*read)->names_at((*found)->place.second, state_.time_ns).size() > 1)
    out_.lines.push_back(restore_line(settle::RestoreLine::NOTE, call_.path(),
                                      "it had a conflict then; restoring its folder brings the other versions back"));
  for (const auto& mate : only) {
    const NamePlace place{*directory, old_stem + mate.substr(stem.size())};
    auto one = found;
    if (mate != name) one = co_await archive_.find(place, state_);
    if (!one) co_return pass(std::move(one));
    if (!*one && (*read)->lacks_version(place.second, state_.time_ns)) parent.children[mate].obstacle = kNoVersion;
    if (!*one || (mate != name && (*one)->is_directory())) continue;
    if ((*one)->is_directory() && is_local((*one)->id())) co_return fail(Errc::kNotFound, kLocalHasNoPast);
    auto& child = parent.children[mate] = wanted_in(parent, mate, **one);
    auto done = co_await judge(child, /*is_listed=*/false);
    if (!done) co_return done;
  }
  co_return Unit{};
}

/// Whether the owner's last version under that name has other rights. No other user may take such a change back.
Task<Result<bool>> WantedFinder::has_later_rights(const Wanted& one) {
  if (one.is_directory() || acts_as(user_, one.entry.uid) || call_.is_for_copy()) co_return false;
  auto read = co_await archive_.part(one.keeper(), one.record->name, kPresent);
  const NamePlace row{one.keeper(), one.record->name};
  if (read) read = co_await past_.reader().snapshots().with_ends(state_.snapshot, row, *read);
  if (!read) co_return pass(std::move(read));
  const auto* last = one.record.get();
  for (const auto& [event, record] : (*read)->versions(one.record->name)) {
    if (record.was_in_row() && record.uid == one.entry.uid && record.version.hlc > last->version.hlc) last = &record;
  }
  auto entry = decode_entry(last->version.value).value_or(one.entry);
  entry.mode = (entry.mode & ~06000U) | (one.entry.mode & 06000U);
  co_return last != one.record.get() && !entry.body && !rights_words(entry, one.entry).empty();
}

/// Applies the checks of the folder .kinfs, and fills a directory.
Task<Result<Unit>> WantedFinder::judge(Wanted& one, bool is_listed) {
  const auto home = one.is_directory() ? one.id() : one.keeper();
  auto reading = one.is_directory() || one.body ? archive_.folder(home, state_) : archive_.part(home, kOwnRow, state_);
  auto read = co_await reading;
  if (!read) co_return pass(std::move(read));
  if (one.record == nullptr) {
    one.obstacle = kNoVersion;
    co_return Unit{};
  }
  const auto went_ns = std::min(one.named->went_ns, one.record->went_ns);
  PastNode node{PastNode::Kind::kFile, one.place.second, one.entry, state_.time_ns, {{home}}};
  node.source = {one.place.first, last_moment(*one.named, *one.record), {home, one.record->name}, one.record->version};
  node.way = above_;
  node.snapshot = state_.snapshot;
  node.is_guarded =
      one.body && one.record->fate != Fate::kLive && one.record->version.hlc < (*read)->linked_at(one.named->version);
  if (one.is_directory()) {
    one.rights = rights_in(**read, home, state_.time_ns);
    const auto time_ns =
        state_.is_removed && went_ns != kNeverNs ? (*read)->removal_began(went_ns) - 1 : state_.time_ns;
    one.mtime_ns = (*read)->mtime_at(time_ns, one.rights.attributes);
    node.kind = PastNode::Kind::kAt;
    node.entry.uid = one.rights.attributes.uid;
    node.way = std::make_shared<PastWay>(PastWay{home, one.place, above_});
  }
  auto may_find = co_await check_->may_find(node, is_listed);
  auto sight = co_await check_->sight_of(node);
  if (!may_find || !sight) co_return tl::unexpected(sight ? may_find.error() : sight.error());
  auto is_changed = co_await has_later_rights(one);
  if (!is_changed) co_return pass(std::move(is_changed));
  const auto rights =
      one.is_directory() ? Permission(user_, home, one.rights.attributes) : Permission(user_, one.entry);
  one.is_secret = !*may_find && is_listed;
  one.is_near = state_.time_ns != kNeverNs && went_ns <= state_.time_ns;
  if (!*may_find || *sight != Sight::kContent ||
      !(rights.acts_as_owner() || rights.allows(one.is_directory() ? R_OK | X_OK : R_OK))) {
    refuse(one);
  } else if (*is_changed) {
    refuse(one);
    one.obstacle = "its owner has changed its permissions since, and can restore it; or use --to";
  } else if (is_too_deep(one.path)) {
    one.obstacle = kTooDeep;
  } else if (one.is_directory()) {
    const auto before = std::exchange(above_, node.way);
    auto done = co_await fill(one);
    above_ = before;
    one.pack_files();
    if (archive_.trim()) check_ = new_check();  // it holds each folder that it has seen
    co_return done;
  } else if (one.is_near && state_.time_ns - went_ns > kNearNs) {
    one.obstacle = kNoVersion;
  } else if (one.record->is_gap()) {
    one.obstacle = "the history had no room for it, or it was forgotten";
  } else if (one.entry.unreadable) {
    one.obstacle = "this release cannot read it; upgrade kinfs on this host";
  } else if (facts_of(one.record->version).writer) {
    auto row = co_await archive_.part(home, one.record->name, state_);
    if (!row) co_return pass(std::move(row));
    one.is_unfinished = is_unfinished(**row, *one.record);
  }
  co_return Unit{};
}

/// Tells of a local folder, if the user could see its name in `parent`.
Task<Result<Unit>> WantedFinder::pass_over_local(const Wanted& parent, const Thing& local) {
  PastNode node{.kind = PastNode::Kind::kAt, .entry = {.uid = parent.rights.attributes.uid}, .way = above_};
  node.layers.push_back({local.place.first});
  node.source = {local.place.first, last_moment(*local.named, *local.named)};
  auto may_find = co_await check_->may_find(node, !parent.only);
  if (!may_find) co_return pass(std::move(may_find));
  if (!*may_find) co_return Unit{};
  const auto path = joined_path(parent.path, local.place.second);
  if (!state_.is_removed) {
    out_.lines.push_back(restore_line(settle::RestoreLine::NOTE, path, kLocalHasNoPast));
  } else if (local.named->fate != Fate::kLive) {
    removals_.local_folders[path] = std::max(removals_.local_folders[path], local.named->went_ns);
  }
  co_return Unit{};
}

Task<Result<Unit>> WantedFinder::fill(Wanted& folder) {
  const auto is_it = [&](const DirectoryName& step) { return step.place.first == folder.id(); };
  if (snapshot_ && std::any_of(snapshot_->way.begin(), snapshot_->way.end() - 1, is_it))
    co_return fail(Errc::kRefused, "the snapshot has only a part of this folder; `kinfs snapshot list` shows which");
  if (!filled_.insert(folder.id()).second) co_return Unit{};
  auto taking = state_.is_removed ? take_removed(folder, folder.id()) : take_names(folder, folder.id());
  co_return co_await taking;
}

Task<Result<Unit>> WantedFinder::take_names(Wanted& folder, DirectoryId id) {
  auto read = co_await archive_.folder(id, state_);
  auto all = co_await archive_.all(id, state_);
  if (!read || !all) co_return tl::unexpected(read ? all.error() : read.error());
  folder.is_complete = knows_all_of(**read);
  if (!snapshot_) removals_.known_since_ns = std::max(removals_.known_since_ns, (*read)->known_since_ns());
  std::set<std::string> rows;
  for (auto& named : *all) {
    rows.insert(named.second.named->name);
    if (named.second.is_directory() && is_local(named.second.id())) {
      auto told = co_await pass_over_local(folder, named.second);
      if (!told) co_return told;
      continue;
    }
    auto& child = folder.children[named.first] = wanted_in(folder, named.first, std::move(named.second));
    auto done = co_await judge(child, /*is_listed=*/true);
    if (!done) co_return done;
  }
  const bool is_owner = Permission(user_, id, folder.rights.attributes).acts_as_owner();
  for (const auto& [name, versions] : (*read)->rows()) {
    if (name.empty() || rows.contains(name) || !(*read)->lacks_version(name, state_.time_ns)) continue;
    folder.children[name].obstacle = kNoVersion;
    folder.children[name].is_secret = !is_owner && (*read)->names_at(name, kNeverNs).empty();
  }
  co_return Unit{};
}

Task<Result<Unit>> WantedFinder::take_removed(Wanted& folder, DirectoryId id) {
  auto live = co_await archive_.some(id, folder.only, kPresent);
  auto gone = co_await archive_.some(id, folder.only, state_);
  auto read = co_await archive_.part(id, kOwnRow, kPresent);
  if (!read || !live || !gone) co_return tl::unexpected(!read ? read.error() : live ? gone.error() : live.error());
  if (!folder.only) removals_.known_since_ns = std::max(removals_.known_since_ns, (*read)->known_since_ns());
  for (const auto* all : std::array{&*live, &*gone}) {
    for (const auto& named : *all) {
      const auto& name = named.first;
      auto one = wanted_in(folder, name, named.second);
      if (one.is_directory() && is_local(one.id())) {
        auto told = co_await pass_over_local(folder, one);
        if (!told) co_return told;
        continue;
      }
      if (all == &*gone) removals_.times_ns.push_back(one.named->went_ns);
      if (live->contains(name) && !(one.is_directory() && live->at(name).is_directory())) continue;
      if (all == &*gone && one.is_directory() && !folder.only) {
        auto own = co_await archive_.folder(one.id(), kPresent);
        if (!own) co_return pass(std::move(own));
        const auto& place = (*own)->place();
        if (place.now() != nullptr && !place.is_at(id, one.named->name)) continue;  // it came back, and was moved
      }
      auto done = co_await judge(one, !folder.only);
      if (!done) co_return done;
      if (all == &*gone || !one.is_refused) join(name, std::move(one), &folder);
    }
  }
  // A repository that has lost a name at its top is not in use: its removal was interrupted.
  const auto has = [&](const std::string& name) { return live->contains(name); };
  const auto is_lost = [&](const char* name) { return gone->contains(name) && !has(name); };
  if (!folder.only && folder.named != nullptr && folder.named->fate == Fate::kLive &&
      is_repository(folder.place.second, has) &&
      std::ranges::none_of(std::array{"HEAD", "config", "objects", "refs", "store"}, is_lost))
    removals_.repositories.insert(id);
  co_return co_await drop_stale_logs(folder, *live);
}

/// SQLite would apply such a log to a database that has gone on without it.
Task<Result<Unit>> WantedFinder::drop_stale_logs(Wanted& folder, const std::map<std::string, Thing>& live) {
  std::set<std::string> stale;
  for (auto& named : folder.children) {
    auto& log = named.second;
    const std::string stem(database_of(named.first));
    if (stem == named.first) continue;
    if (live.contains(stem) && is_logged_database(live.at(stem), log)) stale.insert(named.first);
    const auto found = folder.children.find(stem);
    if (found == folder.children.end() || found->second.record == nullptr || !is_logged_database(found->second, log))
      continue;
    const auto& database = found->second;
    auto read = co_await archive_.part(database.keeper(), database.record->name, kPresent);
    if (!read) co_return pass(std::move(read));
    log.is_log = true;
    log.is_stale = !is_log_of(log, database, (*read)->versions(database.record->name));
  }
  for (const auto& name : stale) folder.children.erase(name);
  co_return Unit{};
}

/// Leaves the name that was asked for, and the rest of its database. A repository that is named counts like any folder.
void WantedFinder::keep_only(const std::string& name, Wanted* parent) {
  const auto own = parent->children.find(name);
  if (own == parent->children.end()) return parent->children.clear();
  removals_.repositories.erase(own->second.id());
  const bool is_log = own->second.is_log;
  std::erase_if(parent->children, [&](const auto& one) { return one.first != name && !one.second.is_log && !is_log; });
}

Task<Result<WantedTree>> WantedFinder::run() {
  const auto top = past_.views().top_directory();
  if (is_too_deep(call_.path())) co_return fail(Errc::kRefused, kTooDeep);
  const auto names = names_in_path(call_.path());
  auto* folder = &out_.top;
  folder->entry = {.type = FileType::kDirectory, .directory_id = top};
  out_.source.emplace();
  Way way{top, top};
  auto done = co_await choose_state();
  for (std::size_t depth = 0; done; ++depth) {
    const auto name = names.empty() ? "" : names[depth];
    done = co_await enter(*folder, way, name);
    if (!done || depth + 1 >= names.size()) break;
    done = co_await pass_through(*folder, way, name);
    if (done) folder = &folder->children.at(name);
  }
  if (done && !names.empty()) done = co_await take_path(*folder, way, names.back());
  if (done && names.empty()) {
    folder->only.reset();
    if (!Permission(user_, top, folder->rights.attributes).allows(R_OK))
      co_return fail(Errc::kAccess, "you may not read it");
    done = co_await fill(*folder);
  }
  if (!done) co_return pass(std::move(done));
  const auto known_ns = removals_.known_since_ns;
  bool may_lack = known_ns > state_.time_ns;
  if (state_.is_removed) {
    removals_.now_ns = past_.env().wall_ns();
    removals_.call = &call_;
    if (folder->only) keep_only(names.back(), folder);
    may_lack = keep_last_removal(removals_, &out_);
    if (out_.top.children.empty() && removals_.local_folders.empty())
      co_return fail(Errc::kNotFound, "nothing was removed");
  }
  if (may_lack) {
    const auto since = known_ns == kNeverNs ? "is off" : "is complete only since " + local_time(known_ns);
    out_.lines.push_back(
        restore_line(settle::RestoreLine::MISSING, call_.path(), "it may have had more names: the history " + since));
  }
  co_return std::move(out_);
}

}  // namespace

WantedNames::~WantedNames() {
  std::vector<map> left;
  for (map next = std::move(static_cast<map&>(*this));; left.pop_back()) {
    for (auto& [name, one] : next) {
      if (!one.children.empty()) left.emplace_back().swap(one.children);
    }
    if (left.empty()) return;
    next = std::move(left.back());
  }
}

bool is_too_deep(const std::string& path) {
  constexpr std::int64_t kMostLevelsTimesBytes = 50'000'000;
  return std::ranges::count(path, '/') * std::ssize(path) > kMostLevelsTimesBytes;
}

settle::RestoreLine restore_line(settle::RestoreLine::Kind kind, const std::string& path, const std::string& words) {
  settle::RestoreLine out;
  out.set_kind(kind);
  out.set_path(path);
  if (!words.empty()) out.set_words(words);
  return out;
}

Task<Result<WantedTree>> find_wanted(PastTree& past, Archive& archive, const settle::RestoreCall& call,
                                     const Viewer& user) {
  WantedFinder finder(past, archive, call, user);
  co_return co_await finder.run();
}

}  // namespace kinfs::fs
