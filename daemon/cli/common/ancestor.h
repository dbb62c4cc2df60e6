// The common ancestor of two siblings, from the history. It is read through the mount, with the rights of this user.
#pragma once

#include <string>

#include "storage/base/bytes.h"
#include "storage/base/result.h"

namespace kinfs::daemon {

/// Returns the content of the latest version from which both files stem. The paths name two versions of one conflict,
/// in one folder of a mount. Fails with kNotFound if the files were made apart, or no host in reach has that version;
/// and with kTooLarge beyond 64 MiB. The texts are for the user.
Result<Bytes> common_ancestor(const std::string& one, const std::string& other);

}  // namespace kinfs::daemon
