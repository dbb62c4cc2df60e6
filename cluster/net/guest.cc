#include "cluster/net/guest.h"

#include <fmt/format.h>
#include <poll.h>

#include <algorithm>

#include "cluster/net/awake_clock.h"
#include "cluster/net/names.h"
#include "cluster/net/zmq_line.h"
#include "cluster/wire/codec.h"

namespace kinfs::cluster {
namespace {

constexpr std::int64_t kPollMs = 50;  // its descriptors tell of commands, not of messages

/// A host may answer at only one of the addresses of its name.
std::string answering_address(const std::string& address) {
  const auto all = numeric_addresses(address);
  for (const auto& one : all) {
    if (&one == &all.back() || round_trip_ms(one)) return one;
  }
  return address;
}

}  // namespace

Result<Guest> Guest::open(const Invitation& invitation, const std::string& listen) {
  auto context = ZmqContext::start();
  if (!context) return pass(std::move(context));
  Guest guest(invitation, std::move(*context));
  const bool waits = !invitation.dials.empty();
  auto opened = guest.line_->open(
      guest.context_, invitation.host, waits ? listen : answering_address(invitation.address), invitation.public_key,
      key_pair_of(invitation.secret_key), kAnswersUnread, waits ? Dials::kOtherHost : Dials::kThisHost);
  if (!opened) return pass(std::move(opened));
  return guest;
}

/// The answer, if it is there; an error when what came is none.
std::optional<Result<Answer>> Guest::answer() {
  ZmqMessage message;
  auto& socket = line_->socket();
  while (socket.can_receive() && socket.receive(message, /*routed=*/false)) {
    auto received = receive_client_frame(message.header.view(), nullptr);
    auto* answer = received ? std::get_if<Answer>(&received->value.body) : nullptr;
    if (answer == nullptr) {
      return fail(Errc::kCorrupt, fmt::format("the answer of {} cannot be read; does it run another version of kinfs?",
                                              invitation_.host));
    }
    if (received->value.format != kFormatNumber) {
      return fail(Errc::kRefused,
                  fmt::format("{} runs {} release of kinfs than this host: give both the same one", invitation_.host,
                              received->value.format < kFormatNumber ? "an older" : "a newer"));
    }
    if (received->value.id == last_id_) return std::move(*answer);  // else it came too late
  }
  return std::nullopt;
}

Result<Admitted> Guest::ask(const AdmitRequest& host, std::uint32_t timeout_ms) {
  const auto header = share(encode(ClientFrame{++last_id_, timeout_ms, {}, Request{host}}).header);
  const std::uint64_t boot = random_boot();
  auto deadline = awake_ms() + timeout_ms;
  bool sent = false;
  for (auto left = std::int64_t{timeout_ms}; left > 0; left = deadline - awake_ms()) {
    const auto event = line_->look();
    stood_ = stood_ || line_->stands();
    if (event == ZmqEvent::kBroke && !stood_ && invitation_.dials.empty()) {
      return fail(Errc::kRefused, fmt::format("{} at {} does not know this invitation: it is over a month old, its "
                                              "cluster no longer exists, or another program has that port",
                                              invitation_.host, invitation_.address));
    }
    // A handshake takes four round trips, and has a time limit of its own.
    if (!stood_ && line_->is_connected()) deadline = awake_ms() + timeout_ms;
    if (!sent && line_->socket().can_send()) {
      sent = line_->send(*header, encode_hop({boot, mono_us(), static_cast<std::uint32_t>(left)}), nullptr);
    }
    if (auto got = answer()) {
      if (!*got) return pass(std::move(*got));
      if (auto* admitted = std::get_if<Admitted>(&**got)) return std::move(*admitted);
      if (auto* error = std::get_if<Error>(&**got)) return tl::unexpected(std::move(*error));
      return fail(Errc::kCorrupt, fmt::format("the answer of {} does not fit the request", invitation_.host));
    }
    std::array<pollfd, 2> fds{{{line_->descriptor(), POLLIN, 0}, {line_->monitor_descriptor(), POLLIN, 0}}};
    ::poll(fds.data(), fds.size(), static_cast<int>(std::min(left, kPollMs)));
  }
  if (!invitation_.dials.empty()) {
    return fail(
        Errc::kUnavailable,
        fmt::format("{0} has not reached this host at {1}: is {0} on, and does the firewall here let that port "
                    "through? If the code was used or has expired, or kinfsd on {0} has restarted, invite again",
                    invitation_.host, invitation_.dials));
  }
  return fail(Errc::kUnavailable, fmt::format("{} does not answer at {}{}", invitation_.host, invitation_.address,
                                              stood_ ? ""
                                                     : ": is it on, does kinfsd run there, and does a firewall let "
                                                       "that port through? If its address is another one, correct "
                                                       "cluster.address in its kinfs.toml, restart kinfsd there, and "
                                                       "invite again. If it is behind NAT, use `kinfs invite --dial`"));
}

}  // namespace kinfs::cluster
