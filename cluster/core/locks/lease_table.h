// The range leases that one owner keeps in memory.
//
// Invariant: a wish is granted only if no live lease of another holder excludes it. Ranges that a call names as held
// are entered without that check: a majority has granted them, and this owner may have missed that or restarted since.
//
// A laptop puts its rows alone, so it cannot bring the writes of two hosts to different ranges together (patches.h).
// Its exclusive ranges of fcntl(2) therefore exclude those of all other holders, wherever they lie.
//
// Threading: none.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "cluster/core/message.h"

namespace kinfs::cluster {

class LeaseTable {
 public:
  /// Enters `call`, unless a later one of its holder is known. Returns the range that is in the way of its wish.
  /// `via`: the node that coordinates the call.
  std::optional<LockRange> enter(const LockCall& call, std::int64_t now_ms, NodeId via = {});
  /// Returns the same, and changes nothing.
  std::optional<LockRange> obstacle(const LockCall& call, std::int64_t now_ms) const;
  /// Returns the recalls that `call` causes, each with the node that gets it.
  std::vector<std::pair<NodeId, LockRecall>> recalls(const LockCall& call, std::int64_t now_ms) const;
  /// Frees the memory of leases that have ended.
  void sweep(std::int64_t now_ms);
  bool empty() const { return files_.empty(); }

 private:
  /// A lease without ranges stays too, so that an overtaken call does not bring them back.
  struct Lease {
    std::uint64_t sequence = 0;
    std::int64_t renewed_ms = 0;
    std::vector<LockRange> held;
    std::vector<LockWish> awaited;
    NodeId via{}, laptop{};
    bool has_wish = false;  // the wish of call `sequence` is among `held`
    /// Returns the range that excludes `range` of another holder, which is on that laptop or on a near host.
    std::optional<LockRange> against(const LockRange& range, NodeId other_laptop, std::int64_t now_ms) const;
  };
  using Leases = std::map<std::uint64_t, Lease>;  // by holder
  static std::optional<LockRange> held_against(const Leases& leases, std::uint64_t holder, NodeId laptop,
                                               const LockRange& range, std::int64_t now_ms);

  std::map<std::pair<VolumeId, Bytes>, Leases> files_;
};

}  // namespace kinfs::cluster
