// Orphans: open files whose name another host has removed, or over which a file was renamed. The name must not come
// back, but what programs write to such a file from then on must be somewhere.
//
// The mount puts each state of an orphan into a row that no directory shows, with the same durability as any save. A
// mender removes it from there a moment later, and each host takes it into the history of the lost name. So nothing
// stays behind if the mount dies.
//
// Pure functions.
#pragma once

#include <optional>

#include "fs/format/entry.h"
#include "storage/model/key.h"

namespace kinfs::fs {

/// Returns the row for the orphans of the name `place`.
RowKey orphan_row(VolumeId volume, const NamePlace& place);
/// Returns the name whose orphans the row has; nullopt for any other row.
std::optional<NamePlace> orphaned_name(const RowKey& key);

/// One open file. Its states have this as their branch: a file may come back, and lose its name once more.
using OrphanId = EventId;
/// Returns nullopt for a marker, and for a version that cannot be read.
std::optional<OrphanId> orphan_of(const Version& version);

}  // namespace kinfs::fs
