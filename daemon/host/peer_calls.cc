#include "daemon/host/peer_calls.h"

namespace kinfs::daemon {

void PeerCalls::begin(NodeId host, cluster::AdminRequest command, std::uint32_t timeout_ms, Done<Bytes> done) {
  if (is_closed_) return done(std::nullopt);
  const auto id = ++last_id_;
  const auto& sent = calls_[{host, id}] = {std::move(command), timeout_ms, now_ms_(), std::move(done)};
  send_(host, id, timeout_ms, sent.command);
}

bool PeerCalls::answered(NodeId from, std::uint64_t id, const cluster::Answer& answer) {
  const auto ended = calls_.extract({from, id});
  if (ended) ended.mapped().done(to_result(answer));
  return !ended.empty();
}

void PeerCalls::tick() {
  const auto now_ms = now_ms_();
  for (auto next = calls_.begin(); next != calls_.end();) {
    const auto one = next++;
    auto& call = one->second;
    if (now_ms < call.sent_ms + call.timeout_ms / 2) continue;
    call.sent_ms = now_ms;
    if (std::exchange(call.is_repeated, true)) {
      calls_.extract(one).mapped().done(std::nullopt);
    } else {
      send_(one->first.first, one->first.second, call.timeout_ms, call.command);
    }
  }
}

void PeerCalls::close() {
  is_closed_ = true;
  while (!calls_.empty()) calls_.extract(calls_.begin()).mapped().done(std::nullopt);
}

}  // namespace kinfs::daemon
