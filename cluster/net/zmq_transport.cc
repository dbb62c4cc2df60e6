// See zmq_transport.h.
#include "cluster/net/zmq_transport.h"

#include <fmt/format.h>
#include <spdlog/spdlog.h>
#include <sys/epoll.h>

#include <array>
#include <charconv>
#include <deque>
#include <optional>
#include <unordered_map>

#include "cluster/net/answer_routes.h"
#include "cluster/net/dialler.h"
#include "cluster/net/lanes.h"
#include "cluster/net/pacing.h"
#include "cluster/net/pause_watch.h"
#include "cluster/net/refusal_log.h"
#include "cluster/net/remote_clients.h"
#include "cluster/wire/hop.h"

namespace kinfs::cluster {
namespace {

constexpr std::size_t kQueueMessages = 4096;   // per peer
constexpr std::size_t kQueueBytes = 32 << 20;  // per peer
constexpr int kMessagesPerTurn = 128;          // then others have their turn,
constexpr std::int64_t kTurnUs = 5000;         // and after as long: one may ask for a megabyte
constexpr std::int64_t kPurgeMs = 100;
constexpr std::size_t kPacedBytes = 16 << 10;  // after such a message, the connections are paced for kPacedMs
constexpr std::int64_t kPacedMs = 10'000;

/// The prefix before the id of a client's host, or of a guest's key.
constexpr std::array<std::string_view, kVisitorKinds> kPrefixes = {"client of ", "guest "};
constexpr std::array kVisitors = {Visitor::kClient, Visitor::kGuest};

std::string_view prefix_of(Visitor visitor) { return kPrefixes[static_cast<std::size_t>(visitor)]; }

std::string user_id_of(Visitor visitor, NodeId id) { return std::string(prefix_of(visitor)) + id_in_hex(id); }

/// The owner of the key that the other end of a connection has proven.
struct Proven {
  NodeId id{};
  std::optional<Visitor> visitor;  // nullopt: a node
};

Proven parse_user_id(const char* text) {
  std::string_view view = text == nullptr ? "" : text;
  Proven proven;
  for (const auto visitor : kVisitors) {
    if (!view.starts_with(prefix_of(visitor))) continue;
    proven.visitor = visitor;
    view.remove_prefix(prefix_of(visitor).size());
    break;
  }
  std::uint64_t id = 0;
  const auto [end, error] = std::from_chars(view.data(), view.data() + view.size(), id, 16);
  if (error != std::errc{} || end != view.data() + view.size()) return {};
  proven.id = NodeId{id};
  return proven;
}

}  // namespace

NodeId node_id_of(ByteView public_key) { return NodeId{read_be64(bytes_view(sha256(public_key)))}; }

struct ZmqTransport::Impl {
  struct Queued {
    SharedBytes header;
    SharedBytes payload;
    std::int64_t deadline_ms = 0;
    Bytes route;  // see AnswerRoutes::route_of()
    std::size_t size() const { return header->size() + (payload ? payload->size() : 0); }
  };
  struct Peer {
    Member member;
    std::unique_ptr<Dialler> dialler;
    std::string source;  // see Ends
    Bytes route;  // of the connection that it made, when it last sent on one; empty: none
    PacedSocket route_socket;
    std::int64_t paced_until_ms = 0;
    AnswerRoutes answers;
    std::deque<Queued> queue;
    std::size_t queued_bytes = 0;
    QueueDelay delay;
    std::unique_ptr<Lanes> lanes;  // see lanes_of()
  };

  EventLoop& loop;
  TransportConfig config;
  std::function<void(Message)> on_message;
  TransportCounters counters;
  // Closed in the reverse order: the sockets before the context, which waits for them.
  ZmqContext context;
  Dialler::Shared dialling{loop, context, config.keys, counters.dialled};
  ZmqSocket zap;
  ZmqSocket router;
  SharedPort port{loop};
  std::unordered_map<NodeId, Peer> peers;
  std::unordered_map<std::string, NodeId> admitted;          // by public key
  std::unordered_map<std::string, NodeId> admitted_clients;  // by client key: the host
  std::unordered_map<std::string, NodeId> admitted_guests;   // by key: its id
  std::array<std::optional<RemoteClients>, kVisitorKinds> visitors;
  std::set<NodeId> cut;
  std::set<NodeId> banned;
  std::set<Bytes> ended_routes;  // of the connections that banned hosts had
  RefusalLog refusals;
  LogPace liars;
  LogPace garbled;
  const std::uint64_t boot = fresh_random();
  bool unread = false;                                         // the ROUTER is to be read without being told
  std::set<NodeId> on_lines;                                   // who sends on the connection that was made from here
  bool routes_full = false;                                    // what is queued may go by the ROUTER later
  bool answered = false;                                       // in this turn, a visitor
  std::shared_ptr<bool> alive = std::make_shared<bool>(true);  // the loop's hooks outlive this

  Impl(EventLoop& l, TransportConfig c, std::function<void(Message)> f)
      : loop(l), config(std::move(c)), on_message(std::move(f)) {}

  ~Impl() {
    if (router) loop.remove(router.descriptor());
    if (zap) loop.remove(zap.descriptor());
  }

  Result<void> admit(const std::vector<Member>& members);
  void admit_clients(const Member& member, const Bytes& old_key);
  void set_members(const std::vector<Member>& members);
  Result<void> open_router();
  Peer& peer_of(const Member& member);
  Result<void> watch();
  std::string user_of(const std::string& key) const;
  void log_refusal(const std::string& address, const std::string& key, NodeId host);
  void answer_zap();
  void on_router();
  /// False: there is more.
  bool read_router();
  bool receive_one();
  void look_at_line(Peer& peer);
  bool read_lines();
  bool read_line(NodeId node);
  std::optional<SharedBytes> payload_of(const ZmqMessage& message);
  /// `route`: empty when it came on the connection that was made from here.
  void accept(ByteView route, ByteView header, SharedBytes payload, NodeId proven);
  std::optional<RemoteClients>& of(Visitor visitor) { return visitors[static_cast<std::size_t>(visitor)]; }
  void accept_visitor(Visitor visitor, ByteView route, ByteView header, SharedBytes payload, NodeId id);
  void serve(Visitor visitor, UnixServer::OnRequest on_request, std::function<Hlc()> hlc, UnixServerLimits limits);
  void send(const Message& message);
  Lanes& lanes_of(Peer& peer);
  void read_what_waits(NodeId node);
  void flush(Peer& peer);
  bool write(Peer& peer, Queued& item, std::int64_t now_ms);
  bool write_to_peer(Peer& peer, const Queued& item, const HopBytes& hop);
  /// Clears `route` if its connection is gone.
  bool write_on_route(Bytes& route, const Queued& item, const HopBytes& hop);
  void drop_front(Peer& peer);
  void purge(Peer& peer);
  void pace(Peer& peer) const;
  void report_too_large(const Message& message, std::size_t bytes);
};

// --- Opening ---

Result<void> ZmqTransport::Impl::admit(const std::vector<Member>& members) {
  if (config.keys.public_key.size() != kKeyBytes || config.keys.secret_key.size() != kKeyBytes) {
    return fail(Errc::kRefused, "this node's keys are not CURVE keys of 32 bytes");
  }
  if (node_id_of(config.keys.public_key) != config.self) {
    return fail(Errc::kRefused, fmt::format("node {} has the key of node {}", id_in_hex(config.self),
                                            id_in_hex(node_id_of(config.keys.public_key))));
  }
  for (const auto& member : members) {
    if (member.public_key.size() != kKeyBytes || node_id_of(member.public_key) != member.node) {
      return fail(Errc::kRefused, fmt::format("member {} ({}) is listed with a key that is not its own", member.name,
                                              id_in_hex(member.node)));
    }
    if (member.node == config.self) continue;
    peer_of(member);
  }
  return {};
}

void ZmqTransport::Impl::admit_clients(const Member& member, const Bytes& old_key) {
  if (member.client_key == old_key) return;
  const auto old = admitted_clients.find(old_key);
  if (old != admitted_clients.end() && old->second == member.node) admitted_clients.erase(old);
  if (member.client_key.size() == kKeyBytes) admitted_clients.try_emplace(member.client_key, member.node);
}

Result<void> ZmqTransport::Impl::open_router() {
  auto started = ZmqContext::start();
  if (!started) return pass(std::move(started));
  context = std::move(*started);
  auto check = context.key_check();
  if (!check) return pass(std::move(check));
  zap = std::move(*check);
  auto listening = context.listen(config.listen, config.keys);
  if (!listening) return pass(std::move(listening));
  router = std::move(*listening);
  if (const auto shared = port.open(router.listener()); !shared)
    spdlog::warn("{}: transfers to this host are slower, since lanes cannot share the port: {}", config.listen,
                 shared.error().text);
  return {};
}

/// Admits the member, or takes over its new description.
ZmqTransport::Impl::Peer& ZmqTransport::Impl::peer_of(const Member& member) {
  auto& peer = peers[member.node];
  admit_clients(member, peer.member.client_key);
  admitted[member.public_key] = member.node;
  peer.member = member;
  if (peer.dialler) return peer;
  peer.dialler = std::make_unique<Dialler>(dialling, member, [this, &peer] {
    look_at_line(peer);
    flush(peer);
  });
  if (banned.contains(member.node)) peer.dialler->shut();
  return peer;
}

void ZmqTransport::Impl::set_members(const std::vector<Member>& members) {
  for (const auto& member : members) {
    if (member.node == config.self) continue;
    if (member.public_key.size() != kKeyBytes || node_id_of(member.public_key) != member.node) {
      spdlog::error("{}: the member {} is ignored, because its key does not match its id", config.listen, member.name);
      continue;
    }
    peer_of(member).dialler->set_announced(member.address);
  }
}

Result<void> ZmqTransport::Impl::watch() {
  auto watched = loop.add(zap.descriptor(), EPOLLIN, [this](std::uint32_t) { answer_zap(); });
  if (watched) watched = loop.add(router.descriptor(), EPOLLIN, [this](std::uint32_t) { on_router(); });
  for (auto& [id, peer] : peers) {
    if (watched) watched = peer.dialler->start();
  }
  if (!watched) return watched;
  const std::weak_ptr<bool> guard = alive;
  loop.before_wait([this, guard] {
    if (guard.expired()) return false;
    const bool all = read_lines();
    if (unread) on_router();
    return unread || !all;
  });
  loop.every(kPurgeMs, [this, guard] {
    if (guard.expired()) return;
    for (auto& all : visitors) {
      if (all) all->sweep(EventLoop::mono_ms());
    }
    on_router();  // before the lines: who sends here is not looked for there
    for (auto& [id, peer] : peers) {
      purge(peer);
      pace(peer);
      if (peer.lanes) peer.lanes->tick();
      peer.dialler->tick(!peer.queue.empty(), peer.lanes && peer.lanes->has_just_stalled());
      look_at_line(peer);
      flush(peer);
    }
  });
  return {};
}

// --- Who is let in (ZeroMQ RFC 27, ZAP) ---

/// Empty: nobody. A node's key is never taken for one of clients, nor theirs for a guest's.
std::string ZmqTransport::Impl::user_of(const std::string& key) const {
  if (const auto node = admitted.find(key); node != admitted.end()) return id_in_hex(node->second);
  if (const auto client = admitted_clients.find(key); client != admitted_clients.end()) {
    return user_id_of(Visitor::kClient, client->second);
  }
  const auto guest = admitted_guests.find(key);
  return guest == admitted_guests.end() ? "" : user_id_of(Visitor::kGuest, guest->second);
}

/// `host`: the banned host that has this key; NodeId{} when the key is unknown.
void ZmqTransport::Impl::log_refusal(const std::string& address, const std::string& key, NodeId host) {
  const auto peer = peers.find(host);
  // Without the key in the words, a program that makes a new key for each attempt is one kind.
  const auto words =
      peer == peers.end()
          ? fmt::format("a connection from {} with a key that no member has is refused", address)
          : fmt::format("{} is refused, since it is shut out; it dials from {}", peer->second.member.name, address);
  const auto line = refusals.refused(words, EventLoop::mono_ms());
  if (!line) return;
  spdlog::warn("{}: {}{}", config.listen, *line, peer == peers.end() ? "; the key is " + to_hex(key) : "");
}

void ZmqTransport::Impl::answer_zap() {
  for (;;) {
    // version, request id, domain, address, routing id, mechanism, credentials
    std::vector<Bytes> request;
    bool more = true;
    while (more) {
      ZmqPart part;
      if (!zap.receive(part)) return;
      if (request.size() < 16) request.emplace_back(part.view());
      more = part.more();
    }
    const bool curve = request.size() == 7 && request[0] == "1.0" && request[2] == kZapDomain && request[5] == "CURVE";
    const auto who = curve ? user_of(request[6]) : "";
    const auto host = parse_user_id(who.c_str()).id;
    const bool known = !who.empty() && !banned.contains(host);
    if (!known) {
      ++counters.unauthenticated;
      log_refusal(request.size() > 3 ? request[3] : "?", curve ? request[6] : "", host);
    }
    const auto status = std::to_string(known ? 200 : banned.contains(host) ? kZapShutOut : 400);
    const std::array<Bytes, 6> answer{
        "1.0", request.size() > 1 ? request[1] : Bytes{}, status, known ? "OK" : "not a member", who, Bytes{}};
    for (std::size_t i = 0; i < answer.size(); ++i) {
      ZmqPart part{ByteView(answer[i])};
      (void)zap.send(part, i + 1 < answer.size());
    }
  }
}

// --- Receiving ---

/// Whoever sends on the ROUTER reads it afterwards, and the other way round: each processes commands, and the
/// descriptor says no more of them. A send leaves them alone where some were processed less than a millisecond ago: so
/// that there is place for an answer again is known once the ROUTER was read to its end.
void ZmqTransport::Impl::on_router() {
  answered = false;
  const bool all = read_router();
  unread = false;
  for (auto& all_of_a_kind : visitors) {
    if (all_of_a_kind) all_of_a_kind->flush();
  }
  if (std::exchange(routes_full, false)) {
    for (auto& [id, peer] : peers) flush(peer);
  }
  const bool sent_last = unread;  // to no avail, unless it answered
  unread = !all || answered || (sent_last && router.can_receive());
}

bool ZmqTransport::Impl::read_router() {
  const auto until_us = mono_us() + kTurnUs;
  for (int i = 0; i < kMessagesPerTurn && (i == 0 || mono_us() < until_us); ++i) {
    if (!receive_one()) return true;
  }
  return false;
}

bool ZmqTransport::Impl::receive_one() {
  ZmqMessage message;
  if (!router.receive(message, /*routed=*/true)) return false;
  const auto route = message.route.view();
  const auto proven = parse_user_id(message.header.user_id());
  if (banned.contains(proven.id)) {
    ++counters.unauthenticated;
    if (ended_routes.emplace(route).second) message.header.end_connection();
    return true;
  }
  auto payload = payload_of(message);
  if (!payload) return true;
  const auto header = message.header.view();
  if (proven.visitor) {
    accept_visitor(*proven.visitor, route, header, std::move(*payload), proven.id);
  } else {
    const auto peer = peers.find(proven.id);
    if (peer != peers.end() && peer->second.route != route) {
      peer->second.source = message.header.source();
      peer->second.route_socket = PacedSocket(message.header.tcp_descriptor());
    }
    accept(route, header, std::move(*payload), proven.id);
  }
  return true;
}

/// Null: none. nullopt: that is no message of ours.
std::optional<SharedBytes> ZmqTransport::Impl::payload_of(const ZmqMessage& message) {
  const auto payload = message.payload.view();
  counters.bytes_received += message.header.view().size() + payload.size();
  if (message.parts == 0 || message.parts > 2 || payload.size() > kMaxBlockBytes) {
    ++counters.malformed;
    return std::nullopt;
  }
  return message.parts == 2 ? share(Bytes(payload)) : nullptr;
}

/// A send on a line processes its commands, after which the descriptor says no more of what came: so who sends there is
/// read before each wait, and the others are looked at from time to time.
void ZmqTransport::Impl::look_at_line(Peer& peer) {
  if (peer.dialler->can_receive()) on_lines.insert(peer.member.node);
}

/// Returns false when there is more to read.
bool ZmqTransport::Impl::read_lines() {
  bool all = true;
  for (const auto node : std::vector<NodeId>(on_lines.begin(), on_lines.end())) all = read_line(node) && all;
  return all;
}

/// As read_lines(), for one peer. A message may change the members while it is handled, and with them this line.
bool ZmqTransport::Impl::read_line(NodeId node) {
  const auto until_us = mono_us() + kTurnUs;
  for (int i = 0; i < kMessagesPerTurn && (i == 0 || mono_us() < until_us); ++i) {
    auto& peer = peers.at(node);
    ZmqMessage message;
    if (!peer.dialler->receive(message)) {
      flush(peer);  // what was received last may have been that there is place for more
      return true;
    }
    // Its key was proven when it was dialled.
    if (auto payload = payload_of(message)) accept({}, message.header.view(), std::move(*payload), node);
  }
  return false;
}

/// A lane is read faster than ZeroMQ. Its messages would pass those that wait there, and a delta its base.
void ZmqTransport::Impl::read_what_waits(NodeId node) {
  constexpr std::int64_t kMostUs = 1'000'000;
  const auto until_us = mono_us() + kMostUs;
  for (bool all = false; !all && mono_us() < until_us;) all = read_router() && read_line(node);
  unread = true;
}

/// Nothing that came by a visitor's key is ever read as a message of a node, nor the other way round.
void ZmqTransport::Impl::accept_visitor(Visitor visitor, ByteView route, ByteView header, SharedBytes payload,
                                        NodeId id) {
  if (!of(visitor)) return;
  if (cut.contains(id)) {
    ++counters.dropped_cut;
    return;
  }
  of(visitor)->receive(route, id, header, std::move(payload));
}

void ZmqTransport::Impl::accept(ByteView route, ByteView header, SharedBytes payload, NodeId proven) {
  auto received = receive_message(header, std::move(payload));
  if (!received) {
    ++counters.malformed;
    if (garbled.now()) {
      spdlog::warn("{}: a message from {} is dropped: {}", config.listen, id_in_hex(proven), received.error().text);
    }
    return;
  }
  auto& message = received->value;
  const auto found = peers.find(proven);
  if (found == peers.end() || message.from != proven) {
    ++counters.unauthenticated;
    if (liars.now()) {
      spdlog::warn("{}: a message is dropped: it claims to be from {}, but came with the key of {}", config.listen,
                   id_in_hex(message.from), id_in_hex(proven));
    }
    return;
  }
  if (message.to != config.self) {
    ++counters.malformed;
    return;
  }
  if (cut.contains(proven)) {
    ++counters.dropped_cut;
    return;
  }
  ++counters.received;
  auto& peer = found->second;
  if (!route.empty()) {
    if (!on_lines.empty()) on_lines.erase(proven);
    if (peer.route != route) {
      peer.route = route;
      flush(peer);
    }
  }
  peer.answers.heard(received->hop.boot, route, message, EventLoop::mono_ms());
  message.ttl_ms = ttl_after(message.ttl_ms, peer.delay.observe(received->hop, mono_us()));
  if (message.ttl_ms == 0) {
    ++counters.dropped_late;
    return;
  }
  if (!message.lane_word.empty()) lanes_of(peer).heard(std::exchange(message.lane_word, {}));
  on_message(std::move(message));
}

// --- Visitors: clients of other hosts, and guests ---

void ZmqTransport::Impl::serve(Visitor visitor, UnixServer::OnRequest on_request, std::function<Hlc()> hlc,
                               UnixServerLimits limits) {
  of(visitor).emplace(config.listen, std::move(on_request), std::move(hlc), limits,
                      [this](ByteView route, ByteView header, const HopBytes& hop, const SharedBytes& payload) {
                        const auto sent = router.send(route, header, {hop.data(), hop.size()}, payload);
                        unread = true;
                        answered = answered || sent == ZmqSocket::Sent::kDone;
                        return sent;
                      });
}

// --- Sending ---

Lanes& ZmqTransport::Impl::lanes_of(Peer& peer) {
  const auto received = [this, &peer](Frame frame) {
    counters.bytes_received += frame.header.size() + (frame.payload ? frame.payload->size() : 0);
    accept({}, frame.header, std::move(frame.payload), peer.member.node);
  };
  if (!peer.lanes) {
    peer.lanes = std::make_unique<Lanes>(
        loop, port,
        Lanes::Calls{received, [this, &peer] { flush(peer); }, [this, &peer] { read_what_waits(peer.member.node); }});
  }
  return *peer.lanes;
}

void ZmqTransport::Impl::send(const Message& message) {
  const auto it = peers.find(message.to);
  if (it == peers.end()) {
    spdlog::error("{}: a message is not sent, because {} is not a member", config.listen, id_in_hex(message.to));
    return;
  }
  if (cut.contains(message.to)) {
    ++counters.dropped_cut;
    return;
  }
  if (message.ttl_ms == 0) {
    ++counters.dropped_late;
    return;
  }
  auto& peer = it->second;
  std::optional<Message> with_word;
  if (auto word = lanes_of(peer).take_word(); !word.empty()) with_word.emplace(message).lane_word = std::move(word);
  auto encoded = encode(with_word ? *with_word : message);
  if (encoded.header.size() > kMaxHeaderBytes) return report_too_large(message, encoded.header.size());
  peer.dialler->want();
  peer.queue.push_back({share(std::move(encoded.header)), std::move(encoded.payload),
                        EventLoop::mono_ms() + static_cast<std::int64_t>(message.ttl_ms),
                        peer.answers.route_of(message)});
  peer.queued_bytes += peer.queue.back().size();
  if (peer.queue.size() == 1) flush(peer);  // else it waits for the peer to take what is before it
  while (peer.queue.size() > kQueueMessages || (peer.queued_bytes > kQueueBytes && peer.queue.size() > 1)) {
    ++counters.dropped_full;
    drop_front(peer);
  }
}

/// Nobody can take a message of this size: the asker learns it now instead of at its deadline.
void ZmqTransport::Impl::report_too_large(const Message& message, std::size_t bytes) {
  spdlog::error("{}: a message of {} bytes for {} is over the limit of {}: not sent", config.listen, bytes,
                id_in_hex(message.to), kMaxHeaderBytes);
  Message refusal = message;
  refusal.body = Refusal{
      Error{Errc::kTooLarge, fmt::format("a message of {} bytes; at most {} can be sent", bytes, kMaxHeaderBytes)}};
  if (is_answer(message.body)) return send(refusal);
  std::swap(refusal.from, refusal.to);
  loop.post([this, guard = std::weak_ptr<bool>(alive), refusal = std::move(refusal)]() mutable {
    if (!guard.expired()) on_message(std::move(refusal));
  });
}

void ZmqTransport::Impl::drop_front(Peer& peer) {
  peer.queued_bytes -= peer.queue.front().size();
  peer.queue.pop_front();
}

void ZmqTransport::Impl::flush(Peer& peer) {
  const auto now_ms = EventLoop::mono_ms();
  while (!peer.queue.empty()) {
    if (peer.queue.front().deadline_ms <= now_ms) {
      ++counters.dropped_late;
    } else if (!write(peer, peer.queue.front(), now_ms)) {
      return;  // its descriptor fires when the peer is there, or has taken some
    }
    drop_front(peer);
  }
}

bool ZmqTransport::Impl::write(Peer& peer, Queued& item, std::int64_t now_ms) {
  const auto hop = encode_hop({boot, mono_us(), static_cast<std::uint32_t>(item.deadline_ms - now_ms)});
  bool is_sent = !item.route.empty() && write_on_route(item.route, item, hop);
  if (item.route.empty()) is_sent = write_to_peer(peer, item, hop);
  if (!is_sent) return false;
  if (item.size() >= kPacedBytes) peer.paced_until_ms = now_ms + kPacedMs;
  ++counters.sent;
  counters.bytes_sent += item.size() + kHopBytes;
  return true;
}

bool ZmqTransport::Impl::write_to_peer(Peer& peer, const Queued& item, const HopBytes& hop) {
  // A host behind a firewall, or at an unknown address, can be reached only by its own connection.
  const bool on_route = !peer.dialler->works() && !peer.route.empty();
  auto& line = peer.dialler->carrier();
  const auto on_lane = lanes_of(peer).send(*item.header, hop, item.payload);
  if (on_lane == Lanes::Sent::kFull) return false;
  if (on_lane == Lanes::Sent::kDone) {
    ++counters.sent_on_lanes;
  } else if (!(on_route ? write_on_route(peer.route, item, hop) : line.send(*item.header, hop, item.payload))) {
    return false;
  }
  if (!on_route) peer.lanes->count(item.size(), line.stands() ? line.tcp_descriptor() : -1);
  return true;
}

bool ZmqTransport::Impl::write_on_route(Bytes& route, const Queued& item, const HopBytes& hop) {
  const auto sent = router.send(route, *item.header, {hop.data(), hop.size()}, item.payload);
  unread = true;
  answered = answered || sent == ZmqSocket::Sent::kDone;
  routes_full = routes_full || sent == ZmqSocket::Sent::kFull;
  if (sent == ZmqSocket::Sent::kGone) route.clear();
  return sent == ZmqSocket::Sent::kDone;
}

void ZmqTransport::Impl::purge(Peer& peer) {
  const auto now_ms = EventLoop::mono_ms();
  std::erase_if(peer.queue, [&](const Queued& item) {
    if (item.deadline_ms > now_ms) return false;
    ++counters.dropped_late;
    peer.queued_bytes -= item.size();
    return true;
  });
}

void ZmqTransport::Impl::pace(Peer& peer) const {
  const auto now_ms = EventLoop::mono_ms();
  if (now_ms >= peer.paced_until_ms || !config.yields_to) return;
  const bool yields = config.yields_to(peer.member.node);
  peer.route_socket.pace(yields, now_ms);
  PacedSocket(peer.dialler->carrier().tcp_descriptor()).pace(yields, now_ms);
  if (peer.lanes) PacedSocket(peer.lanes->outgoing_descriptor()).pace(yields, now_ms);
}

// --- The interface ---

Result<std::unique_ptr<ZmqTransport>> ZmqTransport::open(EventLoop& loop, TransportConfig config,
                                                         std::vector<Member> members,
                                                         std::function<void(Message)> on_message) {
  auto impl = std::make_unique<Impl>(loop, std::move(config), std::move(on_message));
  if (auto ok = impl->admit(members); !ok) return pass(std::move(ok));
  if (auto ok = impl->open_router(); !ok) return pass(std::move(ok));
  if (auto ok = impl->watch(); !ok) return pass(std::move(ok));
  return std::unique_ptr<ZmqTransport>(new ZmqTransport(std::move(impl)));
}

ZmqTransport::ZmqTransport(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
ZmqTransport::~ZmqTransport() = default;

void ZmqTransport::send(const Message& message) { impl_->send(message); }

void ZmqTransport::set_members(const std::vector<Member>& members) { impl_->set_members(members); }

void ZmqTransport::set_addresses(NodeId member, std::vector<std::string> addresses) {
  if (impl_->peers.contains(member)) impl_->peers.at(member).dialler->set_learned(std::move(addresses));
}

ZmqTransport::Ends ZmqTransport::ends_of(NodeId member) const {
  if (!impl_->peers.contains(member)) return {};
  const auto& peer = impl_->peers.at(member);
  return {peer.dialler->works() ? std::optional(peer.dialler->address()) : std::nullopt, peer.source,
          peer.dialler->is_refused()};
}

Result<void> ZmqTransport::dial_guest(const std::string& address) {
  end_dialling_guest(address);  // ZeroMQ has given the address up if a handshake has failed there
  return impl_->router.connect(address);
}

void ZmqTransport::end_dialling_guest(const std::string& address) {
  impl_->router.disconnect(address);
  impl_->unread = true;
}

void ZmqTransport::when_lines_change(std::function<void()> changed) {
  impl_->dialling.lines_change = std::move(changed);
}
void ZmqTransport::shut_out(NodeId host) {
  if (!impl_->banned.insert(host).second) return;
  if (auto& clients = impl_->of(Visitor::kClient)) (void)clients->forget({host});
  const auto found = impl_->peers.find(host);
  if (found == impl_->peers.end()) return;
  auto& peer = found->second;
  peer.dialler->shut();
  if (peer.lanes) peer.lanes->close();
  peer.route.clear();
  peer.queue.clear();
  peer.queued_bytes = 0;
}

void ZmqTransport::set_guests(const std::set<Bytes>& keys) {
  impl_->admitted_guests.clear();
  for (const auto& key : keys) impl_->admitted_guests.emplace(key, node_id_of(key));
}

void ZmqTransport::serve(Visitor visitor, UnixServer::OnRequest on_request, std::function<Hlc()> hlc,
                         UnixServerLimits limits) {
  impl_->serve(visitor, std::move(on_request), std::move(hlc), limits);
}

void ZmqTransport::when_crowded(Visitor visitor, std::function<bool()> crowded) {
  if (auto& all = impl_->of(visitor)) all->when_crowded(std::move(crowded));
}

void ZmqTransport::reply(Visitor visitor, std::uint64_t connection, std::uint64_t id, Answer answer) {
  if (auto& all = impl_->of(visitor)) all->reply(connection, id, std::move(answer));
}

NodeId ZmqTransport::visitor_of(Visitor visitor, std::uint64_t connection) const {
  const auto& all = impl_->of(visitor);
  return all ? all->host_of(connection) : NodeId{};
}

void ZmqTransport::hang_up(Visitor visitor, std::uint64_t connection) {
  if (auto& all = impl_->of(visitor)) all->hang_up(connection);
}

const UnixServerCounters& ZmqTransport::client_counters() const {
  static const UnixServerCounters none;
  const auto& clients = impl_->of(Visitor::kClient);
  return clients ? clients->counters() : none;
}

void ZmqTransport::set_cut(std::set<NodeId> peers) {
  impl_->cut = std::move(peers);
  if (auto& clients = impl_->of(Visitor::kClient)) impl_->counters.dropped_cut += clients->forget(impl_->cut);
  for (const auto id : impl_->cut) {
    const auto it = impl_->peers.find(id);
    if (it == impl_->peers.end()) continue;
    impl_->counters.dropped_cut += it->second.queue.size();
    it->second.queue.clear();
    it->second.queued_bytes = 0;
  }
}

const std::set<NodeId>& ZmqTransport::cut() const { return impl_->cut; }
const TransportCounters& ZmqTransport::counters() const { return impl_->counters; }

}  // namespace kinfs::cluster
