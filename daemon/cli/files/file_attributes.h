// Copies and compares the attributes of any kind of file: owner, mode, times, extended attributes and ACLs. The files
// may be open with O_PATH, as symbolic links, sockets and devices must be.
#pragma once

#include <sys/stat.h>

#include "daemon/cli/files/open_path.h"

namespace kinfs::daemon {

using FileStatus = struct stat;

/// With kMayChange, a user who may not give the copy away keeps it, without set-ID bits.
enum class Owner : std::uint8_t { kMustStay, kMayChange };

/// Gives `to` the attributes of `from`.
Result<void> copy_attributes(const OpenPath& from, const OpenPath& to, Owner owner = Owner::kMustStay);
/// Does the same with the status that `from` had before it was read, which changes the time of access.
Result<void> copy_attributes(const OpenPath& from, const FileStatus& st, const OpenPath& to, Owner owner);

/// Names an attribute, such as "mode", that `copy` in a mount does not have as copy_attributes() with kMayChange gives
/// it; empty if there is none. The time of access and the label of SELinux do not count: the system changes them.
Result<std::string> differing_attribute(const OpenPath& original, const OpenPath& copy);
/// That function returns this only if nothing else differs.
inline constexpr const char* kDifferingTime = "time of modification";
/// Gives `to` the extended attributes "user.*" of `from` that it lacks. If there are any, an error in `allowed` is
/// returned instead.
Result<void> add_user_xattrs(const OpenPath& from, const OpenPath& to, const Result<void>& allowed);
/// Whether folder `to` lets nobody in whom `from` keeps out.
bool is_as_closed(const OpenPath& from, const OpenPath& to);
/// Fails with kRefused if files from folder `from` could reach more users in folder `to`.
Result<void> check_keeps_private(const OpenPath& from, const OpenPath& to);

}  // namespace kinfs::daemon
