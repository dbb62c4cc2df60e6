#include "cluster/core/locks/tally.h"

#include <vector>

namespace kinfs::cluster {
namespace {

bool meet_each_majority(const std::vector<NodeId>& witnesses, const LockVotes& votes) {
  for (const auto& [voter, vote] : votes) {
    for (const auto& group : vote.groups) {
      const OwnerQuorum half{group, static_cast<std::uint32_t>((group.size() + 1) / 2)};
      if (!half.met_by(witnesses)) return false;
    }
  }
  return true;
}

}  // namespace

std::optional<LockResult> tally(LockCall::Verb verb, const OwnerQuorums& majorities, const LockVotes& votes,
                                bool is_final) {
  using Verdict = LockResult::Verdict;
  std::vector<NodeId> consenting, witnesses, objecting;
  LockRange obstacle;
  for (const auto& [voter, vote] : votes) {
    (vote.obstacle ? objecting : consenting).push_back(voter);
    if (vote.obstacle && obstacle != kReservation) obstacle = *vote.obstacle;
    if (!vote.obstacle && vote.remembers) witnesses.push_back(voter);
  }
  const bool has_majority = met_by(majorities, consenting);
  if (has_majority && (verb == LockCall::Verb::kHold || meet_each_majority(witnesses, votes))) {
    return LockResult{Verdict::kGranted};
  }
  const auto refusal = obstacle == kReservation ? Verdict::kUndecided : Verdict::kRefused;
  if (met_by(majorities, objecting)) return LockResult{refusal, obstacle};
  if (!is_final) return std::nullopt;
  if (objecting.empty()) return LockResult{has_majority ? Verdict::kUndecided : Verdict::kAlone};
  const bool is_refused = consenting.empty() || verb == LockCall::Verb::kTest;
  return LockResult{is_refused ? refusal : Verdict::kUndecided, obstacle};
}

}  // namespace kinfs::cluster
