// What the caller of a request may do, for the requests that the kernel cannot check. Private to fs/mount.
//
// Threading: the thread that reads requests.
#pragma once

#include "fs/mount/fuse_call.h"
#include "fs/settle/settle.pb.h"

namespace kinfs::fs {

settle::User user_of(fuse_req_t req);

/// Makes `ops` take the proofs of fs/control/write_proof.h. Call it when `ops` has all other callbacks.
void add_write_proofs(fuse_lowlevel_ops* ops);
/// Whether the caller has given such a proof for this open directory.
bool has_write_proof(fuse_req_t req, fuse_ino_t node, std::uint64_t handle);

}  // namespace kinfs::fs
