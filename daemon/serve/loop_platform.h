// The real machine below a Host: its clocks, an event loop, and threads for fsync and for long work.
//
// Threading: everything runs on the loop's thread, but Store::sync() and Platform::Work on threads of this object.
#pragma once

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <future>
#include <memory>
#include <mutex>
#include <thread>
#include <vector>

#include "cluster/net/event_loop.h"
#include "daemon/host/platform.h"
#include "fs/mount/system_env.h"

namespace kinfs::daemon {

/// Returns the clocks of this machine.
cluster::Time machine_time();

/// Syncs in groups: one store.sync() covers all tokens of one round of the loop. While it runs, further tokens gather
/// for the next one.
class SyncThread {
 public:
  /// Calls `done` on the loop's thread after each sync, with its tokens in the order of ask().
  SyncThread(cluster::EventLoop& loop, Store& store,
             std::function<void(std::vector<std::uint64_t>, Result<void>)> done);
  /// Does not sync the tokens that still wait.
  ~SyncThread();
  /// On the loop's thread.
  void ask(std::uint64_t token);
  /// Whether a sync has been under way for more than a second.
  bool stalls() const;

 private:
  void run();

  bool hand_over();

  cluster::EventLoop& loop_;
  Store& store_;
  std::function<void(std::vector<std::uint64_t>, Result<void>)> done_;
  std::vector<std::uint64_t> asked_;                            // in this round; the loop's
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);  // the loop's hooks outlive this
  std::mutex mutex_;
  std::condition_variable wake_;
  std::vector<std::uint64_t> waiting_;
  bool stop_ = false;
  std::atomic<std::int64_t> began_ms_{0};  // EventLoop::mono_ms() of the sync under way; 0: none is
  std::thread thread_;
};

class LoopPlatform : public Platform {
 public:
  /// `synced` is Host::synced(); see Platform for the others. A host without a network sets only the first two.
  struct Ends {
    std::function<void(const Error&)> fail;
    std::function<void(std::vector<std::uint64_t>, Result<void>)> synced;
    std::function<void(const cluster::Message&)> send = [](const cluster::Message&) {};
    std::function<void(const std::vector<Member>&)> set_members = [](const std::vector<Member>&) {};
    std::string queue_path = {};
  };
  /// The loop and the store must outlive this object. Its destructor waits for the work that is under way.
  LoopPlatform(cluster::EventLoop& loop, Store& store, Ends ends)
      : loop_(loop), ends_(std::move(ends)), sync_(loop, store, ends_.synced) {}

  cluster::Time now() override { return machine_time(); }
  fs::Env& env() override { return env_; }
  void send(const cluster::Message& message) override { ends_.send(message); }
  void set_members(const std::vector<Member>& members) override { ends_.set_members(members); }
  void sync(std::uint64_t token) override { sync_.ask(token); }
  void fail(const Error& error) override { ends_.fail(error); }
  void post(std::function<void()> next) override { loop_.post(std::move(next)); }
  void compute(Work work, std::function<void(Result<Bytes>)> done) override;
  Result<std::shared_ptr<cluster::PutQueue>> make_queue(ClientId owner) override {
    return cluster::PutQueue::make_file(ends_.queue_path, owner);
  }
  bool sync_stalls() const { return sync_.stalls(); }

 private:
  cluster::EventLoop& loop_;
  const Ends ends_;
  fs::SystemEnv env_;
  SyncThread sync_;
  std::vector<std::future<void>> workers_;
};

}  // namespace kinfs::daemon
