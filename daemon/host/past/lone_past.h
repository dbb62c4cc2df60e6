// The *lone* past of a roaming host: versions that were written here, and that no near host may have.
//
// When the disk is short, such a version stays, and the node evicts copies of live files in its place
// (cluster/core/upkeep/offline_eviction.h). Each version justifies the eviction of its own size, once.
//
// PastAge::is_sent says that a version is not lone. Nothing in this class is stored. Does no I/O.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <set>
#include <utility>

namespace kinfs::daemon {

class LonePast {
 public:
  /// This version stays, although it was its turn to go. May be repeated.
  void keep(std::uint64_t stamp, std::uint64_t bytes) { credit_bytes_ += kept_.insert(stamp).second ? bytes : 0; }
  /// Returns how many of `bytes` the kept versions justify, and adds these to take_evictions().
  std::uint64_t evict(std::uint64_t bytes) {
    bytes = std::min(bytes, credit_bytes_);
    credit_bytes_ -= bytes;
    to_evict_bytes_ += bytes;
    return bytes;
  }
  /// Returns the bytes that the node is to evict, since the last call.
  std::uint64_t take_evictions() { return std::exchange(to_evict_bytes_, 0); }
  /// Takes each PastDuty::offline_bytes that the node gets.
  void asked(std::optional<std::uint64_t> bytes) {
    unmet_bytes_ = bytes ? unmet_bytes_ + static_cast<std::int64_t>(*bytes) : 0;
  }
  /// The store has erased at most so many bytes of blocks.
  void erased(std::uint64_t bytes) { unmet_bytes_ -= kept_.empty() ? 0 : static_cast<std::int64_t>(bytes); }
  /// Whether less has gone than the node was asked for. If it has ended its evictions, it has no copies left.
  bool is_unmet() const { return unmet_bytes_ > 0; }
  /// Forgets which versions were kept. Returns whether there were any; these must be ranked again.
  bool end_keeping() {
    credit_bytes_ = 0;
    return !std::exchange(kept_, {}).empty();
  }

 private:
  std::set<std::uint64_t> kept_;  // stamps
  std::uint64_t credit_bytes_ = 0, to_evict_bytes_ = 0;
  std::int64_t unmet_bytes_ = 0;
};

}  // namespace kinfs::daemon
