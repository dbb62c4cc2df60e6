// Translates the requests about .kinfs/ (fs/past/tree.h). Private to fs/mount.
#pragma once

#include "fs/mount/fuse_call.h"

namespace kinfs::fs {

/// Puts callbacks before those in `ops`. They serve the nodes of FuseOptions::past, refuse changes to them with EROFS,
/// and pass all other requests on. One process serves one such mount.
void add_past_operations(fuse_lowlevel_ops* ops);

}  // namespace kinfs::fs
