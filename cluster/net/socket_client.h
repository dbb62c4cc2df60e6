// The client of the own daemon, over its Unix socket. While that daemon is away, it uses another host's daemon over
// TCP.
//
// Threading: an own I/O thread reads and decodes answers, then takes `strand` and resumes the tasks that wait for them.
// Calls are made with `strand` held, and write to the socket at once. No call blocks while it holds the strand.
//
// When the connection breaks, or the daemon gives no sign of life for a second, unanswered requests are sent again with
// the same events, until their deadline. They go to the daemon that comes up under the same path or, before that, to
// the daemon of another host; the own daemon tells its clients of these while it is there (introduction.h). So clients
// do not notice that their daemon has ended. They go back to it as soon as it answers again and reaches the other
// hosts.
//
// Deadlines leave out the time in which this process stood still (awake_clock.h). A daemon cannot know of that, and
// drops requests that have waited for so long. So after a standstill they are sent again, over a new connection.
//
// The deadline of a call may also leave out the time in which the own daemon waits for its disk (disk_question.h). If
// an attempt runs out of time meanwhile, the request is sent again, with the same events.
//
// Requests about a daemon itself (admin) wait for the own one. A request that a daemon refuses with kBusy is sent again
// a little later, until its deadline. Only one put of a row is under way at a time (EventId); later ones wait here.
#pragma once

#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "cluster/net/pause_watch.h"
#include "cluster/queue/queue_client.h"

namespace kinfs::cluster {

struct SocketClientOptions {
  std::string socket_path;
  ClientId client{};
  std::uint64_t boot = 0;  // greater at each start of this client
  std::string host;
  std::uint32_t timeout_ms = 10'000;  // of one call, with all of its attempts
  /// Called when requests begin to go to another host's daemon, and when they come back. Runs on the I/O thread,
  /// outside of the strand. May be empty.
  std::function<void(const std::string& words)> notice;
  /// Says whether a request waits for as long as the own daemon's disk stands still. Empty: none does.
  std::function<bool(const Request&)> waits_for_disk;
  std::optional<NodeId> host_id = {};  // in place of the id of the daemon's host
};

class SocketClient : public QueueClient {
 public:
  /// Fails with kUnavailable when there is no daemon at the path now, and with kInvalid when there cannot be one.
  static Result<std::unique_ptr<SocketClient>> connect(SocketClientOptions options, std::mutex& strand);
  /// Ends all open calls with kCancelled. The caller must not hold the strand.
  ~SocketClient() override;

  /// Sends an AdminRequest to the own daemon.
  Task<Result<std::string>> admin(std::string command, std::vector<std::string> arguments);
  /// Goes to the own daemon alone.
  Task<Result<void>> change_member(ChangeMemberRequest change);
  /// Goes to the own daemon alone when it changes something.
  Task<Result<Volumes>> volumes(VolumesRequest what);

  /// Has the I/O thread call `readable`, outside of the strand, whenever `fd` can be read, until it returns false. That
  /// must not block. Meanwhile the thread polls before it sleeps (eager_wait.h). One descriptor at a time; fails with
  /// kIo if it cannot be watched. The caller must not hold the strand.
  Result<void> watch(int fd, std::function<bool()> readable);
  /// Returns when `readable` does not run, and will not be called again. The caller must not hold the strand.
  void unwatch();

  /// Returns all time that this virtual machine has missed (pause_watch.h). Each pause begins a new boot of the events.
  /// Call it inside the strand, and also at rest: the kernel may set the hypervisor's clock back after some minutes.
  std::int64_t missed_ms();
  EventId next_event() override;
  bool roams() const override;
  NodeId host_id() const override;
  std::uint64_t detours() const override;
  std::uint64_t connections() const override;

  /// Requests sent to a daemon since start, by kind.
  struct Counters {
    std::uint64_t gets = 0, scans = 0, puts = 0, put_rows = 0, blocks_put = 0, blocks_got = 0;
    std::uint64_t flushes = 0;                   // of the queue, for which a caller has waited
    std::uint64_t went_over = 0, came_back = 0;  // connections to other hosts' daemons; returns to the own one
  };
  Counters counters() const;
  /// Whether requests go to another host's daemon now.
  bool is_elsewhere() const;

 private:
  struct Impl;
  SocketClient(SocketClientOptions options, std::mutex& strand);
  Task<Answer> ask(Request request) override;
  std::int64_t wall_ms() override;
  std::shared_ptr<PutQueue> find_queue() override;
  bool has_daemon() const override;

  PauseWatch pauses_;
  std::int64_t missed_ms_ = 0;
  std::unique_ptr<Impl> impl_;
};

/// Runs `task` and blocks until it ends. For the command line only; the caller must not hold the strand.
template <class T>
T wait_for(std::mutex& strand, Task<T> task) {
  std::optional<T> value;
  std::condition_variable ended;
  std::unique_lock lock(strand);
  spawn(std::move(task), [&](T&& v) {
    value.emplace(std::move(v));
    ended.notify_one();
  });
  ended.wait(lock, [&] { return value.has_value(); });
  return std::move(*value);
}

/// Returns a connected, non-blocking socket.
Result<int> connect_to(const std::string& path);

}  // namespace kinfs::cluster
