#include "daemon/host/peer_calls.h"

#include "cluster/net/awake_clock.h"

namespace kinfs::daemon {

Task<Result<std::string>> PeerCalls::ask(NodeId host, cluster::AdminRequest command, std::uint32_t patience_ms) {
  if (is_closed_) co_return fail(Errc::kCancelled, "the daemon is stopping");
  // These ids grow across starts, and lie far below those of the node.
  last_id_ = std::max(last_id_ + 1, node_.hlc().value >> 12);
  const Promise<cluster::Answer> answered;
  asked_[{host, last_id_}] = {cluster::awake_ms() + patience_ms, answered};
  send_(node_.message_to(host, last_id_, patience_ms, cluster::Forward{std::move(command)}));
  auto answer = co_await answered;
  if (auto* said = std::get_if<cluster::AdminAnswer>(&answer)) co_return std::move(said->json);
  const auto* error = std::get_if<Error>(&answer);
  if (error == nullptr || error->code == Errc::kUnsupported) {
    co_return fail(Errc::kUnsupported, node_.name_of(host) + " runs an older release; upgrade it");
  }
  co_return tl::unexpected(*error);
}

bool PeerCalls::receive(const cluster::Message& message) {
  if (const auto* reply = std::get_if<cluster::ForwardReply>(&message.body)) {
    const auto asked = asked_.extract({message.from, message.id});
    if (asked) asked.mapped().answered.set(reply->answer);
    return !asked.empty();
  }
  const auto* forward = std::get_if<cluster::Forward>(&message.body);
  const auto* command = forward != nullptr ? std::get_if<cluster::AdminRequest>(&forward->request) : nullptr;
  if (command == nullptr || !node_.shows_to(message.from) || node_.is_banned(message.from)) return false;
  auto answer = serve_(*command);
  if (!answer) return false;
  send_(node_.message_to(message.from, message.id, message.ttl_ms, cluster::ForwardReply{std::move(*answer)}));
  return true;
}

void PeerCalls::tick() {
  for (auto it = asked_.begin(); it != asked_.end();) {
    const auto one = it++;
    if (!is_closed_ && cluster::awake_ms() < one->second.until_ms) continue;
    const auto late = asked_.extract(one);
    late.mapped().answered.set(Error{Errc::kUnavailable, node_.name_of(late.key().first) + " does not answer"});
  }
}

void PeerCalls::close() {
  is_closed_ = true;
  tick();
}

}  // namespace kinfs::daemon
