// Measures the length of the line to one peer: the shortest round trip of the last probes.
//
// Unlike the lag (line_lag.h), the length leaves out the time that messages wait in queues, or at a busy peer. A near
// host that is slow is passed over after the usual time; one that is far away cannot answer within that time at all.
//
// Threading: none.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <utility>

namespace kinfs::cluster {

class RoundTrip {
 public:
  /// 0 until kSamples probes were answered.
  std::int64_t ms() const { return least_ms_; }
  /// A probe was sent.
  void asked(std::uint64_t id, std::int64_t now_ms) {
    while (!asked_.empty() && now_ms - asked_.front().second > kMostMs) asked_.pop_front();
    asked_.emplace_back(id, now_ms);
  }
  /// Unknown ids are ignored.
  void answered(std::uint64_t id, std::int64_t now_ms) {
    const auto probe = std::find_if(asked_.begin(), asked_.end(), [id](const auto& one) { return one.first == id; });
    if (probe == asked_.end()) return;
    took_ms_.push_back(now_ms - probe->second);
    asked_.erase(probe);
    if (took_ms_.size() > kSamples) took_ms_.pop_front();
    if (took_ms_.size() == kSamples) least_ms_ = *std::min_element(took_ms_.begin(), took_ms_.end());
  }

 private:
  static constexpr std::size_t kSamples = 12;
  static constexpr std::int64_t kMostMs = 3000;  // longer lines get no connection (cluster/net/zmq_socket.cc)

  std::deque<std::pair<std::uint64_t, std::int64_t>> asked_;  // ids, and when they were sent
  std::deque<std::int64_t> took_ms_;
  std::int64_t least_ms_ = 0;
};

}  // namespace kinfs::cluster
