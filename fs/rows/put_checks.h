// The invariants that each put must keep. They are checked in release too: a wrong put reaches all hosts within
// seconds, and a refused one leaves the last version as it is. Pure functions; all fail with kInternal.
#pragma once

#include <vector>

#include "fs/rows/row_state.h"

namespace kinfs::fs {

/// Checks a change of a name's row:
///  - the context of its base covers each version that is to stay;
///  - it was made from a view that shows or hides each live version once, under names that differ;
///  - each new version names the blocks that its entry needs, has facts that can be read, and is not its own ancestor.
Result<void> check_put(const RowChange& change);

/// Checks a save by a program: other hosts can read its entry, and it replaces the versions of one name at most.
Result<void> check_save(const RowChange& change);

}  // namespace kinfs::fs
