// Brings writes in locked ranges together. A version is a whole file, so two hosts that change different records at
// once would make siblings. The host that comes second writes its records into the other's version instead.
#pragma once

#include <memory>

#include "fs/files/open_file.h"
#include "fs/files/shared.h"

namespace kinfs::fs {

/// Returns the content of `newer` with the Draft::patches of `file`. Returns null if `newer` has changed some of these
/// bytes too, or a block cannot be read: both versions must stay then. The caller holds the lock of the content.
Task<std::shared_ptr<FileContent>> with_patches(Shared& shared, FilePtr file, Entry newer);

/// Whether `newer` leaves alone all that programs have locked of `file`. They rely on these bytes, and a roaming host
/// heeds no lock. False also if that cannot be told.
Task<bool> keeps_locked_bytes(Shared& shared, FilePtr file, Entry newer);

}  // namespace kinfs::fs
