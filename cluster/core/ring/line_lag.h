// Measures how long messages wait on the line to one peer, by the round trips of probes.
//
// A probe waits behind all that was sent before it. On a line of 2 Mbit/s that is a second for each block, so time
// limits for a fast line would take the peer for lost, and have everything sent again.
//
// Threading: none.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>

namespace kinfs::cluster {

class LineLag {
 public:
  /// No message waits longer than this. It lets blocks through a line of about 600 kbit/s.
  static constexpr std::int64_t kMostMs = 10'000;

  /// The longest round trip of late. It fades only while answers come.
  std::int64_t ms() const { return lag_ms_; }
  /// Returns the time limit on this line for an answer that may take `usual_ms` on a fast one.
  std::int64_t patience_ms(std::int64_t usual_ms) const {
    return std::max({usual_ms, std::min(3 * lag_ms_, kMostMs), loaded_ms_ ? kLoadedMs : 0});
  }

  /// A large message is on its way, in either direction. Only a later probe can tell how long it takes.
  void loaded(std::int64_t now_ms) { loaded_ms_ = now_ms; }
  /// The peer is away, and nothing more goes to it.
  void unloaded() { loaded_ms_.reset(); }
  /// A probe was sent. Ids must grow.
  void asked(std::uint64_t id, std::int64_t now_ms) {
    while (!asked_ms_.empty() && now_ms - asked_ms_.begin()->second > kMostMs) asked_ms_.erase(asked_ms_.begin());
    asked_ms_.emplace(id, now_ms);
  }
  /// Unknown ids are ignored.
  void answered(std::uint64_t id, std::int64_t now_ms) {
    const auto probe = asked_ms_.extract(id);
    if (!probe) return;
    lag_ms_ = std::max(now_ms - probe.mapped(), lag_ms_ - (now_ms - measured_ms_) / 3);
    measured_ms_ = now_ms;
    if (loaded_ms_ && probe.mapped() > *loaded_ms_) loaded_ms_.reset();
  }
  /// This process was stopped, so the probes under way tell nothing about the line.
  void forget_probes() { asked_ms_.clear(); }

 private:
  static constexpr std::int64_t kLoadedMs = 4000;

  std::optional<std::int64_t> loaded_ms_;
  std::map<std::uint64_t, std::int64_t> asked_ms_;
  std::int64_t lag_ms_ = 0;
  std::int64_t measured_ms_ = 0;
};

}  // namespace kinfs::cluster
