// Holds back commands until the node knows how its peers are.
//
// A node at rest probes seldom (cluster/core/base/rest.h), so it may take a host for up that died a while ago. A
// command wakes the node, and is served once each peer has answered or is suspected: after one round trip if all is
// well.
//
// Threading: the thread of the host.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <utility>

#include "cluster/core/node.h"

namespace kinfs::daemon {

class FreshAnswers {
 public:
  /// Wakes the node. Calls `serve` now, or in a later tick(): after half of `ttl_ms` at the latest.
  void ask(cluster::Node& node, cluster::Time now, std::uint32_t ttl_ms, std::function<void()> serve) {
    node.wake(now);
    waiting_.push_back({now.mono_ms + ttl_ms / 2, std::move(serve)});
    tick(node, now);
  }
  /// Call it after each tick of the node.
  void tick(const cluster::Node& node, cluster::Time now) {
    while (!waiting_.empty() && (node.knows_peers() || now.mono_ms >= waiting_.front().until_ms)) {
      const auto serve = std::move(waiting_.front().serve);
      waiting_.pop_front();
      serve();
    }
  }
  bool idle() const { return waiting_.empty(); }

 private:
  struct Waiting {
    std::int64_t until_ms;
    std::function<void()> serve;
  };
  std::deque<Waiting> waiting_;
};

}  // namespace kinfs::daemon
