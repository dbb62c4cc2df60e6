// Decides whether a node works or rests, and when it needs its next tick.
//
// A node *works* while clients ask it, or rows and blocks travel, and for some time after that. It is then ticked as
// often as its runner can. A node at rest is ticked once a second.
//
// A node *watches* for a moment when it needs news of all peers: a command asks for them, or a peer has come or gone.
// It then probes them all (ring/peers.h), and they *help* by doing the same, since it goes by what they say about
// each other. Only a watch wakes the peers, so nodes cannot keep each other awake.
//
// Upkeep is no work, because it comes round every few minutes for ever. A part in the middle of a pass asks for its
// next tick with tick_by(); a part that does not ask is slower at rest, and never wrong.
//
// All times are Time::mono_ms. Threading: none.
#pragma once

#include <algorithm>
#include <cstdint>

namespace kinfs::cluster {

class Rest {
 public:
  /// No tick is further from the one before.
  static constexpr std::int64_t kTickMs = 1000;

  /// `after_ms`: see NodeConfig::rest_after_ms.
  explicit Rest(std::int64_t after_ms) : after_ms_(after_ms) {}

  /// The node works now, and for as long again as it has worked without a break. So a single request costs little.
  void work(std::int64_t now_ms) {
    if (!works(now_ms)) began_ms_ = now_ms;
    works_until_ms_ = now_ms + std::min(std::max(now_ms - began_ms_, kLeastWorkMs), after_ms_);
    tick_by(now_ms);
  }
  /// The same after an event that much follows from, such as a start: the node works for the longest time.
  void work_long(std::int64_t now_ms) {
    work(now_ms);
    began_ms_ = now_ms - after_ms_;
    work(now_ms);
    watch(now_ms);
  }
  void watch(std::int64_t now_ms, std::int64_t for_ms = kLeastWorkMs) {
    watches_until_ms_ = std::max(watches_until_ms_, now_ms + std::min(for_ms, after_ms_));
    tick_by(now_ms);
  }
  /// A peer that watches has probed this node.
  void help(std::int64_t now_ms) {
    helps_until_ms_ = now_ms + kAttendMs;
    tick_by(now_ms);
  }
  /// Keeps the node awake for a second, although it does not work.
  void attend(std::int64_t now_ms) {
    attends_until_ms_ = now_ms + kAttendMs;
    tick_by(now_ms);
  }
  bool works(std::int64_t now_ms) const { return after_ms_ == 0 || now_ms < works_until_ms_; }
  bool watches(std::int64_t now_ms) const { return after_ms_ == 0 || now_ms < watches_until_ms_; }
  bool probes_all(std::int64_t now_ms) const { return watches(now_ms) || now_ms < helps_until_ms_; }
  bool is_awake(std::int64_t now_ms) const { return works(now_ms) || probes_all(now_ms) || now_ms < attends_until_ms_; }
  /// The time since the node last worked; 0 while it works.
  std::int64_t rested_ms(std::int64_t now_ms) const { return works(now_ms) ? 0 : now_ms - works_until_ms_; }

  /// Asks for a tick at that time, or earlier. The next tick ends the request.
  void tick_by(std::int64_t at_ms) { next_tick_ms_ = std::min(next_tick_ms_, std::max(at_ms, ticked_ms_)); }
  std::int64_t next_tick_ms() const { return next_tick_ms_; }
  /// Call it first in each tick.
  void begin_tick(std::int64_t now_ms) {
    late_ms_ = std::max<std::int64_t>(0, now_ms - next_tick_ms_);
    ticked_ms_ = now_ms;
    next_tick_ms_ = is_awake(now_ms) ? now_ms : now_ms + kTickMs;
  }
  /// How long the present tick has come after it was due.
  std::int64_t late_ms() const { return late_ms_; }
  /// The node starts: a tick is due.
  void start(std::int64_t now_ms) {
    ticked_ms_ = next_tick_ms_ = now_ms;
    work_long(now_ms);
    watch(now_ms, after_ms_);
  }

 private:
  static constexpr std::int64_t kLeastWorkMs = 2000;
  static constexpr std::int64_t kAttendMs = 1000;  // several probes

  const std::int64_t after_ms_;
  std::int64_t began_ms_ = 0;  // the present work
  std::int64_t works_until_ms_ = 0;
  std::int64_t attends_until_ms_ = 0;
  std::int64_t watches_until_ms_ = 0;
  std::int64_t helps_until_ms_ = 0;
  std::int64_t ticked_ms_ = 0;
  std::int64_t next_tick_ms_ = 0;
  std::int64_t late_ms_ = 0;
};

}  // namespace kinfs::cluster
