// One run of a node, from its start to its end: its configuration, time, ids, random numbers and counters.
#pragma once

#include <algorithm>
#include <cstdint>
#include <random>
#include <utility>

#include "cluster/core/base/hlc_clock.h"
#include "cluster/core/base/node_types.h"
#include "cluster/core/base/only.h"
#include "cluster/core/base/rest.h"
#include "cluster/core/base/uses.h"
#include "cluster/core/planted_bug.h"

namespace kinfs::cluster {

/// Counts the bytes that one operation keeps in memory: adds them to a sum, and subtracts them when it is destroyed.
class HeldBytes {
 public:
  HeldBytes() = default;
  HeldBytes(std::size_t& sum, std::size_t bytes) : sum_(&sum), bytes_(bytes) { sum += bytes; }
  HeldBytes(HeldBytes&& other) noexcept : sum_(std::exchange(other.sum_, nullptr)), bytes_(other.bytes_) {}
  HeldBytes& operator=(HeldBytes&& other) noexcept {
    std::swap(sum_, other.sum_);
    std::swap(bytes_, other.bytes_);
    return *this;
  }
  ~HeldBytes() {
    if (sum_ != nullptr) *sum_ -= bytes_;
  }
  void add(std::size_t bytes) {
    if (sum_ == nullptr) return;
    *sum_ += bytes;
    bytes_ += bytes;
  }

 private:
  std::size_t* sum_ = nullptr;
  std::size_t bytes_ = 0;
};

inline constexpr std::size_t kOperationBytes = 1024;  // that an operation under way takes, without its rows or block

class Core;

class Run {
 public:
  template <class Self>
  struct Ref {
    Self& run_;
  };
  Run(NodeConfig c, std::uint64_t seed)
      : config(std::move(c)), name(seed | 1), rest(config.rest_after_ms), random(seed) {}

  const NodeConfig config;
  const std::uint64_t name;  // no other run has it, whatever its disk and its clock are; never 0
  const Time& now = now_;
  const HlcClock& clock = clock_;
  const Counters& counters = counters_;
  Rest rest;
  Machine machine;
  std::mt19937_64 random;

  bool bug(PlantedBug b) const { return config.bug == b; }
  /// Asks for the next tick at once, also at rest: a pass of upkeep is under way. A save or a question does so too.
  void tick_soon() { rest.tick_by(now.mono_ms); }
  /// The number of the present input. Each input begins a round.
  std::uint64_t round() const { return round_; }
  /// A new id for a message or an origin. Ids grow across starts, also when the disk was lost: other nodes drop a
  /// message whose id they have seen, and an answer to an earlier start must not count for this one.
  std::uint64_t new_id() { return ++last_id_; }
  std::uint64_t last_id() const { return last_id_; }
  Hlc next_clock() { return clock_.next(now.wall_ms); }
  void observe_clock(Hlc seen) { clock_.observe(seen, now.wall_ms); }
  /// The stamp of a statement that this node makes now: later than `known`, even if its clock was ahead.
  Said now_said(const Said& known) { return {std::max(next_clock(), Hlc{known.hlc.value + 1}), config.self}; }
  void count(std::uint64_t Counters::*counter, std::uint64_t more = 1) { counters_.*counter += more; }
  /// Takes one back, since its save has failed.
  void uncount(std::uint64_t Counters::*counter) { --(counters_.*counter); }
  HeldBytes hold(std::size_t bytes) { return {bytes_held_, bytes}; }
  /// The sum of all HeldBytes.
  std::size_t bytes_held() const { return bytes_held_; }

  /// Goes on after the clocks that the last start and this one have reserved on disk.
  void start(Only<Core>, const std::optional<NodeMeta>& last, const NodeMeta& present) {
    // The reservation may lie in the future. A high count tells that to the history (fs/past/records.cc).
    constexpr std::uint64_t kCountAfterStart = 64;
    if (last) clock_ = HlcClock(Hlc{last->hlc_reserved.value + kCountAfterStart});
    last_id_ = present.hlc_reserved.value << 4;  // a million each millisecond
  }
  void set_time(Only<Core>, Time time) {
    if (bug(PlantedBug::kCountStandstill)) time = {time.real_ms(), time.wall_ms};
    if (time.slept_ms != now.slept_ms) rest.work_long(time.mono_ms);
    now_ = time;
  }
  void begin_round(Only<Core>) { ++round_; }

 private:
  Time now_;
  HlcClock clock_;
  Counters counters_;
  std::size_t bytes_held_ = 0;
  std::uint64_t last_id_ = 0, round_ = 0;
};

}  // namespace kinfs::cluster
