// Carries out `kinfs forget` in a mount. Threading: inside the strand.
#pragma once

#include "fs/past/tree.h"

namespace kinfs::fs {

/// Forgets the versions that `viewer` owns at and below `node`, in the history and in all snapshots. `path` leads to it
/// from the top of the mount. `node` is .kinfs itself if only snapshots may have that path. Fills in `answer`.
Task<Result<Unit>> forget_versions(PastTree& tree, PastNode node, std::optional<std::string> path, Viewer viewer,
                                   settle::History* answer);

}  // namespace kinfs::fs
