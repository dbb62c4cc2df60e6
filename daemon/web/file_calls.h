// The calls of the page's view of files.
#pragma once

#include "daemon/web/shown_tree.h"

namespace kinfs::daemon {

/// Returns {count, from, is_local, entries[{path, is_folder, is_local, time, size, copies}]}: a hundred names of the
/// folder at "path", from the index "from" on, the folders first. "find" leaves only the names that contain it. A file
/// has copies{count, at_risk, hosts, in_part, away} unless the count has failed; `uncounted` then says why.
Result<Json> list_files(const ShownTree& tree, const WebRequest& request);
/// Counts the copies of the files that this user can find. Returns {all, fewer, one, none, unknown, local, at_risk,
/// is_partial, files[{path, words}]}, with the first files that are at risk.
Result<Json> count_shown_files(const ShownTree& tree, const WebRequest& request);
/// Returns {entries[{path, is_folder, is_removed, time, size}]}: the last removals at and below "path", the latest
/// first.
Result<Json> list_removed(const ShownTree& tree, const WebRequest& request);

}  // namespace kinfs::daemon
