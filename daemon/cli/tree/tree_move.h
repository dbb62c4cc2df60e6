// Moves the contents of one folder into another where rename(2) cannot: across the border of a local folder.
//
// Invariants:
//  - A copy gets its name when it is whole, and replaces nothing.
//  - An original is removed only if its copy is on disk and has the same bytes, and no program here may write to it.
// There is no other state, so the same call continues a move that was interrupted.
#pragma once

#include "daemon/cli/tree/file_copy.h"

namespace kinfs::daemon {

/// Keeps owners, modes, times, holes, hard links and extended attributes. Says on standard error why something stays in
/// `from`, and returns whether that folder is empty now.
bool move_contents(const OpenPath& from, const OpenPath& to);

}  // namespace kinfs::daemon
