// The adapter for ZeroMQ: no other file uses the library. It catches all exceptions of the library.
//
// A message has one part, or two when it carries a block. With a ROUTER, the route of the connection comes first.
//
// ZMQ_FD tells only that a socket has commands to process. It is watched level-triggered, and stays readable until a
// call on the socket processes them. So the watcher of descriptor() must call receive() until there is nothing, or ask
// can_send() and can_receive(). It must do so again after each send(), which processes commands too, and once when it
// begins to watch: an earlier call may have processed the first commands.
//
// Threading: a socket belongs to one thread at a time, a context to any.
#pragma once

#include <array>
#include <cstddef>
#include <memory>
#include <string>

#include "cluster/wire/key_pair.h"
#include "storage/base/result.h"

namespace kinfs::cluster {

/// One part of a message.
class ZmqPart {
 public:
  ZmqPart();
  explicit ZmqPart(ByteView bytes);
  /// Does not copy the bytes. ZeroMQ releases them on its own thread after it has sent them.
  explicit ZmqPart(SharedBytes bytes);
  ZmqPart(const ZmqPart&) = delete;
  ZmqPart& operator=(const ZmqPart&) = delete;
  ~ZmqPart();

  bool more() const;
  ByteView view() const;
  /// The user id that the key check gave to the connection; null when there is none.
  const char* user_id();
  /// The numeric host at the other end of the connection, as number_of() in names.h writes it; empty if unknown.
  std::string source();
  /// The descriptor that the TCP connection had when this part was received; -1 if unknown. It stays ZeroMQ's.
  int tcp_descriptor();
  /// Closes the TCP connection on which this part was received. Call it at most once for a connection: its descriptor
  /// may be another connection's by then, and only the address of the other end tells them apart.
  void end_connection();

 private:
  friend class ZmqSocket;
  static constexpr std::size_t kMessageBytes = 64;
  alignas(void*) std::array<std::byte, kMessageBytes> message_;
};

struct ZmqMessage {
  ZmqPart route;  // of a ROUTER
  ZmqPart header;
  ZmqPart payload;
  std::size_t parts = 0;  // without the route; parts after the second are dropped
};

/// The status with which a host refuses a key that is shut out. ZeroMQ passes nothing but 400 and 500 to the dialler.
inline constexpr int kZapShutOut = 500;

/// The news of a monitor about its connection.
enum class ZmqEvent { kNone, kStands, kBroke };

class ZmqSocket {
 public:
  enum class Sent {
    kDone,
    kFull,  // nothing was sent: the other end is away, or takes no more for now
    kGone,  // there is no connection with this route
  };

  ZmqSocket();  // closed
  ZmqSocket(ZmqSocket&&) noexcept;
  ZmqSocket& operator=(ZmqSocket&&) noexcept;
  ~ZmqSocket();
  explicit operator bool() const { return impl_ != nullptr; }
  void close() { *this = ZmqSocket(); }

  Sent send(ZmqPart& part, bool more);
  /// Appends `tail` to the header. `route` names a ROUTER's connection, and is empty for other sockets. `payload` may
  /// be null.
  Sent send(ByteView route, ByteView header, ByteView tail, const SharedBytes& payload);
  // These return false when there is nothing to receive now.
  bool receive(ZmqPart& part);
  bool receive(ZmqMessage& message, bool routed);
  /// For a monitor: returns the last event since the last call. Sets `tcp_fd` when a TCP connection was made, before
  /// its handshake, and to -1 when that has ended. The descriptor stays ZeroMQ's. Sets `zap_status` when the other
  /// end has refused this one's key.
  ZmqEvent receive_event(int& tcp_fd, int* zap_status = nullptr);

  // These three are for a socket of ZmqContext::listen().
  /// Also dials `address`, once a second until it answers. Fails with kRefused if the address is invalid.
  Result<void> connect(const std::string& address);
  /// Does nothing if the address is not dialled.
  void disconnect(const std::string& address);
  /// Returns the descriptor of the TCP socket that listens. It stays ZeroMQ's.
  int listener() const;

  int descriptor() const;
  bool can_send() const;
  bool can_receive() const;

 private:
  friend class ZmqContext;
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

inline constexpr int kHandshakeMs = 15'000;  // four round trips, and some lost packets
inline constexpr int kAnswersUnread = 1024;  // for a client; more than the requests that it has under way

/// A connected DEALER, and the monitor of its connection. `socket` is destroyed first.
struct ZmqDialled {
  ZmqSocket monitor;
  ZmqSocket socket;
};

/// Either host may make the TCP connection of a DEALER. The keys are checked in the same way.
enum class Dials : std::uint8_t { kThisHost, kOtherHost };

class ZmqContext {
 public:
  ZmqContext();  // not started
  ZmqContext(ZmqContext&&) noexcept;
  ZmqContext& operator=(ZmqContext&&) noexcept;
  /// All sockets of the context must be closed before.
  ~ZmqContext();
  explicit operator bool() const { return impl_ != nullptr; }

  static Result<ZmqContext> start();
  /// Returns the socket that decides on each connection to a ROUTER of this context (ZeroMQ RFC 27, ZAP). Open it
  /// before the first connection: without it, ZeroMQ admits everybody.
  Result<ZmqSocket> key_check();
  /// Fails with kRefused when the port is in use or the address is invalid.
  Result<ZmqSocket> listen(const std::string& address, const KeyPair& keys);
  /// Fails with kRefused when the address is invalid. `name` is the host's name, for the error. When `most_unread`
  /// messages wait to be received, the other end cannot send more. With kOtherHost, it listens at `address`.
  Result<ZmqDialled> dial(const std::string& name, const std::string& address, ByteView server_key, const KeyPair& keys,
                          int most_unread, Dials who = Dials::kThisHost);

 private:
  /// Throws as ZeroMQ does.
  ZmqSocket monitor_of(ZmqSocket& socket, int events);

  struct Impl;
  std::unique_ptr<Impl> impl_;
};

inline constexpr const char* kZapDomain = "kinfs";

}  // namespace kinfs::cluster
