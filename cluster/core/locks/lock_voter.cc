#include "cluster/core/locks/lock_voter.h"

#include <algorithm>

namespace kinfs::cluster {

void LockVoter::start(bool is_new) {
  const bool is_sure = is_new || run_.bug(PlantedBug::kForgetLeases);
  remembers_from_ms_ = run_.now.mono_ms + (is_sure ? 0 : kLockLeaseMs);
}

void LockVoter::note_layouts() {
  const auto now_ms = run_.now.mono_ms;
  const auto& active = ring_.placement.active();
  for (const auto& [id, layout] : active) {
    if (id.number != 0) layouts_[id] = {layout, std::nullopt};  // number 0 only lists hosts to ask for the members
  }
  for (auto& [id, recent] : layouts_) {
    if (!recent.ended_ms && !active.contains(id)) recent.ended_ms = now_ms;
  }
  std::erase_if(layouts_,
                [&](const auto& one) { return now_ms - one.second.ended_ms.value_or(now_ms) >= kLockLeaseMs; });
}

LockVote LockVoter::consent(const LockCall& call) const {
  LockVote out{std::nullopt, run_.now.mono_ms >= remembers_from_ms_};
  const auto partition = partition_of(call.volume, call.file_id);
  for (const auto& [id, recent] : layouts_) {
    if (recent.ended_ms && run_.bug(PlantedBug::kForgetLockOwners)) continue;
    const auto owners = recent.layout->owners(partition);
    out.groups.emplace_back(owners.begin(), owners.end());
  }
  return out;
}

std::vector<LockVoter::Ballot> LockVoter::vote(NodeId from, std::uint64_t id, const LockCall& call) {
  const auto now_ms = run_.now.mono_ms;
  note_layouts();
  const auto free = consent(call);
  std::vector<Ballot> out{{from, id, free}};
  const auto obstacle = out.front().vote.obstacle = leases_.enter(call, now_ms, from);
  if (obstacle && call.waits()) {
    auto& waiting = waiting_[{from, id}] = {call, now_ms + kLockAwaitMs};
    for (const auto& [via, recall] : recalls(call)) waiting.asked.insert(recall.holder);
  }
  for (auto& [asker, waiting] : waiting_) waiting.asked.erase(call.holder);
  std::erase_if(waiting_, [&](const auto& one) {
    const auto& other = one.second.call;
    if (other.volume != call.volume || other.file_id != call.file_id) return false;
    const bool is_answered = other.verb == LockCall::Verb::kAsk && one.second.asked.empty();
    if (!is_answered && leases_.obstacle(other, now_ms)) return false;
    out.push_back({one.first.first, one.first.second, free});
    return true;
  });
  return out;
}

void LockVoter::tick() {
  const auto now_ms = run_.now.mono_ms;
  note_layouts();
  if (now_ms < next_sweep_ms_) return;
  next_sweep_ms_ = now_ms + Rest::kTickMs;
  leases_.sweep(now_ms);
  std::erase_if(waiting_, [now_ms](const auto& one) { return one.second.until_ms <= now_ms; });
}

}  // namespace kinfs::cluster
