// What the caller of a request may do, for the requests that the kernel cannot check. Private to fs/mount.
//
// Threading: the thread that reads requests.
#pragma once

#include "fs/mount/fuse_call.h"
#include "fs/settle/settle.pb.h"

namespace kinfs::fs {

settle::User user_of(fuse_req_t req);

}  // namespace kinfs::fs
