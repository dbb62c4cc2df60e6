// Leaves a gap for each large version that this host has shed or evicted, and that has gone with another host's disk.
//
// A *pass* goes through the history after each start, in each new History::epoch(), and once a day. It asks the others
// about the roots that are not here. A version that has lost other blocks stays, since its sound parts can be read.
//
// Invariant: a version becomes a gap only when each member has said that it lacks the root. So a pass waits for all.
//
// Threading: the thread of the host.
#pragma once

#include "daemon/host/host.h"
#include "daemon/host/past/history.h"

namespace kinfs::daemon {

class HistoryAudit : public Service {
 public:
  HistoryAudit(Host& host, fs::Env& env) : host_(host), env_(env) {}
  void tick() override;

 private:
  /// Returns the other members, the near ones first; nullopt if one is away, or if the members are changing.
  std::optional<std::vector<NodeId>> witnesses() const;
  /// Looks at some records. Returns the pause before the next step.
  Task<std::int64_t> step(std::vector<NodeId> hosts);

  Host& host_;
  fs::Env& env_;
  std::uint64_t epoch_ = 0, next_stamp_ = 0;
  std::int64_t due_ms_ = 0;
  bool is_stepping_ = false;
  bool has_found_ = false;  // in this pass
};

}  // namespace kinfs::daemon
