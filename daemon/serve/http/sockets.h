// The sockets of the HTTP servers, before and after their requests.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>

#include "cluster/net/event_loop.h"
#include "storage/base/descriptor.h"

namespace kinfs::daemon {

/// Returns a socket that listens, and does not block. `host` is an address, with IPv6 in brackets. If `resolves` is
/// set, it may be a name too, which stands for its IPv4 address if it has one. Fails with kRefused and the bare reason.
Result<int> listen_at(const std::string& host, std::uint16_t port, bool resolves = false);

struct HeadLimits {
  std::size_t most_bytes = 0;   // of the request line and the headers
  std::int64_t timeout_ms = 0;  // from the connect to the end of the headers
};
/// Gets a connection whose bytes are all still unread, and its head; nullopt if the head is too large.
using HeadHandler = std::function<void(Descriptor socket, std::optional<std::string_view> head)>;

/// Accepts connections, and passes each one on when the head of its request has come. Closes those that are too slow.
/// Blocks until another thread calls shutdown(2) on `listener`. Fails with kIo if poll(2) does.
Result<void> accept_heads(int listener, const HeadLimits& limits, const HeadHandler& handler);

/// Reads and drops what clients still send after a refusal. If such a socket were closed, the kernel would reset the
/// connection, and the client would not get the refusal (RFC 9112, section 9.6). Threading: the loop's thread.
class LingeringSockets {
 public:
  explicit LingeringSockets(cluster::EventLoop& loop) : loop_(loop) {}
  LingeringSockets(const LingeringSockets&) = delete;
  LingeringSockets& operator=(const LingeringSockets&) = delete;
  ~LingeringSockets();
  /// Keeps a duplicate of `socket` for some seconds, unless too many are kept already.
  void add(int socket);
  void tick();

 private:
  void close(int socket);

  cluster::EventLoop& loop_;
  std::map<int, std::int64_t> until_ms_;
};

}  // namespace kinfs::daemon
