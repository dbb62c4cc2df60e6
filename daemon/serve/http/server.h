// Serves HTTP/1.1, with or without TLS, on the daemon's loop: the adapter for libmicrohttpd. A server with a thread for
// each connection would cost two wake-ups for each request, and idle clients would use its threads up.
//
// Connections, their memory and their time are bounded, so that no client keeps the daemon from serving files.
//
// Threading: the loop's thread.
#pragma once

#include <memory>
#include <optional>

#include "client/task.h"
#include "cluster/net/event_loop.h"
#include "daemon/base/config.h"
#include "daemon/serve/http/message.h"

namespace kinfs::daemon {

class HttpHandler {
 public:
  virtual ~HttpHandler() = default;
  /// Looks at a request before its large body is read. Returns nullopt to let the body come. The request lives until
  /// the task ends.
  virtual Task<std::optional<HttpResponse>> screen(const HttpRequest& request) = 0;
  /// The same lifetime. May take the body out of the request.
  virtual Task<HttpResponse> answer(HttpRequest& request) = 0;
};

class HttpServer {
 public:
  /// The loop must not run after this object has gone, and all tasks of `handler` must have ended by then.
  HttpServer(cluster::EventLoop& loop, HttpConfig config, HttpHandler& handler);
  ~HttpServer();
  /// Does nothing if the server listens already. Fails if the port is taken, or the files for TLS are of no use.
  Result<void> listen();

 private:
  class Impl;
  const std::unique_ptr<Impl> impl_;
};

}  // namespace kinfs::daemon
