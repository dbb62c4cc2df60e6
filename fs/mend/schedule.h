// When a mender looks at what: soon after the last change of it, in its turn among the owners, and again if that
// failed.
//
// Threading: inside the strand.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <utility>
#include <vector>

namespace kinfs::fs {

template <class Key>
class Schedule {
 public:
  /// `key` has changed. `turn`: how many others look at it before.
  void changed(const Key& key, std::int64_t now_ms, std::size_t turn) {
    const auto found = waiting_.find(key);
    const auto since_ms = found == waiting_.end() ? now_ms : found->second.since_ms;
    const auto quiet_ms = std::min(now_ms + kQuietMs, since_ms + kMostQuietMs);
    wait(key, {since_ms, quiet_ms + static_cast<std::int64_t>(turn) * kTurnMs});
  }
  /// Returns those whose time has come, so many that at most `limit` are looked at. Call ended() for each.
  std::vector<Key> take_due(std::int64_t now_ms, std::size_t limit) {
    std::vector<Key> due;
    for (const auto& [due_ms, key] : by_time_) {
      if (due_ms > now_ms || due.size() + under_way_.size() >= limit) break;
      if (!under_way_.contains(key)) due.push_back(key);
    }
    for (const auto& key : due) {
      by_time_.erase({waiting_.at(key).due_ms, key});
      waiting_.erase(key);
      under_way_.insert(key);
    }
    return due;
  }
  void ended(const Key& key, bool done, std::int64_t now_ms) {
    under_way_.erase(key);
    // Two tasks that have disturbed each other must not meet again.
    if (!done) wait(key, {now_ms, now_ms + kAgainMs + failures_++ % 3 * kQuietMs});
  }
  bool idle() const { return waiting_.empty() && under_way_.empty(); }

 private:
  static constexpr std::int64_t kQuietMs = 300;        // after the last change: what belongs together has arrived then
  static constexpr std::int64_t kMostQuietMs = 2'000;  // after the first
  static constexpr std::int64_t kTurnMs = 10'000;
  static constexpr std::int64_t kAgainMs = 2'000;  // after rows could not be had

  struct Time {
    std::int64_t since_ms, due_ms;
  };
  void wait(const Key& key, Time time) {
    const auto [it, is_new] = waiting_.try_emplace(key, time);
    if (!is_new) by_time_.erase({it->second.due_ms, key});
    it->second = time;
    by_time_.emplace(time.due_ms, key);
  }

  std::map<Key, Time> waiting_;
  std::set<std::pair<std::int64_t, Key>> by_time_;  // the same, the next one first
  std::set<Key> under_way_;
  std::int64_t failures_ = 0;
};

}  // namespace kinfs::fs
