// Counts the votes of a file's owners on one lock call.
//
// Two holders never get ranges that exclude each other, because:
//  1. each live lease was entered at a majority of some group of owners within the last kLockLeaseMs;
//  2. the votes name all groups that have owned the file in that time, so a change of members hides none;
//  3. a wish needs the consent of so many owners of each group that every majority includes one of them;
//  4. only owners that remember all of that time count for this.
// So one owner of three may restart or be replaced without any wait. After more, wishes wait until the leases that
// may be forgotten have been renewed or have ended.
#pragma once

#include <map>
#include <optional>

#include "cluster/core/ring/placement.h"

namespace kinfs::cluster {

using LockVotes = std::map<NodeId, LockVote>;

/// Returns the result; nullopt if more votes may change it. `majorities`: of the owners in each active layout.
/// `is_final`: no more votes will come.
std::optional<LockResult> tally(LockCall::Verb verb, const OwnerQuorums& majorities, const LockVotes& votes,
                                bool is_final);

}  // namespace kinfs::cluster
