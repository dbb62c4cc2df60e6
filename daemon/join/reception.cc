#include "daemon/join/reception.h"

#include <fmt/format.h>
#include <spdlog/spdlog.h>

#include <algorithm>
#include <utility>
#include <variant>

#include "cluster/net/event_loop.h"
#include "cluster/net/names.h"
#include "cluster/wire/invitation.h"

namespace kinfs::daemon {
namespace {

using cluster::EventLoop;
using cluster::Visitor;

constexpr std::uint64_t kLongestS = 30ull * 24 * 3600;

std::uint64_t now_s() { return static_cast<std::uint64_t>(EventLoop::wall_ms() / 1000); }

/// Limits for guests, who are few and send small requests.
cluster::UnixServerLimits guest_limits() {
  cluster::UnixServerLimits limits;
  limits.connections = 16;
  limits.requests_under_way = 4;
  limits.request_bytes_under_way = 64 << 10;
  limits.answer_bytes_waiting = 1 << 20;
  return limits;
}

}  // namespace

Result<Member> as_guest(const Member& asks) {
  if (cluster::node_id_of(asks.public_key) != asks.node) {
    return fail(Errc::kRefused, "the host that wants to join has an id that does not match its key");
  }
  if (auto good = check_name(asks.name); !good) return fail(Errc::kRefused, good.error().text);
  if (!check_dialled(asks.address)) {
    return fail(Errc::kRefused, fmt::format("{:?} is no address under which another host can dial {}; one looks like "
                                            "tcp://192.0.2.1:7946",
                                            asks.address, asks.name));
  }
  Member out;
  out.node = asks.node;
  out.name = asks.name;
  out.address = asks.address;
  out.public_key = asks.public_key;
  return out;
}

Result<std::unique_ptr<Reception>> Reception::open(const Config& config, Member own, cluster::ZmqTransport& transport,
                                                   Ask ask, std::function<Hlc()> hlc) {
  auto invitations = Invitations::open(config.data_dir + "/invitations.json");
  if (!invitations) return pass(std::move(invitations));
  std::unique_ptr<Reception> out(
      new Reception(config, std::move(own), transport, std::move(ask), std::move(*invitations)));
  transport.set_guests(out->invitations_.keys());
  transport.serve(
      Visitor::kGuest,
      [r = out.get()](auto connection, auto id, auto request, auto ttl_ms) {
        r->on_request(connection, id, std::move(request), ttl_ms);
      },
      std::move(hlc), guest_limits());
  return out;
}

Result<Reception::Invited> Reception::invite(std::uint64_t seconds) {
  if (seconds < 1 || seconds > kLongestS) {
    return fail(Errc::kInvalid,
                fmt::format("an invitation is valid for at least a second and at most {} days", kLongestS / 24 / 3600));
  }
  const auto now = now_s();
  auto keys = invitations_.issue(now, now + seconds);
  if (!keys) return pass(std::move(keys));
  transport_.set_guests(invitations_.keys());
  return Invited{cluster::encode_invitation({config_.cluster_id, config_.quorum.n, now + seconds, own_.name,
                                             own_.address, own_.public_key, keys->secret_key}),
                 now + seconds};
}

Result<void> Reception::dial(const std::string& id, const std::string& address) {
  // ZeroMQ would look a name up on the thread of all connections, and would later close its own listener.
  if (!check_dialled(address) || !cluster::is_number(parse_address(address)->first) || address == config_.listen)
    return fail(Errc::kInvalid, fmt::format("{:?} is not the numeric address of another host", address));
  dialled_[address] = {id, EventLoop::mono_ms()};
  return transport_.dial_guest(address);
}

void Reception::tick() {
  constexpr std::int64_t kLingerMs = 180'000;  // a guest that has reserved the invitation may wait for a busy cluster
  const auto now_ms = EventLoop::mono_ms();
  for (auto it = dialled_.begin(); it != dialled_.end();) {
    if (std::ranges::count(invitations(), it->second.id, &Invitations::Open::id) != 0) it->second.open_ms = now_ms;
    const bool is_over = now_ms - it->second.open_ms > kLingerMs;
    if (is_over) transport_.end_dialling_guest(it->first);
    it = is_over ? dialled_.erase(it) : std::next(it);
  }
}

std::vector<Invitations::Open> Reception::invitations() const { return invitations_.list(now_s()); }

Result<std::size_t> Reception::withdraw(const std::string& id) { return invitations_.withdraw(id, now_s()); }

void Reception::on_request(std::uint64_t connection, std::uint64_t id, cluster::Request request, std::uint32_t ttl_ms) {
  const auto refuse = [this, connection, id](Error error) {
    transport_.reply(Visitor::kGuest, connection, id, std::move(error));
  };
  auto* admit = std::get_if<cluster::AdmitRequest>(&request);
  if (admit == nullptr) return refuse({Errc::kRefused, "an invitation is for joining, and for nothing else"});
  const auto guest = transport_.visitor_of(Visitor::kGuest, connection);
  auto allowed = as_guest(admit->member);
  if (!allowed) {
    spdlog::warn("a host with an invitation was refused: {}", allowed.error().text);
    return refuse(std::move(allowed.error()));
  }
  const auto& member = admit->member = std::move(*allowed);
  if (auto error = invitations_.begin(guest, member.node, now_s())) {
    spdlog::warn("{} ({}) is not let in: {}", member.name, member.address, error->text);
    return refuse(std::move(*error));
  }
  joining_[{connection, id}] = {guest, member};
  ask_(connection, id, std::move(request), ttl_ms);
}

void Reception::reply(std::uint64_t connection, std::uint64_t id, cluster::Answer answer) {
  const auto* error = std::get_if<Error>(&answer);
  const auto found = joining_.extract({connection, id});
  if (!found.empty()) {
    using End = Invitations::End;
    const auto& [guest, member] = found.mapped();
    if (error == nullptr) spdlog::info("{} ({}) has joined", member.name, member.address);
    // After a timeout the guest may have been admitted. A guest that is told kBusy asks again at once, so the
    // invitation stays reserved: to free it and reserve it again would take two writes each time.
    const auto end = error == nullptr                ? End::kTakenIn
                     : error->code == Errc::kTimeout ? End::kUnknown
                     : error->code == Errc::kBusy    ? End::kAgain
                                                     : End::kRefused;
    if (const auto ended = invitations_.ended(guest, member.node, end); !ended) {
      spdlog::error("{}; no other host can use the invitation with which {} failed to join", ended.error().text,
                    member.name);
    }
  }
  transport_.reply(Visitor::kGuest, connection, id, std::move(answer));
}

}  // namespace kinfs::daemon
