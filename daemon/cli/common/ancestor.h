// The common ancestor of two siblings, from the history. It is read through the mount, with the rights of this user.
#pragma once

#include <string>

#include "storage/base/bytes.h"
#include "storage/base/result.h"

namespace kinfs::daemon {

/// Returns the path of the latest version from which both files stem. The paths name two versions of one conflict, in
/// one folder of a mount. Fails with kNotFound if the files were made apart, or no host in reach has that version. The
/// texts are for the user.
Result<std::string> ancestor_path(const std::string& one, const std::string& other);
/// Returns the content of that version. Also fails with kTooLarge beyond 64 MiB.
Result<Bytes> common_ancestor(const std::string& one, const std::string& other);

}  // namespace kinfs::daemon
