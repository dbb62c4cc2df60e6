// A call between daemons, declared once: its name, its request and response, and their form on the wire. Callers
// (peer_calls.h) and handlers see only the two types. The model is Garage's src/net/endpoint.rs.
//
// Threading: the thread of the host.
#pragma once

#include <concepts>

#include "daemon/host/commands.h"

namespace kinfs::daemon {

/// The decoders get bytes of other hosts: they must fail for malformed ones, and never throw.
template <class E>
concept Endpoint = requires(typename E::Request request, typename E::Response response) {
  { E::kName } -> std::convertible_to<const char*>;
  { E::encode_request(request) } -> std::same_as<Arguments>;
  { E::decode_request(Arguments()) } -> std::same_as<Result<typename E::Request>>;
  { E::encode_response(response) } -> std::same_as<Bytes>;
  { E::decode_response(ByteView()) } -> std::same_as<Result<typename E::Response>>;
};

template <Endpoint E>
using Respond = std::function<void(const Result<typename E::Response>&)>;

/// Returns the row of `E` for the table of commands; users and peers may call it. `handler` is as Command::Handler. A
/// malformed request gets the decoder's error, and does not reach the handler.
template <Endpoint E>
Command command_for(std::function<void(const Call&, const typename E::Request&, const Respond<E>&)> handler,
                    Command::When when = Command::When::kFreshPeers) {
  auto decode = [handler = std::move(handler)](const Call& call, const Reply& reply) {
    const auto request = E::decode_request(call.arguments);
    if (!request) return reply(request.error());
    handler(call, *request, [reply](const auto& response) { reply(to_answer(response.map(E::encode_response))); });
  };
  return {E::kName, Access::kUsersAndPeers, std::move(decode), when};
}

}  // namespace kinfs::daemon
