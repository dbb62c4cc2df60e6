// The daemon's connections to the clients of this host, over a Unix socket.
//
// Invariants: no connection can hurt another. A malformed frame closes its connection, with a logged reason. The memory
// of a connection is bounded by UnixServerLimits: the server stops reading from a client that does not read its
// answers, or has too much under way.
//
// The number of connections does no harm either. While the daemon is crowded, or many answers wait here to be read, a
// connection gets one request after the other, and none until it has read its answer. A client that reads nothing for
// long is cut off, sooner when others need the room. It connects again and repeats its requests.
//
// Threading: all on the loop's thread.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "cluster/core/message.h"
#include "cluster/net/event_loop.h"

namespace kinfs::cluster {

struct UnixServerLimits {
  std::size_t connections = 256;
  // For each connection. The server checks a limit before it takes a frame, so one frame may go beyond it.
  std::size_t requests_under_way = 1024;
  std::size_t request_bytes_under_way = 32 << 20;
  std::size_t answer_bytes_waiting = 8 << 20;
  // For all connections together. The last frame of each may go beyond it.
  std::size_t all_answer_bytes_waiting = 32 << 20;
  // How long a client may leave its answers unread: in general, and while others need the room.
  std::int64_t unread_ms = 15'000;
  std::int64_t unread_crowded_ms = 1000;
};

struct UnixServerCounters {
  std::uint64_t connections = 0;  // accepted since start
  std::uint64_t requests = 0, answers = 0;
  std::uint64_t malformed = 0;     // connections closed for a malformed frame
  std::uint64_t dropped_late = 0;  // requests past their deadline when they were read
  std::uint64_t turned_away = 0;   // connections beyond the limit
  std::uint64_t cut_off = 0;       // connections that did not read their answers
  std::uint64_t held_back = 0;     // times that the server stopped reading from a connection for a while
};

class UnixServer {
 public:
  /// `connection` and `id` are for reply(). `ttl_ms` is how long the client still waits, more than 0. The callback may
  /// call reply() itself.
  using OnRequest =
      std::function<void(std::uint64_t connection, std::uint64_t id, Request request, std::uint32_t ttl_ms)>;

  /// Listens on a stream socket at `path`, mode 0660. Replaces the socket of a daemon that is gone. Fails with kRefused
  /// when a daemon listens there, when the path names anything else, or when it cannot be used. `hlc` gives the clock
  /// of each answer; it may be empty.
  static Result<std::unique_ptr<UnixServer>> open(EventLoop& loop, std::string path, OnRequest on_request,
                                                  std::function<Hlc()> hlc = {}, UnixServerLimits limits = {});
  /// Closes all connections and removes the socket.
  ~UnixServer();

  /// Sends the answer to a request. Call it once for each request. Does nothing when the connection is gone. Sends
  /// kTooLarge instead of an answer that does not fit into a frame.
  void reply(std::uint64_t connection, std::uint64_t id, Answer answer);
  /// Sets the function that says whether the daemon is crowded (Node::crowded).
  void when_crowded(std::function<bool()> crowded);
  /// Closes the connection. Answers that are not written yet are lost.
  void hang_up(std::uint64_t connection);
  /// Returns the user who made the connection; nullopt if it is gone.
  std::optional<uid_t> user_of(std::uint64_t connection) const;
  std::size_t open_connections() const;
  const UnixServerCounters& counters() const;

 private:
  struct Impl;
  explicit UnixServer(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

}  // namespace kinfs::cluster
