#include "cluster/core/locks/lock_coordinator.h"

#include <algorithm>
#include <utility>

namespace kinfs::cluster {
namespace {

constexpr std::int64_t kRepeatLockCallMs = 200;

}  // namespace

void LockCoordinator::ask(const Asker& asker, LockCall call) {
  const auto id = run_.new_id();
  call.laptop = asker.local ? NodeId{} : asker.node;
  if (polls_.size() >= run_.config.max_under_way) {
    return net_.answer(id, asker, Error{Errc::kBusy, "this host has too many lock calls under way; try again"});
  }
  if (run_.bug(PlantedBug::kJumpLockQueue)) call.awaited.clear();
  const auto partition = partition_of(call.volume, call.file_id);
  auto majorities = ring_.placement.write_quorums(partition);
  for (auto& group : majorities) group.quorum = 0;
  raise_to_majority(majorities);
  auto& poll = polls_[id] = {asker, call, ring_.placement.owners(partition), std::move(majorities), run_.now.mono_ms};
  for (const auto owner : poll.owners) {
    if (owner == run_.config.self) continue;
    // A call that waits for a range gets a second vote.
    const CallTerms terms{.id = id,
                          .wait_ms = 2 * ring_.timeout_ms(owner),
                          .ttl_ms = ring_.timeout_ms(owner),
                          .outlasts_suspicion = true,
                          .hears_late = true,
                          .again_ms = kRepeatLockCallMs};
    net_.calls.ask(poll.asked, owner, call, terms, [this, id](const Response<LockVote>& got) {
      if (got) voted(id, got.from, std::move(*got));
    });
  }
  if (contains(poll.owners, run_.config.self)) vote(run_.config.self, id, call);
}

void LockCoordinator::vote(NodeId from, std::uint64_t id, const LockCall& call) {
  for (auto& ballot : voter_.vote(from, id, call)) {
    if (ballot.to == run_.config.self) {
      voted(ballot.id, ballot.to, std::move(ballot.vote));
    } else {
      net_.send(run_.new_id(), ballot.to, ballot.id, run_.config.request_timeout_ms, std::move(ballot.vote));
    }
  }
  for (const auto& [via, recall] : voter_.recalls(call)) recalls_.pass(via, recall);
}

void LockCoordinator::voted(std::uint64_t id, NodeId from, LockVote vote) {
  const auto it = polls_.find(id);
  if (it == polls_.end()) return;
  // An owner's consent may overtake its earlier objection.
  const auto known = it->second.votes.try_emplace(from, vote).first;
  if (!vote.obstacle) known->second = std::move(vote);
  if (settle(it->second)) polls_.erase(it);
}

bool LockCoordinator::settle(Poll& poll) {
  using Verdict = LockResult::Verdict;
  const auto age_ms = run_.now.mono_ms - poll.began_ms;
  const bool is_final = std::ranges::none_of(poll.asked.peers(), [this](NodeId n) { return ring_.peers.healthy(n); });
  if (!poll.asker) return is_final;
  auto result = tally(poll.call.verb, poll.majorities, poll.votes, is_final);
  if (run_.bug(PlantedBug::kLockByOneVote) && poll.votes.size() == 1 && !poll.votes.begin()->second.obstacle) {
    result = LockResult{Verdict::kGranted};
  }
  if (!result) return false;
  const bool is_free = result->verdict == Verdict::kGranted || result->verdict == Verdict::kAlone;
  if (!is_free && poll.call.waits() && age_ms < kLockAwaitMs) return false;
  net_.answer(run_.new_id(), *poll.asker, *result);
  poll.asker.reset();
  return is_final;
}

void LockCoordinator::tick() {
  for (auto it = polls_.begin(); it != polls_.end();) it = settle(it->second) ? polls_.erase(it) : std::next(it);
  if (!polls_.empty()) run_.tick_soon();
}

}  // namespace kinfs::cluster
