// Carries out the requests of control.h in a mount. Threading: inside the strand.
#pragma once

#include "fs/past/control.h"
#include "fs/past/instant.h"
#include "fs/past/tree.h"

namespace kinfs::fs {

/// Users forget only versions that they own. Only root and the owner of the top directory set limits: for others, that
/// fails with kAccess. It leaves HistoryCall::create_snapshot to the next function.
Task<Result<settle::History>> answer_history_call(PastTree& tree, std::uint64_t node, settle::HistoryCall call,
                                                  Viewer viewer);
/// Pauses `files` for an instant of `daemon`, and makes the snapshot of that. Fails with kAccess unless the user may
/// read and change the folder, with kExists, and as Instant::take() and make_snapshot() do.
Task<Result<Snapshot>> create_snapshot(PastTree& tree, Filesystem& files, AskDaemon daemon, settle::HistoryCall call,
                                       Viewer viewer);

}  // namespace kinfs::fs
