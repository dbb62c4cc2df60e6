// Grants the write lease (lease_holder.h), and keeps its promise: a program of this host reads and puts no row of files
// before the holder has given the lease back, or the lease has ended. The holder gives it back once W owners have all
// that its mount has put ahead.
//
// The lease is granted only while no program has used this host for a while. So two busy hosts do not pass it to and
// fro: neither gets it.
//
// Leases are not stored. A start counts as a grant to each other near host.
//
// Threading: none.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>

#include "cluster/core/leases/lease_rules.h"
#include "cluster/core/network/network.h"

namespace kinfs::cluster {

class WriteLender : Uses<Run, const Ring, Network> {
 public:
  explicit WriteLender(Uses shared) : Uses(shared) {}
  void start();
  /// Grants or renews the lease if it may, and returns whether it has. `is_idle`: no request is under way here.
  bool lend(NodeId holder, bool is_idle);
  /// A program uses this host. Returns false if it need not wait. Otherwise recalls the lease, and wait() must follow.
  bool recalls();
  /// next() hands out `then` when the lease is back.
  void wait(std::function<void()> then) { waiting_.push_back(std::move(then)); }
  void tick();
  /// Returns what can go on now, one at a time; null: nothing. Each needs a round of its own.
  std::function<void()> next();

 private:
  bool is_lent();

  std::map<NodeId, std::int64_t> until_ms_;  // by holder
  std::int64_t quiet_from_ms_ = 0;
  OpenCalls recalls_;
  std::deque<std::function<void()>> waiting_;
};

}  // namespace kinfs::cluster
