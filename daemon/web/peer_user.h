// Finds the user at the other end of a TCP connection on loopback, where SO_PEERCRED gives no answer.
#pragma once

#include <sys/types.h>

#include <optional>

namespace kinfs::daemon {

/// Returns the owner of the socket that is connected to the IPv4 socket `fd`, by sock_diag(7). Returns nullopt if that
/// socket is closed, or the kernel does not tell.
std::optional<uid_t> peer_user(int fd);

}  // namespace kinfs::daemon
