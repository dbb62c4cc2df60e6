#include "cluster/core/rows/put.h"

#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <set>

#include "cluster/core/rows/replica.h"
#include "cluster/core/rows/value_patches.h"
#include "storage/model/record_codec.h"
#include "storage/model/without_event.h"

namespace kinfs::cluster {
namespace {
constexpr std::size_t kCopies = 2;  // of the rows of a put: as they are, and as they wait in the transport's queues

std::vector<RowKey> keys_of(const PutRequest& request) {
  std::vector<RowKey> keys;
  for (const auto& row : request.rows) keys.push_back({request.volume, request.partition_key, row.sort_key});
  return keys;
}

std::optional<ClientId> writer_of(const PutRequest& request) {
  if (request.rows.empty() || request.rows.front().add.empty()) return std::nullopt;
  return request.rows.front().add.front().event.client;
}

/// Whether `row` shows that an earlier attempt was done, and its version was replaced since.
bool was_done(const RowPut& put, const Row& row) {
  return std::any_of(put.add.begin(), put.add.end(),
                     [&](const Version& v) { return row.context.covers(v.event) && !row.has_event(v.event); });
}

/// Whether `row` has something that the writer has not seen.
bool has_more(const Row& row, const RowPut& put) {
  auto seen = put.base.context;
  for (const auto& version : put.add) seen.add(version.event);
  return has_unseen(row, seen);
}

}  // namespace

/// Returns the rows that have something which the writer has not seen. What cannot be read is left to put().
WriteRowsReply PutCoordinator::look(const PutRequest& request) const {
  WriteRowsReply found;
  for (const auto& put : request.rows) {
    auto stored = disk_.row_for_round({request.volume, request.partition_key, put.sort_key});
    if (!stored || was_done(put, *stored) || !has_more(*stored, put)) continue;
    found.unseen.emplace_back(put.sort_key, std::move(*stored));
  }
  return run_.bug(PlantedBug::kTakeUnseen) ? WriteRowsReply{} : found;
}

void PutCoordinator::was_kept_out(Asker asker, PutRequest request, const std::vector<WriteRowsReply>& why,
                                  bool perhaps_put) {
  asker.tried_before |= perhaps_put;
  PutResult found;
  bool is_done = true;
  for (const auto& reply : why) {
    for (const auto& [sort_key, row] : reply.unseen) {
      const auto put = std::find_if(request.rows.begin(), request.rows.end(),
                                    [&, &key = sort_key](const RowPut& p) { return p.sort_key == key; });
      if (put == request.rows.end()) continue;
      is_done &= was_done(*put, row);
      // An owner may be asked twice, and have more the second time, even a version that replaces this one.
      asker.tried_before |= std::any_of(put->add.begin(), put->add.end(),
                                        [&, &now = row](const Version& v) { return now.context.covers(v.event); });
      const auto known = std::find_if(found.unseen.begin(), found.unseen.end(),
                                      [&, &key = sort_key](const auto& other) { return other.first == key; });
      if (known != found.unseen.end()) {
        known->second = merge(known->second, row);
      } else {
        found.unseen.emplace_back(sort_key, row);
      }
    }
  }
  if (found.unseen.empty()) {
    again_.emplace_back(asker, std::move(request));
  } else if (is_done) {
    request.options.exclusive = false;
    put(asker, std::move(request));
  } else {
    net_.answer(run_.new_id(), asker, std::move(found));
  }
}

void PutCoordinator::tick() {
  for (auto& [asker, request] : std::exchange(again_, {})) {
    if (run_.now.mono_ms < asker.deadline_ms) put(asker, std::move(request));
  }
}

void PutCoordinator::put(const Asker& asker, PutRequest request, bool is_last) {
  auto keys = keys_of(request);
  if (const auto other = claims_.of(keys)) {
    // Its dot is not in the row yet, and a later one of this node must not vouch for it.
    return claims_.wait_for(*other,
                            [this, asker, request = std::move(request), is_last] { put(asker, request, is_last); });
  }
  const auto id = run_.new_id();
  const auto shard = shard_of(request.volume, request.partition_key);
  const bool is_withheld = backlog_.withholding.covers(request, asker.local);
  auto plan = is_withheld ? replication_.plan_alone(id, request.options.sync)
                          : replication_.plan(id, ItemKind::kRow, shard, request.options.sync);
  if (request.options.w != 0 && !run_.bug(PlantedBug::kUsualQuorums)) {
    for (auto& owners : plan.quorums) owners.quorum = request.options.w;
  }
  const bool is_exclusive = request.options.exclusive && plan.self_keeps;
  if (is_exclusive) {
    auto found = look(request);
    if (!found.is_taken()) return was_kept_out(asker, std::move(request), {std::move(found)}, false);
  }
  auto commit = Commit::of(run_, ring_, disk_, replication_, plan, request);
  if (!commit) return net_.answer(id, asker, PutResult{.wants_blocks_first = true});

  // 1. Make the versions and their dots.
  auto made = make_versions(request);
  const bool is_damaged = !made && (made.error().code == Errc::kCorrupt || made.error().code == Errc::kIo);
  if (is_damaged && asker.local && !is_last && !is_withheld) {
    return hand_on_(asker, std::move(request));  // others can read it
  }
  if (!made) {
    for (const auto& key : request.is_queued ? keys : std::vector<RowKey>()) disk_.changes.note_change(key);
    run_.count(&Counters::refused);
    net_.answer(id, asker, std::move(made).error());
    return;
  }
  run_.count(&Counters::puts);
  run_.count(&Counters::put_rows, request.rows.size());

  std::size_t bytes = 0;
  for (const auto& [sort_key, row] : made->states) bytes += scan_weight(sort_key, row);
  plan.held = run_.hold(kOperationBytes + kCopies * bytes + commit->bytes());
  const Target target{id,
                      request.volume,
                      request.partition_key,
                      request.options.sync,
                      std::make_shared<const States>(std::move(made->states)),
                      writer_of(request),
                      std::move(*commit)};
  describe(target, made->before, plan);
  plan.is_withheld = is_withheld;
  if (!asker.local) plan.forwarded_by = asker.node;
  if (request.is_queued) stream_.divert(plan);
  // 4. Answer after W owners have confirmed, this one among them if it is one.
  // It is degraded in any case if it stays here, or if no owner could be asked to decide on it.
  const bool is_unsure = is_withheld || (request.options.exclusive && !is_exclusive);
  plan_answer(plan, asker, std::move(made->result), is_unsure);
  if (is_exclusive && !is_withheld && !disk_.works_alone(shard)) {  // alone, the look above has decided
    claims_.claim(id, std::move(keys), target.writer);
    contest(target, plan, asker, std::move(request));
    return replication_.begin(std::move(plan));
  }
  Batch batch{.is_promised = request.is_queued};
  for (auto& [sort_key, row] : made->changed) batch.rows.emplace_back(target.key(sort_key), std::move(row));
  save(target, plan, std::move(batch), id);
  replication_.begin(std::move(plan));
  confirm(target, id);
}

void PutCoordinator::plan_answer(Replication::Plan& plan, const Asker& asker, PutResult result, bool is_unsure) {
  plan.answer = [this, asker, is_unsure, result = std::move(result)](std::uint64_t origin, bool degraded) mutable {
    degraded |= is_unsure;
    if (degraded) run_.count(&Counters::degraded_puts);
    result.degraded = degraded;
    net_.answer(origin, asker, result);
  };
  plan.fail = [this, asker](const Error& error) { net_.answer(run_.new_id(), asker, error); };
}

/// Step 2: saves the rows, with the hints that nobody else can keep.
void PutCoordinator::save(const Target& target, const Replication::Plan& plan, Batch batch, std::uint64_t origin) {
  target.commit.save(run_, backlog_, effects_, origin, batch);
  hint(target, batch, replication_.hinted_here(plan.preference, plan.keepers));
  effects_.save(origin, std::move(batch), target.writer);
}

void PutCoordinator::hint(const Target& target, Batch& batch, const std::vector<NodeId>& keepers) {
  const auto keeps_place = [&](const auto& row) {
    return backlog_.withholding.keeps_place(target.key(row.first), row.second);
  };
  for (const auto keeper : keepers) {
    target.commit.hint_owner(backlog_, keeper, batch);
    if (keeper == kJournal && std::ranges::all_of(*target.rows, keeps_place)) continue;
    backlog_.begin_hints_of_put();
    backlog_.keep_hints(batch, keeper, target.volume, target.partition_key, *target.rows);
  }
}

void PutCoordinator::confirm(const Target& target, std::uint64_t origin) {
  if (!target.sync) return replication_.confirmed_here(target.id);
  effects_.after_sync(origin, [this, id = target.id] { replication_.confirmed_here(id); });
}

/// Step 3: what is sent to the other hosts, in parallel.
void PutCoordinator::describe(const Target& target, const std::vector<Row>& before, Replication::Plan& plan) {
  plan.body = [target](std::vector<NodeId> hint_for) -> Body {
    return WriteRows{target.volume, target.partition_key, *target.rows, target.sync, std::move(hint_for)};
  };
  auto values = ring_.roams() ? std::vector<ValuePatch>() : make_value_patches(before, *target.rows);
  if (!values.empty() || !target.commit.empty()) {
    plan.body_for_owner = [this, target, values = std::move(values)](bool is_whole) -> Body {
      WriteRows out{target.volume, target.partition_key, *target.rows, target.sync};
      out.blocks = target.commit.to_send(disk_.store, is_whole);
      if (!is_whole) pack_values(out, values);
      return out;
    };
  }
  plan.writer = target.writer;
  plan.told = Outbox::Entry{target.volume, target.partition_key, target.rows};
  plan.keep_hints = [this, target](std::uint64_t origin, const std::vector<NodeId>& keepers) {
    Batch hints;
    hint(target, hints, keepers);
    effects_.save(origin, std::move(hints));
  };
}

/// An exclusive put does the second step last, once it stands.
void PutCoordinator::contest(const Target& target, Replication::Plan& plan, const Asker& asker, PutRequest request) {
  const auto shard = shard_of(request.volume, request.partition_key);
  raise_to_majority(plan.quorums);
  const auto shared = std::make_shared<const PutRequest>(std::move(request));
  plan.look_here = [this, shared, shard]() -> std::optional<WriteRowsReply> {
    if (disk_.lacks(shard)) return std::nullopt;
    return run_.bug(PlantedBug::kLookOnce) ? WriteRowsReply{} : look(*shared);
  };
  plan.stands = [this, target](const Replication::Plan& now, std::uint64_t origin) -> Result<void> {
    Batch batch;
    auto merged = merge_into_store(run_, disk_, target.volume, target.partition_key, *target.rows, batch);
    if (merged) {
      save(target, now, std::move(batch), origin);
      confirm(target, origin);
    }
    claims_.release(target.id);
    return merged;
  };
  plan.left_open = [this, shard] {
    if (!run_.bug(PlantedBug::kVouchForContested)) disk_.vouch_no_more(shard);
  };
  plan.kept_out = [this, id = target.id, asker, shared](const std::vector<WriteRowsReply>& why, bool perhaps_put) {
    claims_.release(id);
    was_kept_out(asker, *shared, why, perhaps_put);
  };
}

Result<PutCoordinator::Made> PutCoordinator::make_versions(const PutRequest& request) {
  Made made;
  std::set<ByteView> named;
  for (const auto& put : request.rows) {
    if (!named.insert(put.sort_key).second) return fail(Errc::kInvalid, "a put names one row twice");
    const RowKey key{request.volume, request.partition_key, put.sort_key};
    auto stored = disk_.row_for_round(key);
    if (!stored) return pass(std::move(stored));
    Row row = *stored;
    auto result = make_row(request.volume, shard_of(request.volume, request.partition_key), put, row);
    if (!result) return pass(std::move(result));
    for (const auto& event : guards_.openings.hidden_in(key, row, /*is_by_quorum=*/false)) {
      if (!put.base.context.covers(event)) result->context = without_event(result->context, event);
    }
    const auto is_foreseen = [](const Version& one, const Dot& dot) { return one.dot == Dot{} || one.dot == dot; };
    if (!std::ranges::equal(put.add, result->added, is_foreseen)) disk_.changes.note_change(key);
    journal_.shrunk().note_change(key, *stored, row);
    if (!run_.bug(PlantedBug::kSendMidSave)) saves_.note(key, stored->is_live(), row.is_live(), run_.now.mono_ms);
    if (row != *stored) made.changed.emplace_back(put.sort_key, row);
    made.states.emplace_back(put.sort_key, std::move(row));
    made.before.push_back(std::move(*stored));
    made.result.rows.push_back(std::move(*result));
  }
  return made;
}

namespace {

// By which the context may grow with a version that is no larger than the one that it goes over.
constexpr std::size_t kContextBytes = 64;

/// The size of a row before a put: of the stored state, or of the state that the writer has seen and keeps.
struct Before {
  std::size_t bytes = 0;
  std::size_t versions = 0;
  std::size_t live = 0;  // versions that are no tombstones, and those that the put may bring back
};

std::size_t count_live(const std::vector<Version>& versions) {
  return static_cast<std::size_t>(std::ranges::count(versions, false, &Version::tombstone));
}

/// Counts the removals in `stored` that `put` goes over. A mount that takes back a move puts the file in their place.
std::size_t count_taken_back(const Row& stored, const RowPut& put) {
  return static_cast<std::size_t>(std::ranges::count_if(stored.versions, [&](const Version& v) {
    return v.tombstone && v.tells_past() && put.base.context.covers(v.dot) && put.base.find(v.dot) == nullptr;
  }));
}

/// Returns the version of `row` that an earlier attempt to put `version` has made; null if none is live. Its clock may
/// differ. A file with other bytes is no such attempt, but stems from a machine that was replayed since.
const Version* earlier_attempt(const Row& row, const Version& version, bool by_event_alone) {
  const auto found = std::ranges::find_if(row.versions, [&](const Version& v) {
    return v.event == version.event && (by_event_alone || v.value == version.value);
  });
  return found == row.versions.end() ? nullptr : &*found;
}

Result<void> check_growth(VolumeId volume, const RowPut& put, const Before& before, const Row& row) {
  const auto bytes = scan_weight(put.sort_key, row);
  // A save adds a version only when it loses a race. To refuse it would discard the save, and bound nothing.
  if (volume != kVolumeHome && row.versions.size() > kMostSiblings && row.versions.size() > before.versions) {
    return fail(Errc::kTooLarge, fmt::format("with this write there would be {} concurrent versions of it, over {}; "
                                             "resolve its conflicts first",
                                             row.versions.size(), kMostSiblings));
  }
  if (bytes <= kMaxRowBytes || bytes <= before.bytes + kContextBytes) return {};
  // People must be able to resolve siblings, and the marker of a removal may be larger than the file that goes.
  if (volume == kVolumeHome && (count_live(put.add) == 0 || count_live(row.versions) <= before.live)) return {};
  return fail(Errc::kTooLarge,
              fmt::format("with this put its row would have {} versions and {} KiB, over {} KiB; resolve its "
                          "conflicts first",
                          row.versions.size(), bytes >> 10, kMaxRowBytes >> 10));
}

}  // namespace

/// Returns the dot of a new version of `row`, and the counter after which that vouches; nullopt: there is none now. May
/// give the version a new clock.
std::optional<std::pair<Dot, std::uint64_t>> PutCoordinator::dot_for(Version& version, Shard shard, const Row& row) {
  const auto after = disk_.dots.vouches_from(shard, row.context.counter_of(run_.config.self));
  // A put ahead keeps its dot and its clock if it can, since later ones may have its version in their bases.
  if (const auto dot = version.dot; disk_.dots.use_lent(dot)) {
    const bool is_undated = dot.counter >= Dot::kFirstUndated;
    if (is_undated) effects_.save_record(disk_.dots.note_undated());
    return std::pair(dot, std::min(after + (is_undated ? Dot::kFirstUndated : 0), dot.counter - 1));
  }
  if (version.dot != Dot{} && version.hlc > disk_.dots.horizon())
    return std::pair(version.dot, version.dot.counter - 1);
  const auto dot = disk_.dots.next();
  if (!dot) return std::nullopt;
  // One that was tried again for that long: with its old clock it would be taken for what was removed long ago.
  // The count tells the history that this is not the time of the writer (fs/past/records.cc).
  if (version.hlc <= horizon_.limit())
    version.hlc = Hlc{std::max({run_.next_clock(), horizon_.limit(), row.latest()}).value + 1};
  if (horizon_.can_date()) return std::pair(*dot, after);
  effects_.save_record(disk_.dots.note_undated());
  return std::pair(Dot{dot->node, dot->counter + Dot::kFirstUndated}, after + Dot::kFirstUndated);
}

Result<PutRowResult> PutCoordinator::make_row(VolumeId volume, Shard shard, const RowPut& put, Row& row) {
  // The base says what the writer was shown and did not mean to replace; merging it removes exactly the rest,
  // also from replicas that never saw what was superseded.
  Before before{scan_weight(put.sort_key, row), row.versions.size(),
                count_live(row.versions) + count_taken_back(row, put)};
  // A put that replaces one of many versions leaves as many as there were.
  before.versions = std::max(before.versions, put.base.versions.size() + std::min<std::size_t>(1, put.add.size()));
  Row base = put.base;
  if (run_.bug(PlantedBug::kPrefixSupersede)) base.versions.clear();
  row = merge(FlooredRow{row, disk_.floor(shard)}, FlooredRow{base, {}}, disk_.dots.dates());
  disk_.observe(row);
  PutRowResult result;
  for (std::size_t i = 0; i < put.add.size(); ++i) {
    const auto& version = put.add[i];
    const auto* earlier = earlier_attempt(row, version, version.facts.empty() || run_.bug(PlantedBug::kReuseIsRetry));
    if (earlier != nullptr || (row.context.covers(version.event) && !row.has_event(version.event))) {
      // A retry: the same event keeps the dot it has, or has been superseded since. Both mean that it is done.
      run_.count(&Counters::retries_collapsed);
      result.added.push_back(earlier == nullptr ? Dot{} : earlier->dot);
      result.clocks.push_back(earlier == nullptr ? Hlc{} : earlier->hlc);
      continue;
    }
    auto made = version;
    const auto numbers = dot_for(made, shard, row);
    if (!numbers) return fail(Errc::kBusy, "this host is still preparing its disk for writes; try again");
    const auto [dot, dot_after] = *numbers;
    if (run_.bug(PlantedBug::kRetryIsNewEvent))
      made.event = {ClientId{dot.counter % Dot::kFirstUndated}, 1, dot.counter % Dot::kFirstUndated};
    auto event_after = made.event.sequence - 1;
    if (i < put.previous.size()) event_after = std::min(event_after, put.previous[i]);
    if (run_.bug(PlantedBug::kVouchForUnseenEvents)) event_after = 0;
    run_.observe_clock(made.hlc);
    result.clocks.push_back(made.hlc);
    add_version(row, std::move(made), dot, dot_after, event_after);
    result.added.push_back(dot);
  }
  if (auto ok = check_growth(volume, put, before, row); !ok) return pass(std::move(ok));
  result.context = row.context;
  result.gone = row.gone;
  for (const auto& v : row.versions) result.live.push_back(v.dot);
  if (row.versions.size() > 1) run_.count(&Counters::siblings_made);
  const auto live = std::ranges::count(row.versions, false, &Version::tombstone);  // each hard link is a marker
  if (static_cast<std::size_t>(live) >= kManySiblings) run_.count(&Counters::puts_beside_many);
  return result;
}

}  // namespace kinfs::cluster
