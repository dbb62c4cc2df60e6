// Finds the hosts whose clock is wrong. After a cut, the change with the latest time wins, so a wrong clock lets the
// wrong change win.
//
// Threading: none.
#pragma once

#include <cstdint>
#include <map>
#include <string>

namespace kinfs::daemon {

struct WrongClocks {
  /// Whether more than half of the hosts agree on the time. If not, any of the clocks may be the wrong one.
  bool has_majority = true;
  /// How far the clock of each host is ahead of the majority's, or of this host's if there is no majority; below 0 if
  /// it is behind. Only hosts that differ from that by more than two seconds.
  std::map<std::string, std::int64_t> ahead_ms;
};

/// `ahead_ms`: how far the clock of each host is ahead of this host's, itself included.
WrongClocks wrong_clocks(const std::map<std::string, std::int64_t>& ahead_ms);

}  // namespace kinfs::daemon
