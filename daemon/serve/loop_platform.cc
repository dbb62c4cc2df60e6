#include "daemon/serve/loop_platform.h"

#include <utility>

#include "cluster/net/awake_clock.h"

namespace kinfs::daemon {

cluster::Time machine_time() {
  const auto awake = cluster::awake_time();
  return {awake.ms, cluster::EventLoop::wall_ms(), awake.slept_ms};
}

SyncThread::SyncThread(cluster::EventLoop& loop, Store& store,
                       std::function<void(std::vector<std::uint64_t>, Result<void>)> done)
    : loop_(loop), store_(store), done_(std::move(done)), thread_([this] { run(); }) {
  loop_.before_wait([this, guard = std::weak_ptr<bool>(alive_)] { return !guard.expired() && hand_over(); });
}

SyncThread::~SyncThread() {
  {
    const std::lock_guard lock(mutex_);
    stop_ = true;
  }
  wake_.notify_one();
  thread_.join();
}

void SyncThread::ask(std::uint64_t token) { asked_.push_back(token); }

bool SyncThread::stalls() const {
  constexpr std::int64_t kUsualSyncMs = 1000;
  const std::int64_t began_ms = began_ms_;
  return began_ms != 0 && cluster::EventLoop::mono_ms() - began_ms > kUsualSyncMs;
}

/// Hands all tokens of this round to the thread at once. Otherwise saves that belong together, such as a block and
/// its node, would each wait for their own sync.
bool SyncThread::hand_over() {
  if (asked_.empty()) return false;
  {
    const std::lock_guard lock(mutex_);
    waiting_.insert(waiting_.end(), asked_.begin(), asked_.end());
  }
  asked_.clear();
  wake_.notify_one();
  return false;
}

void SyncThread::run() {
  std::unique_lock lock(mutex_);
  while (true) {
    wake_.wait(lock, [this] { return stop_ || !waiting_.empty(); });
    if (stop_) return;
    auto tokens = std::exchange(waiting_, {});
    lock.unlock();
    began_ms_ = cluster::EventLoop::mono_ms();
    auto outcome = store_.sync();
    began_ms_ = 0;
    loop_.post([this, tokens = std::move(tokens), outcome = std::move(outcome)]() mutable {
      done_(std::move(tokens), std::move(outcome));
    });
    lock.lock();
  }
}

void LoopPlatform::compute(Work work, std::function<void(Result<Bytes>)> done) {
  std::erase_if(workers_, [](auto& one) { return one.wait_for(std::chrono::seconds(0)) == std::future_status::ready; });
  const auto end = [&loop = loop_, done = std::move(done)](Result<Bytes> result) {
    loop.post([done, result = std::move(result)]() mutable { done(std::move(result)); });
  };
  try {
    workers_.push_back(std::async(std::launch::async, [work = std::move(work), end] { end(work()); }));
  } catch (const std::system_error& error) {
    end(kinfs::fail(Errc::kBusy, std::string("cannot start a thread: ") + error.what()));
  }
}

}  // namespace kinfs::daemon
