#include "daemon/host/past/service.h"

#include <algorithm>

#include "cluster/core/planted_bug.h"
#include "daemon/base/status.h"
#include "daemon/host/copies/file_paths.h"
#include "daemon/host/copies/words.h"
#include "daemon/host/past/removals.h"
#include "daemon/host/past/return_log.h"
#include "fs/format/fields.h"
#include "fs/format/links.h"
#include "fs/format/tops.h"
#include "fs/past/snapshots.h"
#include "fs/past/times.h"

namespace kinfs::daemon {
namespace {

constexpr std::int64_t kPastLookMs = 250;
constexpr std::int64_t kSweepRetryMs = 10'000;
constexpr std::size_t kPastPage = 256;

/// Returns the records for a page of PastQuestion::Verb::kList.
Result<std::vector<fs::PastVersion>> page_for(const fs::PastQuestion& question, History& history) {
  if (question.rows.empty()) return history.versions(question.place, question.stamp + 1, kPastPage);
  std::vector<fs::PastVersion> out;
  for (const auto& row : question.rows) {
    if (row < question.place.second) continue;
    auto some =
        history.versions({question.place.first, row}, row == question.place.second ? question.stamp + 1 : 0, kPastPage);
    if (!some) return some;
    const bool may_have_more = !some->empty() && some->back().name == row;
    std::ranges::copy_if(*some, std::back_inserter(out), [&](const fs::PastVersion& one) { return one.name == row; });
    if (may_have_more) break;
  }
  return out;
}

}  // namespace

PastService::PastService(History& history, cluster::Node& node, Client& client, fs::Env& env, PeerCalls& calls,
                         const RowIndex& index, const Store& store, cluster::PlantedBug bug)
    : history_(history),
      node_(node),
      client_(client),
      env_(env),
      index_(index),
      store_(store),
      peers_(calls),
      space_(history, node, env, calls, store),
      bug_(bug) {
  look_at_members();  // the first trim must not go by the room of this host alone
}

std::vector<Command> PastService::commands() {
  return {command_for<fs::AnyPastCall>(std::bind_front(&PastService::serve, this), Command::When::kAtOnce),
          command_for<fs::SpaceCall>(std::bind_front(&SpaceRequests::serve, &space_), Command::When::kAtOnce)};
}

void PastService::changing(const RowKey& /*key*/, const Row& before, const Row& after) {
  for (const auto& old : before.versions) {
    const auto goes_on = [&](const Version& one) { return one.tree && one.tree->file_id == old.tree->file_id; };
    if (!old.tree || std::ranges::any_of(after.versions, goes_on)) continue;
    space_.file_has_gone(
        fs::decode_entry(old.value).map([](const fs::Entry& entry) { return entry.size; }).value_or(0));
  }
}

void PastService::report(Status& status) const {
  const auto kept = history_.state();
  status.history = Status::History{.days = kept.limits.days,
                                   .shortened = kept.is_shortened,
                                   .disk_short = history_.is_disk_short(),
                                   .mass_changes = history_.mass_changes().size()};
  if (kept.complete_ns != 0) status.history.complete_since = fs::exact_time(kept.complete_ns);
  space_.report(status);
  if (!history_.table().sums().owes_purge) return;
  for (const auto& one : history_.purge_obstacles())
    status.add_own(Problem::Kind::kForgottenBytes, "has not wiped forgotten versions yet: " + one, one);
}

void PastService::serve(const Call& call, const fs::PastQuestion& question, const Respond<fs::AnyPastCall>& respond) {
  if (call.caller == Caller::kPeer) return respond(answer_peer(call, question));
  if (question.host.empty()) return respond(answer(question));
  peers_.ask(question, env_.mono_ms(), respond);
}

Result<Bytes> PastService::answer_peer(const Call& call, const fs::PastQuestion& question) {
  if (question.limits.changes()) return fail(Errc::kRefused, "each host sets the limits of its own history");
  // The asker would judge by rights that are wider than those here.
  const RowKey inside{kVolumeHome, fs::partition_key(question.place.first), {}};
  if (question.verb == fs::PastListCall::kVerb && node_.would_wait(inside))
    return fail(Errc::kUnavailable, "it keeps this folder back after a theft; see `kinfs status` there");
  if (question.verb != fs::PastRoomCall::kVerb) return answer(question);
  return fs::PastRoomCall::encode_response(peers_.swap_rooms(call.peer, call.id, question.room, room_for_others()));
}

Result<Bytes> PastService::answer(const fs::PastQuestion& question) {
  for (const auto& order : question.orders) history_.learn_order(fs::pack(order));
  switch (question.verb) {
    case fs::PastHostsCall::kVerb:
      if (question.is_for_rows && node_.has_all_names()) return fs::PastHostsCall::encode_response({});
      look_at_others();
      return fs::PastHostsCall::encode_response(peers_.names());
    case fs::PastListCall::kVerb:
      return list(question).map(fs::PastListCall::encode_response);
    case fs::PastMassChangesCall::kVerb:
    case fs::PastDismissCall::kVerb: {
      (void)history_.index();  // else the older ones can be told
      const auto user = static_cast<std::uint32_t>(question.stamp);
      history_.update_mass_changes(std::bind_front(&PastService::way_to, this), env_.wall_ns(),
                                   question.verb == fs::PastDismissCall::kVerb ? std::optional(user) : std::nullopt);
      return fs::PastMassChangesCall::encode_response(history_.mass_changes());
    }
    case fs::PastRemovalsCall::kVerb:
      return removals().map(fs::PastRemovalsCall::encode_response);
    case fs::PastReadCall::kVerb:
      return read(question).map(fs::PastReadCall::encode_response);
    case fs::PastStateCall::kVerb:
      return state(question).map(fs::PastStateCall::encode_response);
    case fs::PastForgetCall::kVerb: {
      auto obstacles = store_.purge_obstacles();
      for (auto& one : obstacles) one.insert(0, node_.name_of(node_.self()) + ": ");
      return history_.obey_orders().map([&] { return fs::PastForgetCall::encode_response(obstacles); });
    }
    case fs::PastReturnsCall::kVerb:
      return waiting_returns(store_, question.file).map(fs::PastReturnsCall::encode_response);
    case fs::PastNamesCall::kVerb: {
      std::vector<fs::DirectoryName> names;
      for (const auto& at : index_.names_of(question.place.first)) names.push_back({{at.directory, at.name}});
      return fs::PastNamesCall::encode_response(names);
    }
    default:
      return fail(Errc::kUnsupported, "this question about the history is not known here");
  }
}

/// A folder that was removed whole counts in the live one above it.
Result<std::vector<std::vector<fs::DirectoryName>>> PastService::removals() {
  (void)history_.index();  // else the older ones can be told
  const auto is_live = [this](const fs::DirectoryId& id) { return fs::is_top(id) || !index_.names_of(id).empty(); };
  auto found = directories_with_removals(history_.table(), is_live);
  if (!found) return pass(std::move(found));
  std::vector<std::vector<fs::DirectoryName>> out(found->size());
  std::ranges::transform(*found, out.begin(), std::bind_front(&PastService::way_to, this));
  return out;
}

Result<fs::PastVersion> PastService::read(const fs::PastQuestion& question) {
  auto found = history_.versions(question.place, question.stamp, 1);
  if (!found) return pass(std::move(found));
  if (found->empty() || found->front().stamp != question.stamp || found->front().is_gap())
    return fail(Errc::kNotFound, "the version has left the history");
  return std::move(found->front());
}

Result<fs::HistoryState> PastService::state(const fs::PastQuestion& question) {
  if (auto set = question.limits.changes() ? history_.set_limits(question.limits) : Result<void>(); !set)
    return pass(std::move(set));
  (void)history_.index();  // the limits can be shown and set without it
  is_trimming_ = history_.trim(env_.wall_ns());
  auto out = history_.state();
  if (question.stamp != 0) out.recent_bytes = history_.recent_bytes();
  return out;
}

/// Under an earlier release, a host may have seen only the changes of the directories that it owns.
std::int64_t PastService::known_since_ns(const fs::DirectoryId& id) const {
  const auto known_ns = history_.table().sums().known_since_ns;
  const auto owners = node_.owners(shard_of(kVolumeHome, fs::partition_key(id)));
  if (known_ns == 0 || std::ranges::count(owners, node_.self()) != 0) return known_ns;
  const auto since_ms = node_.all_files_since_ms();
  return since_ms ? std::max(known_ns, *since_ms * 1'000'000) : 0;
}

Result<std::vector<fs::PastVersion>> PastService::list(const fs::PastQuestion& question) {
  auto page = page_for(question, history_);
  if (!page) return pass(std::move(page));
  for (auto& record : *page) record.abridge();
  const auto known_ns = known_since_ns(question.place.first);
  const bool is_first = question.place.second.empty() && question.stamp == 0;
  if ((!page->empty() && !is_first) || known_ns == 0) return page;
  const auto own = store_.scan(kVolumeHome, fs::partition_key(question.place.first), {}, {.rows = 1});
  // Only the last page may promise that the reader has all records.
  fs::PastVersion bound{
      .fate = fs::Fate::kBound, .went_ns = page->empty() ? known_ns : fs::kNeverNs, .witness = node_.self()};
  // The rights are read before the records, so each later change of them is among these.
  if (is_first && own) {
    const bool has_row = !own->rows.empty() && own->rows.front().first.empty();
    const auto row = has_row ? own->rows.front().second : Row();
    bound.version.value = fs::encode(fs::attributes_of_folder(question.place.first, row));
  }
  page->insert(page->begin(), std::move(bound));
  return page;
}

std::vector<fs::DirectoryName> PastService::way_to(const fs::DirectoryId& id) const {
  const auto way = FilePaths(store_, index_).last_way_to({id, fs::kBodyName});
  if (!way.is_whole()) return {};
  std::vector<fs::DirectoryName> out(1, {{way.top, ""}});
  for (const auto& folder : way.folders) out.push_back({folder});
  return out;
}

/// `kinfs forget` cannot know of a snapshot from the other side of a cut.
Task<Result<Unit>> PastService::sweep_snapshots() {
  const auto due = history_.to_sweep();
  fs::Snapshots snapshots(client_, env_);
  std::vector<fs::Snapshot> removed;
  auto all = co_await snapshots.list(std::nullopt, &removed);
  if (!all) co_return pass(std::move(all));
  all->insert(all->end(), removed.begin(), removed.end());
  std::map<Bytes, std::uint64_t> last_serials;  // by pool
  for (const auto& one : *all) {
    auto& last = last_serials[fs::pool_of(one.key)];
    last = std::max(last, one.serial);
  }
  for (const auto& next : due) {
    auto pools = next.second.pools;
    for (const auto& [pool, serial] : last_serials) {
      if (history_.has_missed(next.first, pool, serial)) pools.insert(pool);
    }
    for (const auto& pool : pools) {
      const fs::Snapshots::Choice is_meant = [&](const fs::DirectoryId& directory, const fs::PastVersion& record) {
        return history_.is_forgotten(directory, record, pool);
      };
      auto done = co_await snapshots.forget(pool, is_meant, next.first);
      if (!done) co_return pass(std::move(done));
    }
    history_.swept(next.first, next.second.turn);
  }
  co_return Unit{};
}

/// A roaming host makes room by evicting blocks.
PastRoom PastService::room_for_others() const {
  if (node_.roams(node_.self())) return {};
  const auto block_mib = history_.table().sums().block_bytes >> 20;  // less is not worth a message
  return {history_.room(), history_.full_room(), block_mib << 20, term()};
}

/// A start may have found a new or a repaired disk.
std::int64_t PastService::term() const { return started_ns_ + history_.limit_changes(); }

void PastService::look_at_others() {
  history_.set_absent(look_at_members(), env_.wall_ns());
  peers_.tell_room(room_for_others(), env_.mono_ms());
}

/// Returns those that are away.
std::set<NodeId> PastService::look_at_members() {
  const auto all = node_.peers();
  std::vector<PastPeer> members;
  std::set<NodeId> absent;
  for (const auto& peer : all) {
    const auto id = peer.member.node;
    if (id == node_.self() || !node_.shows_to(id)) continue;
    const bool is_up = !peer.suspected && peer.last_heard_ms >= 0;
    members.push_back({id, peer.member.name, is_up, !node_.roams(id), peer.full, peer.last_heard_ms});
    if (!is_up) absent.insert(id);
  }
  peers_.set(members, !node_.roams(node_.self()));
  auto near = peers_.near_hosts();
  History::Terms terms{{node_.self(), term()}};
  for (const auto& one : near) terms[one.id] = one.room.term;
  history_.set_terms(std::move(terms));
  history_.owners().set_others(std::move(near));
  const bool knows_owners = node_.knows_members() && bug_ != cluster::PlantedBug::kLeastRoom;
  if (knows_owners && std::exchange(layout_, node_.layout()) != node_.layout()) {
    std::vector<std::vector<NodeId>> owners(kPartitions);
    for (std::size_t partition = 0; partition < owners.size(); ++partition) owners[partition] = node_.owners(partition);
    history_.owners().set_layout(node_.self(), node_.roams(node_.self()), std::move(owners));
  }
  return absent;
}

void pass_on_released(History& history, cluster::Node& node) {
  const bool is_urgent = history.take_has_obeyed() || history.is_disk_short();
  if (const auto files = history.take_released(); !files.empty()) node.past_released(files, is_urgent);
}

bool PastService::are_near_hosts_whole() const {
  const auto words = stored_words(store_);
  return std::ranges::all_of(peers_.near_hosts(), [&](const PastOwner& host) {
    const auto one = std::ranges::find(words, host.id, &Witness::node);
    return one != words.end() && one->word.has_blocks && one->word.missing.empty() && one->word.damaged.empty();
  });
}

/// If a near host may lack files, the copies here may be the last ones. Then they stay, and so does the lone past.
void PastService::pass_on_duty() {
  auto duty = history_.duty();
  duty.wants_count = space_.wants_count();
  auto& lone = history_.lone_past();
  if (lone.is_unmet() && !node_.room().is_evicting) history_.note_no_copies();
  const auto bytes = lone.take_evictions();
  if (history_.owners().is_offline()) duty.offline_bytes = bytes != 0 && are_near_hosts_whole() ? bytes : 0;
  lone.asked(duty.offline_bytes);
  node_.set_past_duty(std::move(duty), history_.take_lent_files());
}

void PastService::tick() {
  const auto now_ms = env_.mono_ms();
  if (idle() && now_ms < next_ms_) return;
  next_ms_ = now_ms + kPastLookMs;
  if (bug_ == cluster::PlantedBug::kForgetOverwrites) (void)history_.overwrites().allow_for(fs::kDayNs);
  space_.tick();
  is_trimming_ = history_.trim(env_.wall_ns());
  look_at_others();
  pass_on_released(history_, node_);
  pass_on_duty();
  history_.update_mass_changes(std::bind_front(&PastService::way_to, this), env_.wall_ns());
  if (history_.to_sweep().empty() || now_ms < next_sweep_ms_) return;
  next_sweep_ms_ = INT64_MAX;
  spawn(sweep_snapshots(),
        [this](const Result<Unit>& done) { next_sweep_ms_ = done ? 0 : env_.mono_ms() + kSweepRetryMs; });
}

}  // namespace kinfs::daemon
