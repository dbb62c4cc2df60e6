// The daemon's connections to clients on other hosts, whose own daemon is away. They come over TCP to the socket on
// which the ring listens, with the client key of their host.
//
// Invariants: no connection can hurt another. The memory of a connection is bounded by UnixServerLimits, as for clients
// of this host; that of all clients of one host is bounded by a few times as much.
//
// ZeroMQ cannot stop reading from one connection, and does not tell when a connection ends. So:
//  - A connection that sends anything but requests is ignored from then on.
//  - A request over the limits of its connection is refused at once. The clients of kinfs keep below the limits.
//  - When a client leaves its answers and many refusals unread, its requests are dropped.
//  - While the daemon is crowded, a connection gets one request after the other, and others are refused. The clients of
//    kinfs send them again a little later.
//  - When there is no room for a new connection, the one that has been silent for longest, and waits for nothing, is
//    forgotten. If it still exists, its next request makes it anew.
//
// Threading: all on the loop's thread.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <set>
#include <string>
#include <unordered_map>

#include "cluster/net/unix_server.h"
#include "cluster/net/zmq_socket.h"
#include "cluster/wire/hop.h"

namespace kinfs::cluster {

/// Limits how often a repeated event is logged.
class LogPace {
 public:
  bool now() {
    const auto ms = EventLoop::mono_ms();
    if (ms < next_ms_) return false;
    next_ms_ = ms + kPauseMs;
    return true;
  }

 private:
  static constexpr std::int64_t kPauseMs = 10'000;
  std::int64_t next_ms_ = 0;
};

class RemoteClients {
 public:
  using Write =
      std::function<ZmqSocket::Sent(ByteView route, ByteView header, const HopBytes& hop, const SharedBytes& payload)>;
  /// `connection` and `id` of `on_request` are for reply(). `where`: our address, for the log.
  RemoteClients(std::string where, UnixServer::OnRequest on_request, std::function<Hlc()> hlc, UnixServerLimits limits,
                Write write);

  /// Takes a frame from the connection `route`, whose key is the client key of `host`.
  void receive(ByteView route, NodeId host, ByteView header, SharedBytes payload);
  /// As UnixServer::reply.
  void reply(std::uint64_t connection, std::uint64_t id, Answer answer);
  /// The host of the client at the other end; NodeId{} when the connection is gone.
  NodeId host_of(std::uint64_t connection) const {
    const auto found = connections_.find(connection);
    return found == connections_.end() ? NodeId{} : found->second.host;
  }
  void when_crowded(std::function<bool()> crowded) { crowded_ = std::move(crowded); }
  /// Tells the client to go to another host, and ignores the connection from then on.
  void hang_up(std::uint64_t connection);
  /// Sends the answers that connections did not take before.
  void flush();
  /// Forgets connections that have been silent for longer than kForgetMs.
  void sweep(std::int64_t mono_ms);
  /// Forgets all connections of these hosts. Returns the number of unsent answers that go with them.
  std::size_t forget(const std::set<NodeId>& hosts);
  const UnixServerCounters& counters() const { return counters_; }

  static constexpr std::int64_t kForgetMs = 60'000;  // longer than any client waits for an answer

 private:
  /// An answer that waits to be sent. A refusal is encoded only when it is sent, since a client that asks for too much
  /// may cause more refusals than it reads.
  struct Waiting {
    std::uint64_t id = 0;
    const Error* refusal = nullptr;  // with static lifetime; else the answer is in `header` and `payload`
    SharedBytes header;
    SharedBytes payload;
    std::size_t size() const {
      if (refusal != nullptr) return sizeof *this;
      return kBytesPerItem + header->size() + (payload ? payload->size() : 0);
    }
    static constexpr std::size_t kBytesPerItem = 256;  // memory for the item itself
  };
  struct Connection {
    Bytes route;
    NodeId host{};
    QueueDelay delay;
    std::unordered_map<std::uint64_t, std::size_t> under_way;  // request id -> its bytes
    std::size_t bytes_under_way = 0;
    std::deque<Waiting> waiting;
    std::size_t bytes_waiting = 0;
    std::size_t answers_waiting = 0;  // without refusals
    std::int64_t heard_ms = 0;
    bool muted = false;
  };

  /// Returns null when there is no room for another connection.
  Connection* connection_of(ByteView route, NodeId host);
  bool make_place(NodeId host);
  void turn_away(ByteView route, NodeId host, ByteView header, SharedBytes payload);
  struct Use {
    std::size_t connections = 0, requests = 0, request_bytes = 0, answer_bytes = 0;
  };
  Use use_of(NodeId host) const;
  bool is_crowded() const {
    return all_waiting_ >= limits_.all_answer_bytes_waiting || (crowded_ && crowded_());
  }
  void take(std::uint64_t number, Connection& c, ByteView header, SharedBytes payload);
  void mute(Connection& c, std::string_view reason);
  void send(Connection& c, Waiting answer);
  Waiting answer_of(std::uint64_t id, Answer answer) const;
  /// Sends the first waiting answer.
  ZmqSocket::Sent write_first(const Connection& c) const;
  /// Returns false when the connection is gone.
  bool flush(Connection& c);
  void erase(std::uint64_t number);

  const std::string where_;
  UnixServer::OnRequest on_request_;
  std::function<Hlc()> hlc_;
  const UnixServerLimits limits_;
  Write write_;
  UnixServerCounters counters_;
  std::function<bool()> crowded_;
  std::size_t all_waiting_ = 0;  // bytes of answers
  const std::uint64_t boot_;
  std::uint64_t last_connection_ = 0;
  std::unordered_map<std::uint64_t, Connection> connections_;
  std::unordered_map<Bytes, std::uint64_t> by_route_;
  std::set<std::uint64_t> waiting_;  // connections with answers that were not taken yet
  LogPace garbled_;
  LogPace no_place_;
};

}  // namespace kinfs::cluster
