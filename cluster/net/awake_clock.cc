#include "cluster/net/awake_clock.h"

#include <algorithm>
#include <mutex>

#include "cluster/net/event_loop.h"

namespace kinfs::cluster {
namespace {

struct ProcessClock {
  std::mutex mutex;
  AwakeClock clock{EventLoop::mono_ms()};
};

ProcessClock& process_clock() {
  static ProcessClock one;
  return one;
}

}  // namespace

std::int64_t AwakeClock::read(std::int64_t real_ms) {
  if (real_ms - due_ms_ > kStandstillMs) slept_ms_ += real_ms - due_ms_;
  due_ms_ = std::max(due_ms_, real_ms);
  return real_ms - slept_ms_;
}

void AwakeClock::will_wait(std::int64_t real_ms, std::int64_t wait_ms) {
  read(real_ms);
  due_ms_ = real_ms + wait_ms;
}

AwakeTime awake_time() {
  auto& own = process_clock();
  const std::lock_guard lock(own.mutex);
  const auto real_ms = EventLoop::mono_ms();
  const auto ms = own.clock.read(real_ms);
  return {ms, real_ms - ms};
}

void will_wait(std::int64_t wait_ms) {
  auto& own = process_clock();
  const std::lock_guard lock(own.mutex);
  own.clock.will_wait(EventLoop::mono_ms(), wait_ms);
}

}  // namespace kinfs::cluster
