// Messages between nodes over ZeroMQ: one ROUTER that all peers dial, one DEALER to each peer.
//
// Each of two nodes dials the other, and sends on the connection that it made. While that connection is down, it sends
// on the one that the other node made. So only one of two hosts must reach the other, and a laptop behind a firewall,
// or with an address that changes, is a member like any other.
//
// dialler.h tells when and where a peer is dialled, and answer_routes.h how two machines with one key are answered.
//
// Every socket speaks CURVE. The ZAP handler refuses the handshake of a host that is no member. ZAP also sets the user
// id of each message from the key that was proven, and that key must belong to the node which the message names as its
// sender.
//
// Clients of other hosts come to the same ROUTER, with the client key that their host has announced. ZAP marks them as
// clients, which may send requests and nothing else (remote_clients.h).
//
// While many blocks go to a peer, they take a connection with a faster cipher (lanes.h).
//
// Queues are bounded. They are here and not in ZeroMQ, whose high-water marks are small. A message past its deadline is
// dropped, never sent late. When a queue is full, the oldest message goes first.
//
// Threading: all on the loop's thread, ZeroMQ's own I/O thread apart.
#pragma once

#include <functional>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "cluster/core/message.h"
#include "cluster/net/event_loop.h"
#include "cluster/net/unix_server.h"
#include "cluster/wire/key_pair.h"

namespace kinfs::cluster {

/// The first 8 bytes of SHA-256 of the public key: identity is the key pair, not the address.
NodeId node_id_of(ByteView public_key);

struct TransportConfig {
  NodeId self{};
  std::string listen;  // tcp://ADDRESS:PORT
  KeyPair keys;
  /// Whether the connections to that peer give way to other programs (pacing.h). If it is empty, none does.
  std::function<bool(NodeId)> yields_to = {};
};

struct TransportCounters {
  std::uint64_t sent = 0, received = 0, bytes_sent = 0, bytes_received = 0;
  std::uint64_t dropped_late = 0, dropped_full = 0, dropped_cut = 0, malformed = 0, unauthenticated = 0;
  std::uint64_t dialled = 0;  // connections that were made anew, the first ones included
  std::uint64_t sent_on_lanes = 0;  // of `sent`
};

/// A program that uses the socket of the ring without being a node.
enum class Visitor {
  kClient,  // a client of another host, with that host's client key
  kGuest,   // a host that is no member yet, with the key of an invitation
};
inline constexpr std::size_t kVisitorKinds = 2;

class ZmqTransport {
 public:
  /// Fails with kRefused when the port is in use or the address is invalid. When set_members() later gives a member
  /// another address, the address from `members` is still tried as well.
  static Result<std::unique_ptr<ZmqTransport>> open(EventLoop& loop, TransportConfig config,
                                                    std::vector<Member> members,
                                                    std::function<void(Message)> on_message);
  ~ZmqTransport();
  void send(const Message& message);
  /// Replaces the members: admits and dials the new ones, and dials members again whose address has changed. An address
  /// that cannot be dialled is logged and tried again.
  void set_members(const std::vector<Member>& members);
  /// Sets further numeric addresses at which a member may be. They are tried soon if no connection to it works.
  void set_addresses(NodeId member, std::vector<std::string> addresses);
  struct Ends {
    std::optional<std::string> dialled;  // the address at which a connection from here works
    std::string source;                  // the numeric host from which the member last connected; empty: it never has
    bool is_refused = false;             // the member says that this host is shut out
  };
  Ends ends_of(NodeId member) const;
  /// Keeps dialling a guest that listens at this numeric address. Fails with kRefused if the address is invalid.
  Result<void> dial_guest(const std::string& address);
  void end_dialling_guest(const std::string& address);
  /// Calls `changed` when a connection to a member begins or ends. It must not call the transport.
  void when_lines_change(std::function<void()> changed);
  /// Refuses the key of that host, and that of its clients, for as long as the transport lives. Closes the connection
  /// to it at once, and each connection from it with the next message, which is dropped. Its next
  /// handshake tells the host why.
  void shut_out(NodeId host);
  /// Serves visitors of that kind from now on; they are ignored before. The arguments are those of UnixServer::open.
  void serve(Visitor visitor, UnixServer::OnRequest on_request, std::function<Hlc()> hlc, UnixServerLimits limits = {});
  /// As UnixServer::when_crowded, for visitors of that kind. Call it after serve().
  void when_crowded(Visitor visitor, std::function<bool()> crowded);
  /// As UnixServer::reply.
  void reply(Visitor visitor, std::uint64_t connection, std::uint64_t id, Answer answer);
  /// The host of a client, or the id of a guest's key; NodeId{} when the connection is gone.
  NodeId visitor_of(Visitor visitor, std::uint64_t connection) const;
  /// Sets the keys of all invitations. They include used ones, so that their guests learn why they cannot join.
  void set_guests(const std::set<Bytes>& keys);
  /// Tells the visitor to go to another host, and ignores the connection from then on.
  void hang_up(Visitor visitor, std::uint64_t connection);
  const UnixServerCounters& client_counters() const;
  /// For `kinfs lab cut`: silently drops all messages to and from these peers and their clients.
  void set_cut(std::set<NodeId> peers);
  const std::set<NodeId>& cut() const;
  const TransportCounters& counters() const;

 private:
  struct Impl;
  explicit ZmqTransport(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

}  // namespace kinfs::cluster
