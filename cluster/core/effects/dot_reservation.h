// Reserves dots and clock readings on disk before this node runs out of them (dot_source.h).
//
// Threading: none.
#pragma once

#include <cstdint>

#include "cluster/core/effects/effects.h"

namespace kinfs::cluster {

class DotReservation : Uses<Run, OwnDisk, Effects> {
 public:
  explicit DotReservation(Uses shared) : Uses(shared) {}
  /// Saves the next reservation when the present one runs low. Tries again later when the disk does not take it.
  /// The clock alone needs one only beside other saves, so an idle disk can sleep. Call it after Horizon::tick().
  void tick();

 private:
  std::int64_t next_ms_ = 0;  // no attempt before this time
  std::uint64_t ticked_in_ = 0;  // the round of the last tick
};

}  // namespace kinfs::cluster
