// The time by which the versions of a history age, and the times at which members went out of reach.
//
// After a start or a sleep, a host cannot tell a long pause from a clock that is wrong. So this time follows the wall
// clock only in steps of a limited size, and lags behind by the rest. Does no I/O.
#pragma once

#include <set>

#include "fs/past/records.h"

namespace kinfs::daemon {

class PastCalendar {
 public:
  PastCalendar() = default;
  explicit PastCalendar(std::int64_t latest_ns) : latest_ns_(latest_ns) {}

  /// Returns the time of the history, which is at most `most_ns` later than any before, and never after `wall_ns`.
  std::int64_t advance(std::int64_t wall_ns, std::int64_t most_ns);
  /// Takes the wall clock as it is; for a history that is empty.
  void reset(std::int64_t wall_ns);
  std::int64_t lag_ns() const { return lag_ns_; }

  /// Sets the members that are out of reach now.
  void set_absent(std::set<NodeId> absent, std::int64_t wall_ns);
  /// Whether a member that is away may have last seen a version that was live between these times.
  bool may_be_known_away(std::int64_t came_ns, std::int64_t went_ns) const;

  /// Whether it has changed enough to be saved.
  bool is_unsaved() const { return is_unsaved_; }
  void saved() { is_unsaved_ = false; }
  static auto fields(auto& v) { return std::tie(v.latest_ns_, v.lag_ns_, v.partings_); }

 private:
  /// A short visit may not bring a member up to date, so the parting goes on.
  struct Parting {
    NodeId member{};
    std::int64_t first_ns = 0, last_ns = 0;  // when it left
    std::int64_t back_ns = fs::kNeverNs;
    bool operator==(const Parting&) const = default;
    static auto fields(auto& v) { return std::tie(v.member, v.first_ns, v.last_ns, v.back_ns); }
  };

  std::int64_t latest_ns_ = 0, lag_ns_ = 0;
  std::vector<Parting> partings_;
  bool is_unsaved_ = false;
};

}  // namespace kinfs::daemon
