// Brings the lock call of a client, or of a laptop, to the owners of the file's id, and answers with the result of
// their votes (tally.h). It keeps nothing between calls, so a mount whose daemon dies renews its locks through any
// other.
//
// Threading: none.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "cluster/core/locks/lock_voter.h"
#include "cluster/core/locks/recalls.h"
#include "cluster/core/locks/tally.h"
#include "cluster/core/network/network.h"

namespace kinfs::cluster {

class LockCoordinator : Uses<Run, const Ring, Network> {
 public:
  LockCoordinator(Uses shared, LockVoter& voter, Recalls& recalls) : Uses(shared), voter_(voter), recalls_(recalls) {}

  /// Answers with a LockResult, or with kBusy if too many calls are under way.
  void ask(const Asker& asker, LockCall call);
  /// Has this node vote on question `id` of `from`, and delivers the votes.
  void vote(NodeId from, std::uint64_t id, const LockCall& call);
  void tick();

 private:
  /// A poll goes on after its answer, until each healthy owner has voted: a lost release would block others.
  struct Poll {
    std::optional<Asker> asker;  // none once it is answered
    LockCall call;
    std::vector<NodeId> owners;
    OwnerQuorums majorities;
    std::int64_t began_ms = 0;
    LockVotes votes = {};
    OpenCalls asked = {};
  };
  void voted(std::uint64_t id, NodeId from, LockVote vote);
  /// Answers if the votes allow it. Returns whether the poll is over.
  bool settle(Poll& poll);

  LockVoter& voter_;
  Recalls& recalls_;
  std::map<std::uint64_t, Poll> polls_;  // by the id of their messages
};

}  // namespace kinfs::cluster
