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
  /// Call it at the end of each round. The clock alone needs one only beside another save, so an idle disk can sleep.
  void renew();

 private:
  std::int64_t next_ms_ = 0;  // no attempt before this time
};

}  // namespace kinfs::cluster
