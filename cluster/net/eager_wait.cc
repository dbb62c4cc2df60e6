#include "cluster/net/eager_wait.h"

#include <algorithm>

namespace kinfs::cluster {

int EagerWait::wait(int timeout_ms, const std::function<int(int)>& look) {
  if (sleeps_left_ > 0) {
    --sleeps_left_;
    return look(timeout_ms);
  }
  // An event that is there already does not show that polling pays: its sender may have taken this very processor.
  if (const int events = look(0); events != 0 || timeout_ms == 0) return events;
  for (const auto until_us = now_us_() + kPollUs; now_us_() < until_us;) {
    const int events = look(0);
    if (events == 0) continue;
    if (now_us_() < until_us) next_sleeps_ = 0;
    return events;
  }
  sleeps_left_ = next_sleeps_;
  next_sleeps_ = std::min(2 * next_sleeps_ + 1, kMostSleeps);
  return look(timeout_ms);
}

}  // namespace kinfs::cluster
