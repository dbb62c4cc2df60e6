// The calls of the page for snapshots. restore_calls.h restores them.
#pragma once

#include "daemon/web/shown_tree.h"

namespace kinfs::daemon {

/// Returns {list[{name, path, time, host, files, bytes, complete}]}, the newest first: the snapshots that have "path",
/// or a folder below it. The figures of another user's snapshot are left out.
Result<Json> list_shown_snapshots(const ShownTree& tree, const WebRequest& request);
/// Makes the snapshot "name" of the folder at "path"; with "undo", removes it.
Result<Json> change_snapshot(const ShownTree& tree, const WebRequest& request);

}  // namespace kinfs::daemon
