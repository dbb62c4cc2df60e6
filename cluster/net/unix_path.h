// The path of a Unix socket.
#pragma once

#include <sys/un.h>

#include <cstddef>
#include <string>

#include "storage/base/descriptor.h"
#include "storage/base/result.h"

namespace kinfs::cluster {

/// Bytes; sockaddr_un holds one more, for the final zero.
inline constexpr std::size_t kMaxSocketPath = sizeof(sockaddr_un{}.sun_path) - 1;

/// kInvalid, with words, when no socket can have this path.
Result<sockaddr_un> unix_address(const std::string& path);

/// Returns a non-blocking listener of `type`, with mode 0660, for a further socket of a daemon. It replaces any socket
/// at `path`, so no other daemon may listen on the main socket. Fails with kInvalid or kIo.
Result<Descriptor> listen_beside(const std::string& path, int type);

}  // namespace kinfs::cluster
