// Ends the wait of unchecked openings (unchecked_openings.h).
//
// A host has checked an opening once it has all rows
//  - of each near host in reach, if it has coordinated the opening: it may have missed a removal; or
//  - of a *witness*: a host that has said before that it has checked the opening; or
//  - of each near member, as they were after the opening had arrived. So none waits for a host that is gone for good.
//
// Equal sums show that in one round trip. If writes keep them different, a pass of anti-entropy does. A read lease
// checks all but early openings.
//
// Threading: none.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "cluster/core/leases/lease_holder.h"
#include "cluster/core/network/network.h"
#include "cluster/core/upkeep/anti_entropy.h"

namespace kinfs::cluster {

class OpeningCheck : Uses<Run, const Ring, const OwnDisk, GuardRows, Effects, Network> {
 public:
  OpeningCheck(Uses shared, AntiEntropy& anti_entropy, const LeaseHolder& leases)
      : Uses(shared), anti_entropy_(anti_entropy), leases_(leases) {}
  void tick();
  void answer(const Message& message, const CheckOpenings& question);
  /// Adds the near hosts by which the openings that the comparison since `since_ms` has brought will be checked.
  void add_to(CatchUp& state, std::int64_t since_ms);

 private:
  using Entry = UncheckedOpenings::Entry;
  /// The rows of a peer at some moment between the two times.
  struct State {
    std::int64_t asked_ms = INT64_MIN, answered_ms = INT64_MIN;
    Digest128 sum{};
    bool has_checked_all = false;
  };
  struct Peer {
    OpenCalls call;
    std::optional<State> told;                // this node has not had these rows yet
    State reached;                            // the last one that this node has had
    std::int64_t heard_until_ms = INT64_MIN;  // it has answered for all entries from before this time
  };
  std::vector<NodeId> near_peers() const;
  void ask_all();
  void ask(NodeId node, const OpeningId& after, std::int64_t began_ms);
  /// Returns whether this node now has the rows that a peer has told of.
  bool compare_sums();
  bool is_checked(const Entry& entry, const std::vector<NodeId>& near);
  void drop_checked();
  void compare_by_pass();

  AntiEntropy& anti_entropy_;
  const LeaseHolder& leases_;
  std::map<NodeId, Peer> peers_;
  std::uint64_t listed_ = 0;  // UncheckedOpenings::listed() at the last question
  std::int64_t asked_ms_ = 0, pause_ms_ = 0;
  std::int64_t next_pass_ms_ = 0, pass_pause_ms_ = 0;
  std::map<std::int64_t, std::int64_t> compared_ms_;  // by the `since_ms` of add_to()
};

}  // namespace kinfs::cluster
