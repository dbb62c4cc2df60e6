// The last look at a batch before it goes to the disk. Effects::save takes it for each batch, in release builds too.
//
// The checks do not ask why a part saves or erases, so they also catch a mistake in that part. Invariants:
//  1. A row forgets nothing: its new context includes the stored one. So a version goes only if it was superseded.
//  2. No version comes back: one that the stored row has seen, and does not have, is not in the new row.
//  3. A row that cannot be read is replaced or erased only if it is damaged. Any other error may pass.
//  4. A keeper erases a row only if that holds nothing but the fact of a removal (upkeep/reaper.h).
//  5. An owner erases a block only if it was put reclaim_after_ms ago or earlier, or before the end of a version of
//     its file (upkeep/reclaimer.h).
//  6. An owner does not erase the root of a tree that a row here names. To look further down would read blocks.
// The first two hold for the merge of any two states, so no message and no stored row can break them. The store checks
// that each row is well-formed (check_batch).
//
// Cost: no read for a row that came from OwnDisk::row_for_round, and the look-up of a key for a block.
#pragma once

#include "cluster/core/disk/own_disk.h"

namespace kinfs::cluster {

/// Fails with kInternal if `batch` breaks an invariant, and with the store's error if a check cannot read.
Result<void> check_save(const Run& run, const Ring& ring, const OwnDisk& disk, const Batch& batch);

}  // namespace kinfs::cluster
