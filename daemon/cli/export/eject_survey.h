// Looks at a mount before kinfs eject copies it. It changes nothing.
#pragma once

#include "daemon/base/status.h"
#include "daemon/cli/tree/open_path.h"

namespace kinfs::daemon {

/// Fails with kNoSpace unless the disk of `copies` has room for all of `mount`, apart from what `copies` has already.
/// Otherwise prints the things that plain files will lack. Leaves unreadable files to the copy, which names them.
Result<void> survey_for_eject(const OpenPath& mount, const OpenPath& copies, const Status& status);

}  // namespace kinfs::daemon
