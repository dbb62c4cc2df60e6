#include "cluster/core/rows/change_feed.h"

#include <algorithm>
#include <utility>

namespace kinfs::cluster {
namespace {
constexpr std::int64_t kMostWaitMs = 4000;   // for a change
constexpr std::int64_t kMountGoneMs = 2000;  // after its last question or answer
constexpr std::size_t kMostChanges = 65'536;
}  // namespace

bool ChangeFeed::can_be_followed() const {
  const auto self = core_.config.self;
  return core_.placement.reading().roams(self) && core_.roams() && !core_.dots.lacks_any() &&
         core_.now.mono_ms >= shared_until_ms_;
}

void ChangeFeed::answer(Changes changes) {
  if (waiting_) core_.answer(core_.new_id(), *std::exchange(waiting_, std::nullopt), std::move(changes));
}

void ChangeFeed::stop() {
  core_.follower.reset();
  before_ += changes_.size() + 1;
  changes_.clear();
  answer({});
}

void ChangeFeed::ask(const Asker& asker, const ChangesRequest& request) {
  if (last_client_ != request.client) {
    if (last_client_) shared_until_ms_ = (waiting_ ? core_.now.mono_ms : asked_ms_) + kMountGoneMs;
    stop();
  }
  last_client_ = request.client;
  asked_ms_ = core_.now.mono_ms;
  answer({});  // to a question over a connection that broke
  waiting_ = asker;
  if (!can_be_followed()) return stop();
  if (core_.follower && request.after >= before_ && request.after - before_ <= changes_.size()) {
    changes_.erase(changes_.begin(), changes_.begin() + static_cast<std::ptrdiff_t>(request.after - before_));
    before_ = request.after;
    return;
  }
  core_.follower = request.client;
  before_ = std::max(before_ + changes_.size() + 1, core_.new_id());
  changes_.clear();
  answer({before_, request.after == 0 || !core_.bug(PlantedBug::kHideGap)});
}

void ChangeFeed::go_on() {
  auto changed = core_.take_changed();
  if (!core_.follower) return;
  for (auto& key : changed) changes_.push_back(std::move(key));
  if (!can_be_followed() || changes_.size() > kMostChanges) return stop();
  if (!waiting_) return;
  const auto until_ms = asked_ms_ + std::min(kMostWaitMs, (waiting_->deadline_ms - asked_ms_) / 2);
  if (changes_.empty() && core_.now.mono_ms < until_ms) return core_.rest.tick_by(until_ms);
  asked_ms_ = core_.now.mono_ms;
  const auto count = std::min(changes_.size(), kMaxChangedRows);
  Changes out{before_ + count};
  for (std::size_t i = 0; i < count; ++i) out.rows.emplace_back(changes_[i].partition_key, changes_[i].sort_key);
  if (core_.bug(PlantedBug::kHideChanges) && count > 1) out.rows.pop_back();
  answer(std::move(out));
}

}  // namespace kinfs::cluster
