// The sockets of the HTTP server, before and after their requests.
//
// Threading: the loop's thread.
#pragma once

#include <map>
#include <string>

#include "cluster/net/event_loop.h"

namespace kinfs::daemon {

/// Returns a socket that listens, and does not block. Fails with kRefused.
Result<int> listen_at(const std::string& host, std::uint16_t port);

/// Reads and drops what clients still send after a refusal. If such a socket were closed, the kernel would reset the
/// connection, and the client would not get the refusal (RFC 9112, section 9.6).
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
