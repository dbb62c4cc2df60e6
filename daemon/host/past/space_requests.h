// Makes disk space for the writes that wait for it, and decides whether a program may overwrite one more file.
//
// A write waits if a mount of this host asks for space (fs/format/space_call.h), or if a laptop cannot hand over its
// changes because all near hosts in reach are full. The node then keeps its account up to date
// (cluster/core/disk/space_account.h), and space comes from these, in this order:
//  1. blocks that only laptops which are away, or the histories of other hosts, may need;
//  2. versions in this host's history, the costliest first, if their end frees blocks now;
//  3. earlier versions of files that are not closed. The write waits for some minutes at most;
//  4. for a laptop's changes alone, the protected versions of overwrites.h.
// Nothing goes for a write that would fail all the same.
//
// Threading: the thread of the node.
#pragma once

#include <optional>
#include <set>
#include <vector>

#include "cluster/core/node.h"
#include "daemon/host/past/history.h"
#include "daemon/host/peer_calls.h"
#include "fs/format/space_call.h"
#include "fs/rows/env.h"

namespace kinfs::daemon {

class SpaceRequests {
 public:
  SpaceRequests(History& history, const cluster::Node& node, fs::Env& env, PeerCalls& calls, const Store& store)
      : history_(history), node_(node), env_(env), calls_(calls), store_(store) {}

  void serve(const Call& call, const fs::SpaceRequest& request, const Respond<fs::SpaceCall>& respond);
  /// A row has lost a large file, so the account may grow.
  void file_has_gone(std::uint64_t bytes) { has_news_ = true, gone_bytes_ += bytes; }
  /// See PastDuty::wants_count.
  bool wants_count() const { return env_.mono_ms() < counts_until_ms_; }
  /// Answers requests, and sets History::demand(). Call it before History::trim(); each 50 ms unless idle().
  void tick();
  bool idle() const { return !wait_; }
  void report(Status& status) const;
  /// Answers the requests that wait.
  void close();

 private:
  using Space = fs::SpaceResponse::Space;
  /// The sizes are of the free space that the disk is to have.
  struct Wait {
    std::uint64_t least_bytes = 0, goal_bytes = 0;
    std::int64_t until_ms = 0;
    std::optional<std::int64_t> laptop_until_ms = {};
    std::uint64_t counted_at = 0;  // SpaceView::passes at which the account is up to date
    std::int64_t counting_since_ms = 0;
    std::uint64_t ordered_bytes = 0, ordered_past_bytes = 0;  // the last Demand::to_drop_bytes, and of how many
    std::uint64_t stuck_bytes = 0;                            // in the account, of which the history drops nothing
  };
  struct Waiter {
    std::uint64_t free_bytes = 0;
    std::int64_t until_ms = 0;
    Respond<fs::SpaceCall> respond;
  };

  void want(std::uint64_t least_bytes, std::uint64_t goal_bytes);
  void count_again();
  void follow_order();
  bool make_space(const StoreUsage& disk);
  void look_at_peers();
  std::uint64_t overwrite_bytes(std::uint64_t margin_quarters) const;
  Space judge_overwrite(const fs::SpaceRequest& request);

  History& history_;
  const cluster::Node& node_;
  fs::Env& env_;
  PeerCalls& calls_;
  const Store& store_;
  std::optional<Wait> wait_;
  std::vector<Waiter> waiters_;
  std::uint64_t gone_bytes_ = 0, judged_bytes_ = 0;  // since the last count, and at the last tick
  std::int64_t counts_until_ms_ = 0;
  bool has_news_ = false, is_space_coming_ = false, was_full_ = false;
  std::optional<std::int64_t> laptop_waits_since_ms_, refused_ms_;
  std::set<NodeId> told_;  // of Overwrites::allowed_for_ns(), or being told
};

}  // namespace kinfs::daemon
