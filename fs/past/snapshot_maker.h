// Makes a snapshot (snapshots.h) of an instant.
//
// Threading: inside the strand.
#pragma once

#include "fs/past/instant.h"
#include "fs/past/snapshots.h"

namespace kinfs::fs {

/// Takes `name`, `uid` and `way` from `snapshot`, and returns it whole. It is on disk at W then. Its figures leave out
/// the folders that `maker` may not list. `instant` must be frozen, and is ended. Checks no permissions. Fails as the
/// calls of Client and Instant do, and with kRefused if the folder is not at `way` in the instant.
Task<Result<Snapshot>> make_snapshot(Snapshots& snapshots, Instant instant, Snapshot snapshot, settle::User maker);

}  // namespace kinfs::fs
