// Puts the states of orphans (fs/format/orphans.h), for mounts, and hands them on to the history, for menders.
//
// Threading: inside the strand.
#pragma once

#include "fs/format/orphans.h"
#include "fs/rows/row_client.h"

namespace kinfs::fs {

/// Puts `entry` in the place of the earlier state of `id`. No name leads to these bytes, so only
/// their owner gets rights to them. With `sync`, returns once they are on disk at W. Fails as a get or a put does.
Task<Result<Unit>> put_orphan(RowClient& rows, RowKey key, OrphanId id, Entry entry, bool sync);
/// Removes all versions of `row`, which is a state of `key`. Fails as a put does.
Task<Result<Unit>> retire_orphans(RowClient& rows, RowKey key, Row row);

}  // namespace kinfs::fs
