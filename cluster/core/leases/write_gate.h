// Grants read leases (lease_holder.h), and keeps their promise: the answer to a write waits here until the holders have
// it, and the mounts of this host have heard of it (leases/change_feed.h), or until their leases have ended.
//
// A holder that lets a write wait for kReadRenewalMs gets no renewal. So a silent host delays the writers by
// kReadRenewalMs + kReadGrantMs at most. A holder that keeps slowing them down gets no lease for a while, each time for
// twice as long: it reads by quorum, and the writers go on at the pace of the fastest W owners.
//
// Leases are not stored. After a start, every write waits until those of the daemon before have ended.
//
// Threading: none.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <list>
#include <map>
#include <optional>
#include <vector>

#include "cluster/core/leases/change_feed.h"
#include "cluster/core/leases/lease_rules.h"

namespace kinfs::cluster {

class WriteGate : Uses<Run, const Ring, const OwnDisk, Network> {
 public:
  /// A write that is ready to be answered or confirmed.
  struct Write {
    std::uint64_t origin = 0;  // if a save of this origin fails in this round, the write is forgotten
    /// Returns the rows, for holders that lack them. Empty: the write waits for the mounts alone.
    std::function<std::vector<RowsOfKey>()> rows = {};
    std::optional<NodeId> from = {};  // its coordinator, unless this node is
    std::vector<NodeId> have = {};
    std::vector<NodeId> asked = {};  // were sent the rows under the id `asked_as`
    std::uint64_t asked_as = 0;
    std::optional<ClientId> writer = {};
  };

  WriteGate(Uses shared, ChangeFeed& feed) : Uses(shared), feed_(feed) {}
  void start();
  /// Returns the answer to `ask`; nullopt: it gets none.
  std::optional<LeaseGrant> grant(const Message& message, const AskLease& ask);
  /// Whether a lease that this node has granted, to a host or to a mount, may still last.
  bool has_leases() const;
  bool has_lease(NodeId holder) const;
  /// Whether another host holds one.
  bool has_holders() const;

  /// Returns false if nobody must be waited for. Otherwise next() hands out `then` when the wait is over. Write::rows
  /// is not called after this returns.
  bool holds(const Write& write, std::function<void()> then);
  /// `from` has the rows that were sent under that id. This counts also after their call has ended.
  void confirmed(std::uint64_t id, NodeId from);
  /// A mount has confirmed changes, or given its lease back.
  void mount_has_asked() { release(); }
  void save_failed(std::uint64_t origin);
  void tick();
  /// Returns what can go on now, one at a time; null: nothing. Each needs a round of its own.
  std::function<void()> next();
  bool idle() const { return held_.empty(); }

 private:
  struct Grant {
    std::uint64_t term = 0, question = 0;
    std::vector<NodeId> circle;
    bool covers_keys = true;
    std::int64_t until_ms = 0;
    std::int64_t delay_ms = 0;    // that the holder has cost the writers lately
    std::int64_t charged_ms = 0;  // up to this time, waiting is counted in `delay_ms`
    std::int64_t pause_ms = 0, paused_until_ms = 0;
  };
  struct Held {
    std::uint64_t origin = 0, round = 0;
    std::uint64_t asked_as = 0, copied_as = 0;
    std::int64_t since_ms = 0;
    std::vector<NodeId> holders;  // that still lack it
    ChangeFeed::Marks mounts;
    std::vector<RowsOfKey> rows;
    std::function<void()> then;
    OpenCalls copies;
  };
  std::int64_t now_ms() const { return run_.now.real_ms(); }
  void send_copy(Held& held, NodeId to);
  void charge(NodeId holder, std::int64_t since_ms);
  void release();

  ChangeFeed& feed_;
  std::map<NodeId, Grant> grants_;
  std::int64_t unknown_until_ms_ = 0;  // the end of the leases from before this start
  std::list<Held> held_;
  std::deque<std::function<void()>> ready_;
};

}  // namespace kinfs::cluster
