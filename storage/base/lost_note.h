// Names the file in which a mount that ended says which changes were lost. The program that unmounts reads it,
// because no program waits for the mount's process itself.
#pragma once

#include <fmt/format.h>
#include <sys/types.h>

#include <string>

namespace kinfs {

/// Returns the path of the file that process `pid` of user `uid` leaves. The next start of the machine removes it.
inline std::string lost_note(pid_t pid, uid_t uid) {
  return fmt::format("{}/kinfs-lost.{}", uid == 0 ? std::string("/run") : fmt::format("/run/user/{}", uid), pid);
}

}  // namespace kinfs
