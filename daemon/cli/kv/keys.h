// kinfs keys: lists the keys of a volume.
#pragma once

#include "daemon/cli/common/volume_lookup.h"
#include "daemon/cli/kv/kv.h"

namespace kinfs::daemon {

/// `options.key` is the prefix. Returns the exit code.
int kv_keys(const KvOptions& options);
/// Fails with kRefused if the volume has keys, or if a host that may have some does not answer.
Result<void> check_has_no_keys(Session& session, const Volume& volume);

}  // namespace kinfs::daemon
