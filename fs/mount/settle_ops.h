// Translates the requests of fs/control/channel.h and fs/settle/auto_merge.h. Private to fs/mount.
#pragma once

#include "fs/mount/fuse_call.h"

namespace kinfs::fs {

/// Answers an ioctl on a directory. Returns false, and does nothing, if the ioctl is of another kind.
bool serve_settle_call(fuse_req_t req, fuse_ino_t node, unsigned command, std::uint64_t handle, ByteView in);
/// Answers a setxattr with XATTR_REPLACE. Returns false, and does nothing, unless `name` is kAutoMergeForCaller.
bool serve_auto_merge(fuse_req_t req, fuse_ino_t node, std::string_view name);
/// Drops what is left of a call when its directory is closed. Call it without the strand.
void end_settle_call(fuse_req_t req, std::uint64_t handle);

}  // namespace kinfs::fs
