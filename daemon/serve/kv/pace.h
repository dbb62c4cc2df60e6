// Keeps large keys from crowding out the files. They get at most half of the loop's time, and a quarter of the node's
// memory for requests. Small keys pass them.
//
// Threading: the loop's thread.
#pragma once

#include <deque>

#include "cluster/core/node.h"
#include "cluster/net/awake_clock.h"

namespace kinfs::daemon {

class KeyPace {
 public:
  explicit KeyPace(const cluster::Node& node) : node_(node) {}
  /// Ends when work on a row of so many bytes may begin. Fails with kBusy if too much waits, or the wait lasts beyond
  /// `until_ms`, by cluster::awake_ms().
  Task<Result<Unit>> turn(std::size_t bytes, std::int64_t until_ms);
  /// Returns the result of `work`, and rests for as long as that took.
  template <class F>
  auto charge(F work) {
    const auto began_ms = cluster::awake_ms();
    auto result = work();
    if (const auto now_ms = cluster::awake_ms(); now_ms > began_ms + 1) rests_until_ms_ = 2 * now_ms - began_ms;
    return result;
  }
  void tick();
  /// No turn waits any more.
  void close();
  bool idle() const { return waiting_.empty(); }

 private:
  bool is_free() const;

  const cluster::Node& node_;
  std::deque<std::pair<std::int64_t, Promise<Unit>>> waiting_;  // with their deadlines
  std::int64_t rests_until_ms_ = 0;
  std::size_t waiting_bytes_ = 0;
  bool is_closed_ = false;
};

/// A request that has waited for so long is refused: its client has given up, and may have written since.
inline constexpr std::int64_t kQueueMs = 5000;
inline bool in_time(std::int64_t until_ms) { return cluster::awake_ms() < until_ms; }
inline tl::unexpected<Error> too_late() {
  return fail(Errc::kBusy, "this host is too busy to serve the request in time; try again in a moment");
}

}  // namespace kinfs::daemon
