// The machine below a Host: its clocks, its network, the fsync of its disk and a spare thread. The daemon has the real
// ones (daemon/serve/loop_platform.h), and the simulator has others.
//
// Threading: all calls and callbacks run on the thread of the host. No call runs a callback, or calls the host, before
// it has returned.
#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include "cluster/core/node.h"
#include "cluster/queue/put_queue.h"
#include "fs/rows/env.h"

namespace kinfs::daemon {

class Platform {
 public:
  virtual ~Platform() = default;
  virtual cluster::Time now() = 0;
  virtual fs::Env& env() = 0;
  /// The message may be lost, late or repeated.
  virtual void send(const cluster::Message& message) = 0;
  /// See cluster::MembersAre.
  virtual void set_members(const std::vector<Member>& members) = 0;
  /// Calls Store::sync(), and then Host::synced() with `token`. A sync that began before this call does not count.
  virtual void sync(std::uint64_t token) = 0;
  /// The store cannot be trusted any more, so the host must end. Called once at most.
  virtual void fail(const Error& error) = 0;
  /// Runs `next` soon, unless the host has ended by then.
  virtual void post(std::function<void()> next) = 0;
  /// Returns a new queue, which `owner` will find in the place of the last one.
  virtual Result<std::shared_ptr<cluster::PutQueue>> make_queue(ClientId /*owner*/) {
    return kinfs::fail(Errc::kUnsupported, "this host has no queue");
  }

  /// Long work. It may run on another thread, so it must own all that it uses.
  using Work = std::function<Result<Bytes>()>;
  /// Runs `work`, and posts `done` with its result; with kBusy if it cannot be started.
  virtual void compute(Work work, std::function<void(Result<Bytes>)> done) = 0;
};

}  // namespace kinfs::daemon
