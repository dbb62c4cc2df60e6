// Translates the requests of fs/control/channel.h and fs/settle/auto_merge.h. Private to fs/mount.
#pragma once

#include "fs/mount/fuse_call.h"

namespace kinfs::fs {

/// Makes `ops` take the calls of commands, and their proofs (fs/control/write_proof.h). Call it when `ops` has all
/// other callbacks, and only for a server with a ControlService.
void add_control_operations(fuse_lowlevel_ops* ops);
/// Answers a setxattr with XATTR_REPLACE. Returns false, and does nothing, unless `name` is kAutoMergeForCaller.
bool serve_auto_merge(fuse_req_t req, fuse_ino_t node, std::string_view name);

}  // namespace kinfs::fs
