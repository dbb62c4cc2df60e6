// Takes read leases, with which a near host answers reads from its own copy (after Moraru, Andersen, Kaminsky 2014,
// "Paxos Quorum Leases").
//
// The holder asks all near hosts that it reaches: its *circle*. Each of them promises, for the time of the lease, to
// answer no put, and to confirm no write of a host outside the circle, before the holder has it (write_gate.h). The
// holder is *current* while it has a lease of the whole circle, and has compared with each member after the last
// of these leases began. It then has every write that has completed with W owners:
//  1. Fewer than W near hosts are outside the circle. So the holder or a member has confirmed the write.
//  2. If it was answered before the last lease began, the comparison has found it at that member. So it has if it comes
//     from outside the circle, and that member had confirmed it by then.
//  3. Any other write was held back, by its coordinator or by that member.
//
// Where a few hosts own all rows of files (layout/layout.h), these alone count as near hosts in the above, and any near
// host may hold a lease. A lease covers keys only where each host keeps them.
//
// The comparison is one digest over all rows. If the digests keep differing, a pass of anti-entropy takes its place.
// Leases are taken only while somebody wants them, so idle hosts rest, and delay no writer.
//
// The *write lease* lets a mount put ahead (cluster/queue/put_queue.h). It comes with the read leases, and needs the
// grant of each other near host (write_lender.h). So a host that is the only near one always has it.
//
// Threading: none.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "cluster/core/leases/lease_rules.h"
#include "cluster/core/upkeep/anti_entropy.h"

namespace kinfs::cluster {

class LeaseHolder : Uses<Run, const Ring, const OwnDisk, Network> {
 public:
  LeaseHolder(Uses shared, AntiEntropy& anti_entropy) : Uses(shared), anti_entropy_(anti_entropy) {}
  void start() { relied_on_until_ms_ = now_ms() + kReadLeaseMs; }
  /// Takes and renews leases for the next second. Call it before anything has saved in this round, and tick() too.
  void want();
  void tick();
  /// A save has failed, so this node may lack a write.
  void save_failed();
  /// Returns for how long this node is sure to be current; 0: it is not current.
  std::int64_t current_for_ms() const;
  /// Asks for the write lease too, for the next seconds. Call it as want().
  void want_writes();
  /// Whether this node is current, and has the write lease for as long.
  bool has_writes() const;
  /// A granter has recalled the write lease.
  void give_writes_back();

 private:
  struct Lease {
    std::uint64_t term = 0, question = 0;
    std::int64_t until_ms = 0;
    bool is_compared = false;
    bool has_writes = false;
  };
  struct Question {
    std::uint64_t id = 0;
    std::int64_t asked_ms = 0;
    std::optional<Digest128> sum;  // of the rows here, at that time
  };
  std::int64_t now_ms() const;
  /// Returns the circle that is needed now; nullopt: this node cannot be current.
  std::optional<std::vector<NodeId>> needed_circle() const;
  bool has_all_leases() const;
  bool is_compared() const;
  void compare_anew();
  void compare_by_pass();
  void ask();
  void granted(const Question& question, const Response<LeaseGrant>& got);

  AntiEntropy& anti_entropy_;
  LayoutId layout_;
  std::vector<NodeId> circle_;
  std::map<NodeId, Lease> leases_;               // one for each of `circle_`
  OpenCalls questions_;
  std::uint64_t compare_after_ = 0;  // the sums of questions up to this id do not count
  std::uint64_t recalled_after_ = 0;  // answers to questions up to this id bring no write lease
  std::int64_t wanted_until_ms_ = 0, writes_wanted_until_ms_ = 0;
  std::int64_t next_question_ms_ = 0;
  std::int64_t relied_on_until_ms_ = 0;  // by mounts, perhaps: the circle must stay as it is
  std::int64_t compare_from_ms_ = 0;     // Time::mono_ms
  std::int64_t next_pass_ms_ = 0;
  int sums_asked_ = 0;  // since compare_anew()
};

}  // namespace kinfs::cluster
