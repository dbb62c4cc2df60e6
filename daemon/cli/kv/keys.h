// kinfs keys: lists the keys of a volume.
#pragma once

#include "daemon/cli/kv/kv.h"

namespace kinfs::daemon {

/// `options.key` is the prefix. Returns the exit code.
int kv_keys(const KvOptions& options);

}  // namespace kinfs::daemon
