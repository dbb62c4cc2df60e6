// Serves HTTP/1.1: the adapter for libmicrohttpd.
//
// HttpServer runs on the daemon's loop, with or without TLS. A thread for each connection would cost two wake-ups for
// each request, and idle clients would use the threads up. serve_on_threads() is for the few requests whose answer
// blocks: those of the page, which read a mount, and scrapes, which must get an answer when the loop hangs.
//
// Connections, their memory and their time are bounded, so that no client keeps the daemon from serving files.
#pragma once

#include <memory>
#include <optional>
#include <span>

#include "client/task.h"
#include "cluster/net/event_loop.h"
#include "daemon/base/config.h"
#include "daemon/serve/http/message.h"
#include "daemon/serve/http/sockets.h"

namespace kinfs::daemon {

class Certificate;

class HttpHandler {
 public:
  virtual ~HttpHandler() = default;
  /// Looks at a request before its large body is read. Returns nullopt to let the body come. The request lives until
  /// the task ends.
  virtual Task<std::optional<HttpResponse>> screen(const HttpRequest& request) = 0;
  /// The same lifetime. May take the body out of the request.
  virtual Task<HttpResponse> answer(HttpRequest& request) = 0;
};

/// Threading: the loop's thread.
class HttpServer {
 public:
  /// The loop must not run after this object has gone, and all tasks of `handler` must have ended by then.
  HttpServer(cluster::EventLoop& loop, HttpConfig config, HttpHandler& handler, HttpObserver observer);
  ~HttpServer();
  /// Shows `certificate` to the next connections, and listens unless it does already. It is null without TLS. Fails if
  /// the port is taken.
  Result<void> listen(std::shared_ptr<const Certificate> certificate);
  bool is_listening() const;

 private:
  class Impl;
  const std::unique_ptr<Impl> impl_;
};

/// A request to a BlockingService.
struct BlockingRequest {
  std::string method;
  std::string path;                               // decoded
  std::multimap<std::string, std::string> query;  // decoded; may have zero bytes
  HttpHeaders headers;
  std::string body;  // see BlockingService::most_body_bytes
};

struct BlockingResponse {
  /// Returns as pread(2) does. An early end closes the connection, so that the client takes no part for the whole.
  using Reader = std::function<ssize_t(std::uint64_t offset, std::span<char> to)>;
  HttpResponse response;
  Reader read;  // if it is set, it gives the body
  std::uint64_t read_bytes = 0;
};

struct BlockingService {
  HeadLimits limits;
  unsigned send_timeout_s = 0;  // for a client that takes no more bytes of its response
  /// Sees the raw head before the library parses it, and may refuse it. Optional. Must not block.
  std::function<std::optional<HttpResponse>(int socket, std::string_view head)> screen;
  /// Runs on several threads at once, and may block.
  std::function<BlockingResponse(const BlockingRequest&)> answer;
  /// A longer body, or one of unknown length, is not read: `answer` then gets the request at once.
  std::int64_t most_body_bytes = 0;
};

/// Answers one request of each connection, on a thread of its own. Blocks until another thread calls shutdown(2) on
/// `listener`, and all calls of `service` have ended. Fails with kIo if the process lacks memory or descriptors.
Result<void> serve_on_threads(int listener, const BlockingService& service);

}  // namespace kinfs::daemon
