// Keeps a directory closed on other hosts until they have what was done inside before it was opened.
//
// After an absence, each row travels once, in its last state. So no order of rows suits `rm d/old; chgrp team d; touch
// d/new`, or a file that changes before and after the chmod(2) of its folder. Instead, a change that lets further users
// in lists an *opening*, and adds the event of that opening to the context of the directory's own row. A journal leaves
// this event out while rows below the directory are unsent (cluster/core/rows/opening_queue.h), and a daemon hides it
// from its mounts while it may lack such rows (cluster/core/guards/unchecked_openings.h).
//
// An opening is *pending* in a row that has not seen its event. The change then takes rights away, and gives none.
// Pure functions.
#pragma once

#include "fs/format/entry.h"

namespace kinfs::fs {

/// Adds to `opening` what may let users read or search `after` who could not in `before`.
void add_gains(const DirectoryAttributes& before, const DirectoryAttributes& after, Opening* opening);
inline bool has_gains(const Opening& opening) { return opening.bits != 0 || opening.has_new_owner; }
/// Lists `opening` last. If the list grows too long, the oldest ones become part of it.
void add_opening(const Opening& opening, DirectoryAttributes* attributes);
/// Makes the pending openings part of `heir`, since a daemon may go on hiding their events. Adds these to `context`,
/// for concurrent versions that still list them.
void take_over_pending_openings(DirectoryAttributes* attributes, CausalContext* context, Opening* heir);
/// Takes away the gains of the openings that `context` has not seen. Root takes the place of a new owner.
void undo_pending_openings(const CausalContext& context, DirectoryAttributes* attributes);

}  // namespace kinfs::fs
