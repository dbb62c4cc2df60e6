// Tells the mounts of this host which rows others have changed, so that they can answer from their memory.
//
// Each mount's changes are numbered. The mount asks for those after the last number that it has heard, which confirms
// the earlier ones, and gets the answer as soon as there is one. After a gap, such as a new start, the answer is
// "everything". The numbers of two starts never meet.
//
// The *sole* mount of a roaming host needs no more than that. Any other mount must not miss a write that has completed,
// so it trusts its memory only under a lease, which ends no later than this node's own (leases/lease_holder.h). While
// that lasts, writes wait for its confirmation (leases/write_gate.h). The mount confirms once the kernel has dropped
// what is outdated; a counter in shared memory would spare the writer that wait, but the kernel would not look at it.
// An idle mount of a near host asks nothing, and its changes gather here.
//
// Threading: none.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "cluster/core/leases/lease_holder.h"
#include "cluster/core/network/network.h"

namespace kinfs::cluster {

class ChangeFeed : Uses<Run, const Ring, OwnDisk, Network> {
 public:
  /// Mounts, each with the number of a change.
  using Marks = std::vector<std::pair<ClientId, std::uint64_t>>;

  ChangeFeed(Uses shared, LeaseHolder& holder) : Uses(shared), holder_(holder) {}
  /// Takes a question, which go_on() answers.
  void ask(const Asker& asker, const ChangesRequest& request);
  /// Answers the waiting mounts for which there is a reason. Call it after each input, once its saves are carried out.
  void go_on();

  bool has_leases() const;
  /// Returns the mount that may put ahead: no other one here trusts its memory, and this node decides alone, or has the
  /// write lease.
  std::optional<ClientId> queue_owner() const;
  /// Whether a mount here would like to put ahead.
  bool wants_queue() const;
  /// Whether that mount, which follows, has confirmed all changes.
  bool has_heard_all(ClientId client) const { return mounts_.at(client).changes.empty(); }
  /// Returns the mounts with leases, but for `writer`, that have not confirmed all changes up to now.
  Marks unconfirmed(std::optional<ClientId> writer);
  /// Whether one of these still has its lease, and has not confirmed that change.
  bool waits_for(const Marks& marks) const;

 private:
  struct Mount {
    std::optional<Asker> waiting;
    std::optional<bool> wants_lease;  // as in its last question; nullopt: this host gives no leases
    std::int64_t asked_ms = 0;        // Time::mono_ms of that question, or of the answer to it
    std::int64_t asked_real_ms = 0;
    std::int64_t leased_until_ms = 0;
    bool wants_queue = false;
    bool is_sole = false;  // as it was told last
    bool has_gap = false;  // it must be told that everything may have changed
    std::uint64_t confirmed = 0;
    std::deque<RowKey> changes;  // that it has not confirmed
    std::uint64_t before = 0;    // the number before the first of them
    std::uint64_t last() const { return before + changes.size(); }
  };
  bool has_lease(const Mount& mount) const { return run_.now.real_ms() < mount.leased_until_ms; }
  bool works_alone() const;
  bool is_sole(const Mount& mount) const;
  std::int64_t lease_ms() const;
  void collect();
  void begin_anew(Mount& mount);
  void go_on(Mount& mount);
  void answer(Mount& mount, Changes changes);

  LeaseHolder& holder_;
  std::map<ClientId, Mount> mounts_;
};

}  // namespace kinfs::cluster
