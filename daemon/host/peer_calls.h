// Calls the commands of other daemons, beside the node. A daemon that does not know the command refuses it.
//
// Messages may be lost, late or repeated. A call without an answer is sent once more after half of its time.
//
// Threading: the thread of the host.
#pragma once

#include <functional>
#include <map>
#include <optional>

#include "daemon/host/service.h"

namespace kinfs::daemon {

class PeerCalls : public Service {
 public:
  using Send = std::function<void(NodeId to, std::uint64_t id, std::uint32_t ttl_ms, const cluster::AdminRequest&)>;
  /// Gets nullopt if no answer has come in time.
  using Done = std::function<void(std::optional<Result<Bytes>>)>;
  /// The ids of the calls follow `last_id`. `now_ms` is a steady clock.
  PeerCalls(std::uint64_t last_id, std::function<std::int64_t()> now_ms, Send send)
      : now_ms_(std::move(now_ms)), send_(std::move(send)), last_id_(last_id) {}

  /// Calls `done` once; at once after close().
  void call(NodeId host, cluster::AdminRequest command, std::uint32_t timeout_ms, Done done);
  /// Returns false if no call waits for this answer.
  bool answered(NodeId from, std::uint64_t id, const cluster::Answer& answer);

  void tick() override;
  bool idle() const override { return calls_.empty(); }
  void close() override;

 private:
  struct UnderWay {
    cluster::AdminRequest command;
    std::uint32_t timeout_ms = 0;
    std::int64_t sent_ms = 0;
    Done done;
    bool is_repeated = false;
  };
  const std::function<std::int64_t()> now_ms_;
  const Send send_;
  std::uint64_t last_id_;
  std::map<std::pair<NodeId, std::uint64_t>, UnderWay> calls_;
  bool is_closed_ = false;
};

/// PeerCalls::call() for a coroutine. Fails with kUnavailable if no answer comes in time, and with kUnsupported if the
/// host does not know the command. These errors name the host.
Task<Result<Bytes>> ask_peer(PeerCalls& calls, const cluster::Node& node, NodeId host, cluster::AdminRequest command,
                             std::uint32_t timeout_ms);

}  // namespace kinfs::daemon
