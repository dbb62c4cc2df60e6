// Judges by a daemon's status whether the other hosts can fill its data directory again. It counts no files.
#pragma once

#include <string>

#include "daemon/base/status.h"

namespace kinfs::daemon {

/// Says why the host may have the only copy of a shared file, and how to change that. Returns nothing if each file has
/// another owner that is up, and is not known to lack anything. Local folders and the history do not count.
std::string last_copy_words(const Status& status);

}  // namespace kinfs::daemon
