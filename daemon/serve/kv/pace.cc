#include "daemon/serve/kv/pace.h"

namespace kinfs::daemon {

bool KeyPace::is_free() const {
  constexpr std::size_t kShareBytes = 24 << 20;
  return is_closed_ || (cluster::awake_ms() >= rests_until_ms_ && node_.bytes_under_way() < kShareBytes);
}

Task<Result<Unit>> KeyPace::turn(std::size_t bytes, std::int64_t until_ms) {
  constexpr std::size_t kSmallBytes = 16 << 10, kMostWaitingBytes = 256 << 20;
  if (bytes <= kSmallBytes || (idle() && is_free())) co_return Unit{};
  if (waiting_bytes_ > kMostWaitingBytes) co_return too_late();
  const Promise<Unit> goes_on;
  waiting_.emplace_back(until_ms, goes_on);
  waiting_bytes_ += bytes;
  co_await goes_on;
  waiting_bytes_ -= bytes;
  co_return in_time(until_ms) ? Result<Unit>() : too_late();
}

void KeyPace::tick() {
  while (!idle() && (is_free() || waiting_.front().first <= cluster::awake_ms())) {
    const auto next = std::move(waiting_.front().second);
    waiting_.pop_front();
    next.set({});
  }
}

void KeyPace::close() {
  is_closed_ = true;
  tick();
}

}  // namespace kinfs::daemon
