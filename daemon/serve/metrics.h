// Serves the metrics of kinfs-metrics(7) to Prometheus. The adapter for prometheus-cpp.
//
// Most values are those of the status, so the two cannot disagree. A scrape does not wake a node that rests.
//
// Threading: the loop's thread. The server's threads hand each scrape to the loop, and wait for it.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "cluster/core/message.h"
#include "cluster/net/event_loop.h"
#include "daemon/base/status.h"

namespace kinfs::daemon {

class Metrics {
 public:
  struct Sources {
    std::function<Status()> status;
    std::function<std::optional<std::size_t>()> conflicts;  // nullopt: not known here
  };
  /// `address` is HOST:PORT. The loop must outlive this object.
  Metrics(cluster::EventLoop& loop, std::string address, Sources sources);
  ~Metrics();
  /// Begins to serve, unless it does already. A failure is logged once: the files matter more, and the address may
  /// come up later. So call it from time to time.
  void listen();

  struct Begun {
    std::size_t kind = 0;
    std::int64_t at_us = 0;
  };
  /// Returns nullopt for a request that is not timed, such as one that waits for changes.
  static std::optional<Begun> begin(const cluster::Request& request);
  void end(const Begun& begun, const cluster::Answer& answer);
  /// Counts a request of the HTTP interface.
  void count_http(std::string_view method, unsigned status, std::int64_t took_us);

 private:
  struct Values;
  struct Server;
  std::string address_;
  bool has_failed_ = false;
  std::shared_ptr<Values> values_;
  std::unique_ptr<Server> server_;
};

}  // namespace kinfs::daemon
