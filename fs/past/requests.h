// Carries out the requests of control.h in a mount. Threading: inside the strand.
#pragma once

#include "fs/past/control.h"
#include "fs/past/tree.h"

namespace kinfs::fs {

/// Users forget only versions that they own. Only root and the owner of the top directory set limits: for others, that
/// fails with kAccess.
Task<Result<settle::History>> answer_history_call(PastTree& tree, std::uint64_t node, settle::HistoryCall call,
                                                  Viewer viewer);

}  // namespace kinfs::fs
