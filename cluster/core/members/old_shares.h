// Fills a disk on which an earlier release has kept only a share of the rows of files (Layout::had_files).
//
// The owners stay the same, so reads and writes by quorum go on. The partitions that this host did not keep count as
// incomplete, as on a damaged disk, and anti-entropy brings their rows. Each start marks them again, until one run has
// compared with all of their owners. The old rows have come without their guards (guards/guard_rows.h), so the host
// shows no file without a quorum until then.
//
// Threading: none.
#pragma once

#include "cluster/core/effects/effects.h"

namespace kinfs::cluster {

class OldShares : Uses<const Run, const Ring, OwnDisk, Effects> {
 public:
  explicit OldShares(Uses shared) : Uses(shared) {}
  /// Call it after Membership::start(). Updates `meta`, the record of this start. `is_new`: the disk is.
  void start(NodeMeta& meta, bool is_new);
  /// Stores the end of the filling.
  void tick();
};

}  // namespace kinfs::cluster
