// The parts of the kernel's protocol that libfuse 3.14 does not pass on.
//
// Without FUSE_HANDLE_KILLPRIV_V2, the kernel would ask for security.capability before each write. With it, the kernel
// leaves it to the mount to clear the set-user-id and set-group-id bits, and says so in a flag of the request.
#pragma once

#include <cstdint>

#include "storage/base/bytes.h"

namespace kinfs::fs {

inline constexpr std::uint32_t kMaxTransfer = 1 << 20;  // bytes of one read or write

/// If `request` is the kernel's INIT, returns the reply; else nothing.
Bytes reply_to_init(ByteView request);
/// Returns an INIT that agrees with that reply, for libfuse. The kernel ignores the answer of libfuse, because it has
/// no request with this number.
Bytes init_for_libfuse();
/// Whether `request` must take the set-user-id and set-group-id bits from its file.
bool clears_set_id(ByteView request);

}  // namespace kinfs::fs
