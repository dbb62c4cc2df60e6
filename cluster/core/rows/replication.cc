#include "cluster/core/rows/replication.h"

#include <algorithm>
#include <utility>

namespace kinfs::cluster {

Replication::Plan Replication::plan_alone(std::uint64_t id, bool sync) const {
  Plan plan;
  plan.id = id;
  plan.sync = sync;
  // The journal is like a keeper that is always away: what it is to get is kept here.
  plan.preference = {run_.config.self, kJournal};
  plan.keepers = run_.bug(PlantedBug::kForgetJournal) ? 1 : 2;
  plan.quorums = {{{run_.config.self}, 1}};
  plan.self_keeps = true;
  return plan;
}

Replication::Plan Replication::plan(std::uint64_t id, ItemKind kind, std::uint16_t partition, bool sync) const {
  if (disk_.works_alone(partition)) return plan_alone(id, sync);
  Plan plan;
  plan.id = id;
  plan.sync = sync;
  auto preference = ring_.placement.preference(kind, partition);
  plan.preference = std::move(preference.nodes);
  plan.keepers = preference.keepers;
  for (auto i = plan.keepers; i-- > 0;) {
    if (plan.preference[i] == run_.config.self || ring_.wants_all(plan.preference[i], kind, partition)) continue;
    plan.preference.erase(plan.preference.begin() + static_cast<std::ptrdiff_t>(i));
    --plan.keepers;
  }
  if (kind == ItemKind::kBlock)  // nor can a full host stand in
    std::erase_if(plan.preference, [this](NodeId node) { return node != run_.config.self && ring_.is_full(node); });
  if (run_.bug(PlantedBug::kTellOwnersAlone))
    plan.keepers = std::min(plan.keepers, ring_.placement.owners(partition).size());
  plan.quorums = ring_.placement.write_quorums(partition);
  plan.self_keeps = ring_.keeps(kind, partition);
  return plan;
}

bool Replication::has_before(std::uint64_t id) const {
  return std::any_of(under_way_.begin(), under_way_.end(), [id](const auto& entry) { return entry.first < id; });
}

std::vector<NodeId> Replication::hinted_here(const std::vector<NodeId>& preference, std::size_t keepers) const {
  std::vector<NodeId> down, here;
  std::size_t stand_ins = 0;
  bool own = false;
  for (std::size_t i = 0; i < preference.size(); ++i) {
    const bool self = preference[i] == run_.config.self;
    const bool healthy = ring_.peers.healthy(preference[i]);
    own |= self && i < keepers;
    if (i < keepers && !healthy) down.push_back(preference[i]);
    if (i >= keepers && healthy && !self) ++stand_ins;
  }
  // Stand-ins are given out in the order of the keepers: the last ones go without.
  for (std::size_t i = 0; i < down.size(); ++i) {
    const bool keeps_first = i == 0 && !own;
    if (stand_ins > 0 && !keeps_first) {
      --stand_ins;
    } else {
      here.push_back(down[i]);
    }
  }
  return here;
}

void Replication::begin(Plan plan) {
  const auto id = plan.id;
  auto& op = under_way_.emplace(id, UnderWay{}).first->second;
  op.plan = std::move(plan);
  op.next_stand_in = op.plan.keepers;
  op.origin = id;
  if (op.plan.stands) {
    op.against.emplace();
  } else {
    effects_.on_save_failure(id, [this, id, fail = op.plan.fail](const Error& error) {
      outbox_.forget(id);
      const auto it = under_way_.find(id);
      if (it != under_way_.end()) {
        answered_ -= it->second.answered;
        under_way_.erase(it);
      }
      run_.count(&Counters::refused);
      fail(error);
    });
  }
  // All at once, although fewer are waited for: the first of two answers comes sooner than that of a chosen one. To
  // send the third copy later, several together, took a sixth of the system calls away, and each create 10 % longer.
  for (std::size_t i = 0; i < op.plan.keepers; ++i) {
    const auto keeper = op.plan.preference[i];
    if (keeper == run_.config.self || !ring_.peers.healthy(keeper)) continue;
    // Hosts without a vote are told of an exclusive write once it stands.
    if (!op.against || votes(op.plan.quorums, keeper)) ask_keeper(op, keeper);
  }
  if (op.against) return decide(id);
  cover_absent(op);
}

/// Finds stand-ins for the keepers that are down.
void Replication::cover_absent(UnderWay& op) {
  const auto here = hinted_here(op.plan.preference, op.plan.keepers);
  op.stands_in = !op.plan.self_keeps && !here.empty();
  for (std::size_t i = 0; i < op.plan.keepers; ++i) {
    const auto keeper = op.plan.preference[i];
    if (ring_.peers.healthy(keeper)) continue;
    if (std::find(here.begin(), here.end(), keeper) == here.end()) stand_in(op, {keeper});
  }
}

/// Ends the contest of an exclusive write once the answers that are missing cannot change it.
void Replication::decide(std::uint64_t id) {
  auto& op = under_way_.at(id);
  if (op.confirmed.empty() && op.against->empty() && !op.pending.empty()) return;  // nothing to decide on yet
  auto taken = op.confirmed;
  auto here = op.plan.look_here();  // others may have changed the rows since
  if (here && here->is_taken()) taken.push_back(run_.config.self);
  auto possible = taken;
  for (const auto node : op.pending.peers()) possible.push_back(node);
  const bool enough = met_by(op.plan.quorums, taken);
  const bool is_free = op.against->empty() && (!here || here->is_taken());
  if (!enough && !op.pending.empty() && (is_free || met_by(op.plan.quorums, possible))) return;
  op.decided_alone = !enough;
  if (enough || is_free) return stand(id);
  auto lost = std::move(under_way_.extract(id).mapped());
  if (here && !here->is_taken()) lost.against->push_back(std::move(*here));
  const bool perhaps_put = !lost.confirmed.empty() || lost.perhaps_taken || !lost.pending.empty();
  if (perhaps_put) lost.plan.left_open();
  lost.plan.kept_out(*lost.against, perhaps_put);
}

/// From now on the write is like any other, also for the hosts that would not take it, or were not asked.
void Replication::stand(std::uint64_t id) {
  auto& op = under_way_.at(id);
  op.against.reset();
  for (std::size_t i = 0; i < op.plan.keepers; ++i) {
    const auto keeper = op.plan.preference[i];
    const bool is_asked = contains(op.pending.peers(), keeper) || contains(op.confirmed, keeper);
    if (!is_asked && keeper != run_.config.self && ring_.peers.healthy(keeper)) ask_keeper(op, keeper);
  }
  cover_absent(op);
  op.origin = run_.new_id();
  const bool is_only_here = op.confirmed.empty() && op.pending.empty() && !op.perhaps_taken;
  const auto failed = [this, id, is_only_here, left_open = op.plan.left_open, fail = op.plan.fail](const Error& error) {
    outbox_.forget(id);
    left_open();
    if (under_way_.contains(id)) return not_here(id, error);
    fail(is_only_here ? error : leave_open(error));  // all others had answered, and the answer fell with the save
  };
  effects_.on_save_failure(op.origin, failed);
  const auto stands = std::move(op.plan.stands);  // the write may end meanwhile
  if (auto saved = stands(op.plan, op.origin); !saved) failed(saved.error());
}

/// An exclusive write could not be saved here. Others may have it.
void Replication::not_here(std::uint64_t id, const Error& error) {
  auto& op = under_way_.at(id);
  if (op.confirmed.empty() && op.pending.empty() && !op.perhaps_taken) {
    const auto fail = op.plan.fail;
    under_way_.erase(id);
    run_.count(&Counters::refused);
    return fail(error);
  }
  std::erase(op.confirmed, run_.config.self);
  op.decided_alone |= !met_by(op.plan.quorums, op.confirmed);
  answered_ -= std::exchange(op.answered, false);  // that answer was not sent, since the save failed
  op.origin = id;
  op.here = true;
  op.hint_lost = true;
  if (error.code == Errc::kNoSpace && op.confirmed.empty() && !op.perhaps_taken) op.no_room = error;
  settle(id);
}

void Replication::ask_keeper(UnderWay& op, NodeId keeper) {
  if (contains(op.plan.needs_one_of, keeper)) return ask(op, keeper, std::exchange(op.plan.hints, {}));
  if (!op.plan.told || votes(op.plan.quorums, keeper) || gate_.has_lease(keeper) || keeper == op.plan.forwarded_by)
    return ask(op, keeper, {});
  outbox_.add(op.plan.id, keeper, *op.plan.told);
  if (run_.bug(PlantedBug::kCountKeepers)) op.confirmed.push_back(keeper);
}

void Replication::ask(UnderWay& op, NodeId node, std::vector<NodeId> hint_for) {
  const bool has_own_body = op.plan.body_for_owner && votes(op.plan.quorums, node);
  auto body = has_own_body ? op.plan.body_for_owner(/*is_whole=*/false) : op.plan.body(hint_for);
  CallTerms terms{.id = op.plan.id};
  if (!contains(op.plan.needs_one_of, node)) terms.wait_ms = ring_.timeout_ms(node);  // else it waits for a slow disk
  auto then = std::bind_front(&Replication::answered, this, op.plan.id, std::move(hint_for));
  if (auto* block = std::get_if<WriteBlock>(&body))
    return net_.block_sender.send(op.pending, node, std::move(*block), std::move(terms), std::move(then));
  if (auto* many = std::get_if<HandOver>(&body))
    return net_.calls.ask(op.pending, node, std::move(*many), std::move(terms), std::move(then));
  const auto as_rows = [&op](Body rows) {
    std::get<WriteRows>(rows).exclusive = op.against.has_value();
    return std::get<WriteRows>(std::move(rows));
  };
  if (has_own_body) terms.whole = [&op, as_rows] { return Body(as_rows(op.plan.body_for_owner(/*is_whole=*/true))); };
  net_.calls.ask(op.pending, node, as_rows(std::move(body)), std::move(terms), std::move(then));
}

void Replication::stand_in(UnderWay& op, std::vector<NodeId> keepers) {
  if (!op.plan.self_keeps && !std::exchange(op.stands_in, true)) return keep_hints(op, keepers);
  const auto& list = op.plan.preference;
  while (op.next_stand_in < list.size()) {
    const auto node = list[op.next_stand_in++];
    if (node == run_.config.self || !ring_.peers.healthy(node)) continue;
    ask(op, node, std::move(keepers));
    return;
  }
  keep_hints(op, keepers);
}

void Replication::keep_hints(UnderWay& op, const std::vector<NodeId>& keepers) {
  if (!op.plan.keep_hints) {
    op.plan.hints.insert(op.plan.hints.end(), keepers.begin(), keepers.end());  // see settle()
    return;
  }
  const auto id = op.plan.id;
  // An origin of its own: should this fail, what else is under way for this write goes on.
  if (op.hint_round != run_.round()) {
    op.hint_round = run_.round();
    op.hint_origin = run_.new_id();
    op.hint_syncs = 0;
  }
  effects_.on_save_failure(op.hint_origin, [this, id](const Error&) { hint_failed(id); });
  op.plan.keep_hints(op.hint_origin, keepers);
  if (!op.plan.sync) return;
  ++op.hints_syncing;
  ++op.hint_syncs;
  effects_.after_sync(op.hint_origin, [this, id] {
    const auto it = under_way_.find(id);
    if (it == under_way_.end()) return;
    --it->second.hints_syncing;
    settle(id);
  });
}

void Replication::hint_failed(std::uint64_t id) {
  run_.count(&Counters::refused);
  const auto it = under_way_.find(id);
  if (it == under_way_.end()) return;
  it->second.hint_lost = true;
  it->second.hints_syncing -= it->second.hint_syncs;  // skipped with the failed save
  settle(id);
}

void Replication::confirmed_here(std::uint64_t id) {
  const auto it = under_way_.find(id);
  if (it == under_way_.end()) return;
  it->second.here = true;
  if (it->second.plan.self_keeps) it->second.confirmed.push_back(run_.config.self);
  settle(id);
}

void Replication::answered(std::uint64_t id, const std::vector<NodeId>& hint_for, const Outcome& got) {
  auto& op = under_way_.at(id);
  const bool is_needed = contains(op.plan.needs_one_of, got.from) && !contains(op.confirmed, got.from);
  const bool is_for_itself = hint_for.empty() || is_needed;
  if (got || got.is_silent || got.error->code != Errc::kNoSpace) op.no_room.reset();
  if (!got) {
    op.perhaps_taken |= got.is_silent;
    if (is_needed) op.failure = got.error;
    auto keepers = hint_for;
    if (is_for_itself) keepers.push_back(got.from);
    if (!op.against) stand_in(op, std::move(keepers));
  } else if (auto* why = std::get_if<WriteRowsReply>(&got.message->body); why != nullptr && !why->is_taken()) {
    if (!op.against) return ask(op, got.from, hint_for);  // the write stands already
    op.against->push_back(std::move(*why));
  } else if (is_for_itself) {
    op.confirmed.push_back(got.from);
  }
  settle(id);
}

/// Rows wait for the holders of read leases. Blocks need not: they never change, and a reader asks for one that it
/// lacks.
void Replication::answer(const UnderWay& op, std::uint64_t origin, bool degraded) {
  const auto& plan = op.plan;
  if (!plan.told || !gate_.has_leases()) return plan.answer(origin, degraded);
  WriteGate::Write write{.origin = origin, .have = op.confirmed, .asked_as = plan.id, .writer = plan.writer};
  if (!plan.sync) write.asked = op.pending.peers();  // else a copy is confirmed sooner
  if (!plan.is_withheld && !run_.bug(PlantedBug::kAnswerBeforeHolders)) {
    write.rows = [&told = *plan.told] { return std::vector<RowsOfKey>{{told.volume, told.partition_key, *told.rows}}; };
  }
  if (!gate_.holds(write, [then = plan.answer, origin, degraded] { then(origin, degraded); }))
    plan.answer(origin, degraded);
}

void Replication::settle(std::uint64_t id) {
  const auto it = under_way_.find(id);
  if (it == under_way_.end()) return;
  auto& op = it->second;
  if (op.against) return decide(id);
  if (!op.plan.hints.empty() && op.next_hinter < op.confirmed.size())
    ask(op, op.confirmed[op.next_hinter++], std::exchange(op.plan.hints, {}));
  const bool enough = met_by(op.plan.quorums, op.confirmed) ||
                      (run_.bug(PlantedBug::kCountKeepers) && op.confirmed.size() >= op.plan.quorums.front().quorum);
  const bool hints_kept = op.hints_syncing == 0 || run_.bug(PlantedBug::kAnswerBeforeHint);
  const bool nothing_more = op.pending.empty() && op.here && hints_kept;
  // The state is saved here. If W others have synced it, nobody waits for this disk.
  if (!op.answered && (enough || nothing_more)) {
    op.answered = true;
    ++answered_;
    const auto open = [fail = op.plan.fail] {
      fail({Errc::kTimeout,
            "too few hosts stored the write, and this one has no room to keep it for the others, so it may or may not "
            "take effect; free some disk space"});
    };
    if (enough) {
      answer(op, op.origin, op.decided_alone);
    } else if (op.failure && !OwnerQuorum{op.plan.needs_one_of, 1}.met_by(op.confirmed)) {
      op.plan.fail(*op.failure);
    } else if (op.no_room) {
      op.plan.fail(*op.no_room);
    } else if (op.hint_lost || !op.plan.hints.empty()) {
      open();
    } else if (op.hint_round == run_.round()) {
      // The answer stands or falls with the hint.
      effects_.on_save_failure(op.hint_origin, [open](const Error&) { open(); });
      answer(op, op.hint_origin, true);
    } else {
      answer(op, op.origin, true);
    }
  }
  if (!nothing_more) return;
  answered_ -= op.answered;
  under_way_.erase(it);
}

}  // namespace kinfs::cluster
