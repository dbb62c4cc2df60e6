// Passes messages on at a limited rate and in their order, as a thin line does.
//
// Probes wait behind blocks on purpose: their delay tells both hosts how much to send, and how patient to be
// (cluster/core/ring/line_lag.h). So holding back received messages slows their sender down too.
//
// Threading: none.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <optional>

#include "cluster/core/message.h"

namespace kinfs::daemon {

class RateLimit {
 public:
  /// `pass_on` gets each message with what is left of its time to live. It must not call this object.
  explicit RateLimit(std::function<void(cluster::Message)> pass_on) : pass_on_(std::move(pass_on)) {}

  /// In bytes a second; nullopt: no limit.
  void set_rate(std::optional<std::int64_t> rate) { rate_ = rate; }
  /// Whether a new message may have to wait. If not, the caller can pass it on itself.
  bool is_in_use() const { return rate_ || !idle(); }
  /// Drops the message if kMostBytes wait already, or when its time is over.
  void take(cluster::Message message, std::int64_t now_ms);
  /// Call it every few milliseconds unless idle().
  void tick(std::int64_t now_ms);
  bool idle() const { return waiting_.empty(); }
  /// Drops the messages that wait.
  void clear();

  static constexpr std::int64_t kMostBytes = 32 << 20;

 private:
  struct Waiting {
    cluster::Message message;
    std::int64_t bytes = 0, until_ms = 0;
  };
  std::function<void(cluster::Message)> pass_on_;
  std::optional<std::int64_t> rate_;
  std::deque<Waiting> waiting_;
  std::int64_t waiting_bytes_ = 0;
  std::int64_t free_at_us_ = 0;  // when a line of this rate would have carried all that was passed on
};

}  // namespace kinfs::daemon
