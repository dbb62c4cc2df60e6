#include "daemon/host/past/calendar.h"

#include <algorithm>

namespace kinfs::daemon {
namespace {

constexpr std::int64_t kCaughtUpNs = 600 * fs::kSecondNs;  // also covers clocks that differ

}  // namespace

std::int64_t PastCalendar::advance(std::int64_t wall_ns, std::int64_t most_ns) {
  const auto before_ns = latest_ns_;
  latest_ns_ = std::clamp(wall_ns - lag_ns_, before_ns, before_ns + most_ns);
  lag_ns_ = std::max<std::int64_t>(0, wall_ns - latest_ns_);
  const auto save_each_ns = std::max(most_ns, fs::kHourNs);  // seldom, so that an idle disk can sleep
  is_unsaved_ |= latest_ns_ / save_each_ns != before_ns / save_each_ns;
  return wall_ns - lag_ns_;
}

void PastCalendar::reset(std::int64_t wall_ns) {
  latest_ns_ = wall_ns;
  lag_ns_ = 0;
  is_unsaved_ = true;
}

void PastCalendar::set_absent(std::set<NodeId> absent, std::int64_t wall_ns) {
  const auto before = partings_;
  for (auto& one : partings_) {
    if (absent.erase(one.member) == 0) {
      one.back_ns = std::min(one.back_ns, wall_ns);
    } else if (std::exchange(one.back_ns, fs::kNeverNs) != fs::kNeverNs) {
      one.last_ns = std::max(one.last_ns, wall_ns);
    }
  }
  for (const auto member : absent) partings_.push_back({member, wall_ns, wall_ns});
  std::erase_if(partings_, [&](const Parting& one) { return one.back_ns < wall_ns - kCaughtUpNs; });
  is_unsaved_ |= partings_ != before;
}

bool PastCalendar::may_be_known_away(std::int64_t came_ns, std::int64_t went_ns) const {
  return std::ranges::any_of(partings_, [&](const Parting& one) {
    return came_ns <= one.last_ns + kCaughtUpNs && went_ns >= one.first_ns - kCaughtUpNs;
  });
}

}  // namespace kinfs::daemon
