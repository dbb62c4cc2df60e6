#include "fs/restore/restore.h"

#include <algorithm>
#include <span>

#include "fs/files/content_check.h"
#include "fs/restore/plan.h"
#include "fs/restore/rights.h"

namespace kinfs::fs {
namespace {

constexpr std::size_t kStepsAtOnce = 32;
constexpr std::int64_t kRestoreCallMs = 200;
constexpr std::int64_t kPlanKeptMs = 600'000;
constexpr std::size_t kMostPlansOfUser = 64;
constexpr std::size_t kMostStampBytes = 1 << 20;
constexpr std::size_t kMostFetchedBytes = 256 << 20;
constexpr std::uint64_t kBytesCheckedForPlan = 64 << 20;  // a dry run must not take as long as reading all files

using StepKind = RestoreStep::Kind;

bool is_silence(const Error& error) { return error.code == Errc::kTimeout; }

}  // namespace

class Restores::Run {
 public:
  Run(Filesystem& files, PastTree& past, Viewer user)
      : files_(files), shared_(files.shared()), reviver_(files.reviver()), past_(past), user_(std::move(user)) {}
  Task<Result<settle::Restoring>> plan(settle::RestoreCall call, OwnerWords owner_words);
  Task<Result<settle::Restoring>> go_on();
  bool is_of(const Viewer& user) const { return user.uid() == user_.uid() && user.is_root() == user_.is_root(); }
  bool is_left() const { return shared_.env.real_ms() - asked_ms_ > kPlanKeptMs; }

 private:
  using Steps = std::span<const RestoreStep>;
  void make_room();
  Task<Result<Unit>> hold_trees();
  /// Keeps the neighbours of the result unpacked, for the next steps.
  std::shared_ptr<const Wanted> wanted_of(const RestoreStep& step) { return last_wanted_ = step.wanted.get(); }
  Task<Result<Unit>> fetch(const RestoreStep& step);
  Task<Result<Unit>> fetch_all();
  void note_missing(RestoreStep& step, const Error& why);
  void list_unchecked();
  Task<Result<Unit>> check_some();
  void settle_steps();
  Task<Result<Revival>> revival_of(const RestoreStep& step);
  Task<Result<Unit>> check_folder(const RestoreStep& step, DirectoryId id);
  Task<Result<Unit>> check_unit();
  Task<Result<Unit>> note_folders_above(const RestoreStep& step);
  Task<Result<Unit>> take(Steps steps);
  Task<Result<Unit>> put(Steps steps, std::vector<Revival> all);
  Steps next_batch();
  Task<Result<Unit>> take_and_count(Steps steps);

  Filesystem& files_;
  Shared& shared_;
  Reviver& reviver_;
  PastTree& past_;
  const Viewer user_;
  WantedTree wanted_;
  RestorePlan plan_;
  std::shared_ptr<const Wanted> last_wanted_;
  std::map<WantedRef, SmallBytes> contents_;                  // that lie in rows
  std::size_t room_for_contents_ = 0;                         // in bytes before compression
  std::map<BlockTree, std::vector<RestoreStep*>> unchecked_;  // no step is taken before this is empty
  std::optional<ContentCheck> check_;                         // of its first tree
  std::map<RowId, EventId> moved_;
  std::map<DirectoryId, Entry> bodies_;  // that are copies
  std::set<DirectoryId> unsynced_;
  std::map<std::string, std::size_t> unit_ends_;
  std::set<std::string> checked_units_;
  std::optional<DirectoryId> noted_folder_;  // by the last note_folders_above()
  std::size_t next_ = 0;
  bool is_exact_ = false, is_large_ = false;
  settle::Restoring state_;
  std::int64_t asked_ms_ = 0, hold_ms_ = 0;
};

/// A large plan takes the memory of the mount's caches, which its files would only flush.
void Restores::Run::make_room() {
  if (is_large_) files_.shrink_caches();
}

/// The files that this restore replaces may push its own versions out of the history.
Task<Result<Unit>> Restores::Run::hold_trees() {
  if (shared_.env.real_ms() < hold_ms_) co_return Unit{};
  hold_ms_ = INT64_MAX;
  for (auto i = next_; i < plan_.steps.size();) {
    std::vector<BlockTree> trees;
    for (; i < plan_.steps.size() && trees.size() < kMaxTreesHeld; ++i) {
      const auto& step = plan_.steps[i];
      if (auto tree = step.has_content() ? wanted_of(step)->record->version.tree : std::nullopt)
        trees.push_back(std::move(*tree));
    }
    if (trees.empty()) break;
    auto for_ms = co_await shared_.client.hold_trees(shared_.volume, std::move(trees), Hold::kForWork);
    if (!for_ms) co_return pass(std::move(for_ms));
    if (*for_ms != 0) hold_ms_ = std::min(hold_ms_, shared_.env.real_ms() + *for_ms / 4);
  }
  co_return Unit{};
}

/// Makes sure that the content is still there, now that its blocks are held.
Task<Result<Unit>> Restores::Run::fetch(const RestoreStep& step) {
  const auto one = wanted_of(step);
  auto record = *one->record;
  const auto tree = record.version.tree;
  if (!record.is_abridged && !tree) co_return Unit{};
  // A restore pushes nothing out of a snapshot. But a person may remove that, which must not tear a repository.
  const bool may_go = record.snapshot.empty() || !step.unit.empty();
  record.is_abridged = true;
  auto entry = co_await past_.reader().whole(one->keeper(), std::move(record));
  if (!entry) co_return pass(std::move(entry));
  if (tree && tree->root != Digest256{}) {
    const BlockKey root{shared_.volume, tree->file_id, 0, tree->root};
    auto read = co_await shared_.blocks.get_block(shared_.client, root);
    if (!read) co_return unreadable_content(read.error());
  } else if (!tree && may_go && entry->content.size() < room_for_contents_) {
    room_for_contents_ -= entry->content.size();
    contents_.emplace(step.wanted, std::move(entry->content));
  }
  co_return Unit{};
}

Task<Result<Unit>> Restores::Run::fetch_all() {
  for (std::size_t i = 0; i < plan_.steps.size();) {
    std::vector<RestoreStep*> steps;
    std::vector<Task<Result<Unit>>> fetches;
    for (; i < plan_.steps.size() && steps.size() < kStepsAtOnce; ++i) {
      if (plan_.steps[i].has_content()) fetches.push_back(fetch(*steps.emplace_back(&plan_.steps[i])));
    }
    auto results = co_await when_all(std::move(fetches));
    make_room();
    for (std::size_t k = 0; k < steps.size(); ++k) {
      if (results[k]) continue;
      if (is_silence(results[k].error())) co_return results[k];
      note_missing(*steps[k], results[k].error());
    }
  }
  plan_.drop_blocked();
  co_return Unit{};
}

void Restores::Run::note_missing(RestoreStep& step, const Error& why) {
  plan_.lines.push_back(restore_line(settle::RestoreLine::MISSING, step.path, why.text));
  step.needs = step.wanted_id;
  plan_.give_up(step);
}

/// fetch() has read the root of each tree, which is all of a small one.
void Restores::Run::list_unchecked() {
  unchecked_.clear();
  check_.reset();
  std::uint64_t bytes = state_.bytes_checked();
  for (auto& step : plan_.steps) {
    if (!step.has_content() || step.keeps_blocks || step.is_checked) continue;
    const auto one = wanted_of(step);
    const auto& record = *one->record;
    const auto& tree = record.version.tree;
    if (!tree || tree->level == 0 || tree->root == Digest256{}) continue;
    if (!unchecked_.contains(*tree)) bytes += used_bytes(record.size, one->entry.holes);
    unchecked_[*tree].push_back(&step);
  }
  state_.set_bytes_to_check(bytes);
}

Task<Result<Unit>> Restores::Run::check_some() {
  const auto& steps = unchecked_.begin()->second;
  if (!check_) {
    // A laptop should not have to download a folder in order to undo its removal.
    const auto replaces = [](const RestoreStep* step) { return step->expected || !step->unit.empty(); };
    const bool reads = !shared_.client.roams() || is_exact_ || std::ranges::any_of(steps, replaces);
    check_.emplace(shared_.client, shared_.blocks, shared_.volume, unchecked_.begin()->first,
                   reads ? ContentCheck::Proof::kRead : ContentCheck::Proof::kStored);
  }
  auto bytes = co_await check_->step();
  if (!bytes && is_silence(bytes.error())) co_return pass(std::move(bytes));
  state_.set_bytes_checked(std::min(state_.bytes_checked() + bytes.value_or(0), state_.bytes_to_check()));
  if (bytes && !check_->is_done()) co_return Unit{};
  for (auto* step : steps) {
    step->is_checked = true;
    if (!bytes) note_missing(*step, bytes.error());
  }
  check_.reset();
  unchecked_.erase(unchecked_.begin());
  co_return Unit{};
}

/// Drops the steps that depend on a missing version. Call it before the first step is taken.
void Restores::Run::settle_steps() {
  plan_.drop_blocked();
  state_.set_steps(plan_.steps.size());
  unit_ends_.clear();
  for (std::size_t i = 0; i < plan_.steps.size(); ++i) {
    if (!plan_.steps[i].unit.empty()) unit_ends_[plan_.steps[i].unit] = i + 1;
  }
  list_unchecked();
}

Task<Result<settle::Restoring>> Restores::Run::plan(settle::RestoreCall call, OwnerWords owner_words) {
  past_.reader().refresh();
  Archive archive(past_.reader(), shared_.client.host_id(), [this] {
    is_large_ = true;
    make_room();
  });
  auto wanted = co_await find_wanted(past_, archive, call, user_);
  if (!wanted) co_return pass(std::move(wanted));
  wanted_ = std::move(*wanted);
  const HistoryLimits unchanged;
  auto history = co_await past_.reader().state(unchanged, shared_.env.wall_ns());
  if (!history) co_return pass(std::move(history));
  const PlanInput input{archive,    wanted_, call, user_, reviver_, shared_.client, *history, shared_.env.wall_ns(),
                        owner_words};
  auto planned = co_await plan_restore(input);
  if (!planned) co_return pass(std::move(planned));
  plan_ = std::move(*planned);
  Result<Unit> done;
  if (!call.only_plans()) done = co_await hold_trees();
  if (!call.only_plans()) room_for_contents_ = kMostFetchedBytes;
  if (done) done = co_await fetch_all();
  is_exact_ = call.is_exact();
  list_unchecked();
  // On a thin line, even these bytes could take many minutes.
  const auto most_bytes = shared_.client.roams() ? 0 : kBytesCheckedForPlan;
  while (done && !unchecked_.empty() && state_.bytes_checked() < most_bytes) done = co_await check_some();
  if (!done) co_return pass(std::move(done));
  settle_steps();
  state_.set_later(plan_.later);
  state_.set_undo_path(plan_.undo_path);
  if (history->limits.days != 0) state_.set_undo_ns(shared_.env.wall_ns() - 1);
  if (wanted_.source) state_.set_source(*wanted_.source);
  auto out = state_;
  CanonicalWriter stamp;
  for (const auto& step : plan_.steps) {
    for (const auto& line : step.all_lines()) {
      *out.add_lines() = line;
      stamp.bytes(line.SerializeAsString()).bytes(bytes_view(file_id(step.expected.value_or(EventId{}))));
    }
    if (stamp.out().size() > kMostStampBytes) stamp = CanonicalWriter().bytes(bytes_view(sha256(stamp.out())));
  }
  for (auto& line : std::exchange(plan_.lines, {})) *out.add_lines() = std::move(line);
  out.set_stamp(to_hex(bytes_view(short_sha256(stamp.out()))));
  asked_ms_ = shared_.env.real_ms();
  co_return out;
}

Task<Result<Revival>> Restores::Run::revival_of(const RestoreStep& step) {
  Revival out{step.at, moved_.contains(step.at) ? moved_.at(step.at) : step.expected};
  if (!step.has_content()) co_return out;
  const auto one = wanted_of(step);
  const auto& record = *one->record;
  Result<Entry> entry = one->entry;
  entry->size = record.size;
  drop_privileges(user_, &*entry);
  if (step.at.name != record.name) entry->own_file.reset();  // only a rule can make that name a host's own
  if (contents_.contains(step.wanted)) {
    entry->content = contents_.at(step.wanted).get();
  } else if (record.is_abridged) {
    auto whole = co_await past_.reader().whole(one->keeper(), record);
    if (!whole) co_return pass(std::move(whole));
    entry->content = std::move(whole->content);
  }
  if (step.is_copy && bodies_.contains(step.id)) {
    entry = bodies_.at(step.id);
  } else if (step.is_copy) {
    entry = co_await reviver_.copy(*entry);
    if (!entry) co_return pass(std::move(entry));
    if (step.kind == StepKind::kLink) bodies_[step.id] = *entry;
  } else {
    out.old = record.version;
  }
  out.entry = std::move(*entry);
  out.is_logged = step.is_of_database && facts_of(record.version).is_logged;
  co_return out;
}

/// The owner may have closed the folder since the plan was made.
Task<Result<Unit>> Restores::Run::check_folder(const RestoreStep& step, DirectoryId id) {
  if (user_.is_root() || id == DirectoryId{} || is_body(step.at) || (step.change && step.change->mtime_ns))
    co_return Unit{};
  auto now = co_await shared_.rows.directory(id, Freshness::kRecent);
  if (!now) co_return pass(std::move(now));
  const Permission folder(user_, id, now->attributes);
  if (folder.acts_as_owner() || (!step.change && folder.allows(W_OK | X_OK))) co_return Unit{};
  co_return fail(Errc::kAccess, "you may not change its folder any more");
}

/// Gives up the repository that the next step begins, if a file of it has changed since the plan was made.
Task<Result<Unit>> Restores::Run::check_unit() {
  const auto& unit = plan_.steps[next_].unit;
  if (unit.empty() || !checked_units_.insert(unit).second) co_return Unit{};
  for (auto i = next_; i < unit_ends_[unit]; ++i) {
    const auto& step = plan_.steps[i];
    if (step.unit == unit && step.kind == StepKind::kMove) break;  // the names of later steps are not there yet
    if (step.unit != unit || !step.expected || parse_sibling_name(step.at.name)) continue;
    auto row = co_await shared_.rows.row(step.at, Freshness::kRecent);
    if (row && !(*row)->row.has_event(*step.expected)) row = co_await shared_.rows.row(step.at, Freshness::kNow);
    if (!row) co_return pass(std::move(row));
    if ((*row)->row.has_event(*step.expected) && !reviver_.is_written(step.at)) continue;
    *state_.add_lines() = restore_line(settle::RestoreLine::REFUSED, unit, kChangedMeanwhile);
    plan_.broken_units.insert(unit);
    break;
  }
  co_return Unit{};
}

/// The rules for own files lie in the folders above, which the kernel may never have looked up.
Task<Result<Unit>> Restores::Run::note_folders_above(const RestoreStep& step) {
  constexpr std::size_t kMostFoldersNoted = 4096;
  auto& noted = shared_.restored_folders;
  if (noted_folder_ == step.at.directory && noted.contains(step.at.directory)) co_return Unit{};
  if (noted.size() > kMostFoldersNoted) noted.clear();
  const auto names = names_in_path(step.path);
  auto folder = past_.views().top_directory();
  for (std::size_t i = 0; i + 1 < names.size(); ++i) {
    const RowId at{folder, parse_sibling_name(names[i]).value_or(ParsedSibling{names[i]}).plain_name};
    auto row = co_await shared_.rows.row(at, Freshness::kRecent);
    if (!row) co_return pass(std::move(row));
    const auto* shown = (*row)->view.find(names[i]);
    if (shown == nullptr) break;
    folder = shown->entry.directory_id;
    noted[folder] = at;
  }
  noted_folder_ = step.at.directory;
  co_return Unit{};
}

Task<Result<Unit>> Restores::Run::take(Steps steps) {
  if (steps.front().kind == StepKind::kKeep) co_return co_await reviver_.keep_directory(steps.front().id);
  auto allowed = co_await check_folder(steps.front(), steps.front().at.directory);
  if (allowed) allowed = co_await check_folder(steps.front(), steps.front().from.directory);
  if (allowed) allowed = co_await note_folders_above(steps.front());
  if (!allowed) co_return allowed;
  const auto connections = shared_.client.connections();
  std::vector<Revival> all;
  for (const auto& step : steps) {
    auto one = co_await revival_of(step);
    if (!one) co_return pass(std::move(one));
    all.push_back(std::move(*one));
  }
  auto done = co_await put(steps, all);
  for (std::size_t i = 0; done && i < steps.size(); ++i) {
    const auto one = wanted_of(steps[i]);
    if (steps[i].is_copy && all[i].entry) done = co_await reviver_.confirm_copy(one->entry, *all[i].entry, connections);
  }
  co_return done;
}

Task<Result<Unit>> Restores::Run::put(Steps steps, std::vector<Revival> all) {
  const auto& step = steps.front();
  if (step.kind == StepKind::kFile || step.kind == StepKind::kRemove) co_return co_await reviver_.put(std::move(all));
  unsynced_.insert({step.at.directory, step.from.directory, step.id});
  if (const auto one = wanted_of(step); step.kind == StepKind::kDirectory)
    co_return co_await reviver_.put_directory(step.at, step.id, one->rights.attributes);
  if (step.kind == StepKind::kRemoveDirectory) co_return co_await reviver_.remove_directory(all.front());
  if (step.kind == StepKind::kAttributes) co_return co_await reviver_.change_directory(step.id, *step.change);
  auto other = all.front();
  other.at = step.kind == StepKind::kLink ? RowId{step.id, kBodyName} : step.from;
  all.front().old.reset();
  all.front().is_logged = false;
  if (step.kind == StepKind::kLink) co_return co_await reviver_.link(all.front(), other);
  auto event = co_await reviver_.move(other, step.at);
  co_return event.map([&](const EventId& now) { return moved_[step.at] = now, Unit{}; });
}

/// Returns the steps for the next put: files of one directory, or one database with its logs.
Restores::Run::Steps Restores::Run::next_batch() {
  const auto& first = plan_.steps[next_];
  const auto fits = [&](const RestoreStep& step) {
    return (step.kind == StepKind::kFile || step.kind == StepKind::kRemove) && !plan_.is_blocked(step) &&
           step.at.directory == first.at.directory && step.unit == first.unit &&
           step.is_of_database == first.is_of_database &&
           (step.is_of_database || !(step.is_copy && wanted_of(step)->entry.root));
  };
  auto end = next_;
  while (end < plan_.steps.size() && end - next_ < kStepsAtOnce && fits(plan_.steps[end])) ++end;
  return Steps(plan_.steps).subspan(next_, std::max<std::size_t>(end - next_, 1));
}

Task<Result<Unit>> Restores::Run::take_and_count(Steps steps) {
  if (plan_.is_blocked(steps.front())) {
    plan_.give_up(steps.front());
    co_return Unit{};
  }
  auto done = co_await take(steps);
  if (!done && is_silence(done.error())) co_return done;
  for (const auto& step : steps) {
    if (!done && steps.size() > 1 && !step.is_of_database) {
      auto alone = co_await take_and_count(Steps(&step, 1));
      if (!alone) co_return alone;
    } else if (!done) {
      *state_.add_lines() = restore_line(settle::RestoreLine::REFUSED, step.path, done.error().text);
      plan_.give_up(step);
      if (step.is_of_database) plan_.broken_units.insert(step.unit);
      if (!step.is_of_database && !step.unit.empty() && plan_.torn_units.insert(step.unit).second)
        *state_.add_lines() = restore_line(settle::RestoreLine::REFUSED, step.unit,
                                           "it is restored only in part; run the command again, or undo it");
    } else if (step.kind == StepKind::kRemove || step.kind == StepKind::kRemoveDirectory) {
      state_.set_removed(state_.removed() + 1);
    } else if ((step.line || !step.lines.empty()) && (step.kind == StepKind::kMove || !moved_.contains(step.at))) {
      state_.set_restored(state_.restored() + 1);
    }
  }
  co_return Unit{};
}

Task<Result<settle::Restoring>> Restores::Run::go_on() {
  state_.clear_lines();
  const auto until_ms = shared_.env.mono_ms() + kRestoreCallMs;
  while (!unchecked_.empty() && shared_.env.mono_ms() < until_ms) {
    auto done = co_await hold_trees();
    if (done) done = co_await check_some();
    if (!done) co_return pass(std::move(done));
    if (unchecked_.empty()) settle_steps();
  }
  for (auto& line : std::exchange(plan_.lines, {})) *state_.add_lines() = std::move(line);
  for (std::size_t unit_end = 0;
       next_ < unit_end || (next_ < plan_.steps.size() && shared_.env.mono_ms() < until_ms);) {
    const auto steps = next_batch();
    auto done = co_await hold_trees();
    if (done) done = co_await check_unit();
    if (done) done = co_await take_and_count(steps);
    if (!done) co_return pass(std::move(done));
    next_ += steps.size();
    unit_end = std::max(unit_end, unit_ends_[steps.front().unit]);
  }
  RowSync sync(shared_.rows);
  for (unsynced_.erase(DirectoryId{}); !unsynced_.empty(); unsynced_.erase(unsynced_.begin())) {
    auto done = co_await sync.sync(*unsynced_.begin());
    if (!done) co_return pass(std::move(done));
  }
  past_.reader().refresh();
  make_room();
  state_.set_steps_done(next_);
  asked_ms_ = shared_.env.real_ms();
  co_return state_;
}

Task<Result<settle::Restoring>> Restores::answer(settle::RestoreCall call, Viewer user) {
  auto number = call.plan();
  const auto is_own = [&](const auto& one) { return one.second->is_of(user); };
  if (number != 0 && !(runs_.contains(number) && runs_.at(number)->is_of(user)))
    co_return fail(Errc::kRefused, "the mount has forgotten this restore; run the command again");
  // A run is in no table while it works, so no second call can meet it.
  const auto run = number == 0 ? std::make_shared<Run>(files_, *past_, user) : runs_.extract(number).mapped();
  auto working = number == 0 ? run->plan(call, owner_words_) : run->go_on();
  auto out = co_await working;
  if (!out || call.only_plans() || out->steps_done() == out->steps()) co_return out;
  if (std::cmp_greater_equal(std::ranges::count_if(runs_, is_own), kMostPlansOfUser))
    runs_.erase(std::ranges::find_if(runs_, is_own));
  // A process that takes the mount over must not give the same number to another plan.
  for (number = static_cast<std::uint64_t>(files_.shared().env.mono_us()) + 1; runs_.contains(number);) ++number;
  runs_[number] = run;
  out->set_plan(number);
  co_return out;
}

void Restores::tick() {
  std::erase_if(runs_, [](const auto& one) { return one.second->is_left(); });
}

}  // namespace kinfs::fs
