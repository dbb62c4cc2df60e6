// The one interface of all that runs beside the node of a host, and the way from there to the node.
//
// Threading: the thread of the host. No entry may take long; long work goes to Host::compute().
#pragma once

#include <cstdint>
#include <vector>

#include "cluster/core/node.h"
#include "daemon/host/commands.h"

namespace kinfs::daemon {

struct Status;

class Service {
 public:
  virtual ~Service() = default;
  /// Returns the service's rows of the table of commands. The host asks once.
  virtual std::vector<Command> commands() { return {}; }
  /// Adds the service's part and its problems to a status that has those of the node. It must not wait, or wake the
  /// node. Silence means that all is well, so a service that cannot tell adds a problem of the kind kCannotTell.
  virtual void report(Status& /*status*/) const {}

  // The node is in the middle of its effects during these five, so they must make no request.
  /// The store is about to take `batch`, and may refuse it.
  virtual void saving(const Batch& /*batch*/) {}
  /// Comes next for each row of volume home that the batch puts.
  virtual void changing(const RowKey& /*key*/, const Row& /*before*/, const Row& /*after*/) {}
  /// May add entries of the past, which the store then takes together with the rows, or not at all.
  virtual void add_to(Batch& /*batch*/) {}
  /// The store has taken the batch.
  virtual void saved(const Batch& /*batch*/) {}
  virtual void block_saved(const BlockKey& /*key*/) {}

  /// Comes each tick_ms() unless idle(), and else at least once a second.
  virtual void tick() {}
  virtual std::int64_t tick_ms() const { return 50; }
  virtual bool idle() const { return true; }
  /// Must end all coroutines that wait for this service. The host has ended its requests by then.
  virtual void close() {}
};

class NodeAccess {
 public:
  virtual ~NodeAccess() = default;
  virtual const cluster::Node& node() const = 0;
  virtual const Reader& store() const = 0;
  /// Calls `reply` once; with kTimeout if no answer comes within about `ttl_ms`. Only a closed host calls it before it
  /// returns.
  virtual void request(cluster::Request request, std::uint32_t ttl_ms, Reply reply) = 0;

  static constexpr std::uint32_t kTimeoutMs = 5000;
  /// The same for a coroutine.
  Task<cluster::Answer> ask(cluster::Request what, std::uint32_t ttl_ms = kTimeoutMs) {
    const Promise<cluster::Answer> answered;
    request(std::move(what), ttl_ms, [answered](cluster::Answer answer) { answered.set(std::move(answer)); });
    co_return co_await answered;
  }
};

}  // namespace kinfs::daemon
