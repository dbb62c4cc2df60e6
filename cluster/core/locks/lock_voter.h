// An owner's side of locks: enters calls into its leases, and votes on them. Nothing goes to the disk.
//
// Leases go by Time::mono_ms: a node that stood still has missed the renewals, and must not take that for their end.
//
// Threading: none.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "cluster/core/locks/lease_table.h"
#include "cluster/core/ring/ring.h"

namespace kinfs::cluster {

inline constexpr std::int64_t kLockAwaitMs = 500;  // see LockCall::Verb::kAwait

class LockVoter : Uses<const Run, const Ring> {
 public:
  explicit LockVoter(Uses shared) : Uses(shared) {}
  /// `is_new`: the node has never run on this disk, and so has forgotten no lease.
  void start(bool is_new);

  /// A vote for question `id` of node `to`, which may be this node.
  struct Ballot {
    NodeId to{};
    std::uint64_t id = 0;
    LockVote vote;
  };
  /// Returns the vote on `call`, and new votes for the calls whose wait it has ended.
  std::vector<Ballot> vote(NodeId from, std::uint64_t id, const LockCall& call);
  /// See LeaseTable::recalls().
  std::vector<std::pair<NodeId, LockRecall>> recalls(const LockCall& call) const {
    return leases_.recalls(call, run_.now.mono_ms);
  }
  void tick();

 private:
  struct Waiting {
    LockCall call;
    std::int64_t until_ms = 0;
    std::set<std::uint64_t> asked = {};  // for kAsk: the holders that have not called since
  };
  struct RecentLayout {
    std::shared_ptr<const Layout> layout;
    std::optional<std::int64_t> ended_ms;
  };
  void note_layouts();
  LockVote consent(const LockCall& call) const;

  LeaseTable leases_;
  std::map<std::pair<NodeId, std::uint64_t>, Waiting> waiting_;  // by asker and id
  std::map<LayoutId, RecentLayout> layouts_;                     // active within the last kLockLeaseMs
  std::int64_t remembers_from_ms_ = 0;
  std::int64_t next_sweep_ms_ = 0;
};

}  // namespace kinfs::cluster
