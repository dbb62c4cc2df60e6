// Calls the endpoints of other daemons, beside the node. A daemon that does not know the endpoint refuses it.
//
// Messages may be lost, late or repeated. A call without an answer is sent once more after half of its time.
//
// Threading: the thread of the host.
#pragma once

#include <functional>
#include <map>
#include <optional>

#include "daemon/host/endpoint.h"
#include "daemon/host/service.h"

namespace kinfs::daemon {

class PeerCalls : public Service {
 public:
  using Send = std::function<void(NodeId to, std::uint64_t id, std::uint32_t ttl_ms, const cluster::AdminRequest&)>;
  /// Gets nullopt if no answer has come in time.
  template <class Response>
  using Done = std::function<void(std::optional<Result<Response>>)>;
  /// The ids of the calls follow `last_id`. `now_ms` is a steady clock.
  PeerCalls(std::uint64_t last_id, std::function<std::int64_t()> now_ms, Send send)
      : now_ms_(std::move(now_ms)), send_(std::move(send)), last_id_(last_id) {}

  /// Calls `done` once; at once after close(). A malformed response gives the decoder's error.
  template <Endpoint E>
  void call(NodeId host, const typename E::Request& request, std::uint32_t timeout_ms,
            Done<typename E::Response> done) {
    begin(host, {E::kName, E::encode_request(request)}, timeout_ms, [done = std::move(done)](const auto& bytes) {
      done(bytes ? std::optional(bytes->and_then(E::decode_response)) : std::nullopt);
    });
  }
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
    Done<Bytes> done;
    bool is_repeated = false;
  };
  void begin(NodeId host, cluster::AdminRequest command, std::uint32_t timeout_ms, Done<Bytes> done);

  const std::function<std::int64_t()> now_ms_;
  const Send send_;
  std::uint64_t last_id_;
  std::map<std::pair<NodeId, std::uint64_t>, UnderWay> calls_;
  bool is_closed_ = false;
};

/// PeerCalls::call() for a coroutine. Fails with kUnavailable if no answer comes in time. That error names the host.
template <Endpoint E>
Task<Result<typename E::Response>> ask_peer(PeerCalls& calls, const cluster::Node& node, NodeId host,
                                            typename E::Request request, std::uint32_t timeout_ms) {
  const Promise<std::optional<Result<typename E::Response>>> ended;
  calls.call<E>(host, request, timeout_ms, [ended](auto result) { ended.set(std::move(result)); });
  auto result = co_await ended;
  if (!result) co_return fail(Errc::kUnavailable, node.name_of(host) + " does not answer");
  co_return std::move(*result);
}

}  // namespace kinfs::daemon
