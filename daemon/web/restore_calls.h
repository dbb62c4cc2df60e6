// The calls of the page that bring files back. Each takes a "path", and a "version" of it, a "snapshot" or a time
// "at". With none of these, it means the last removal, which replaces nothing.
#pragma once

#include "daemon/web/shown_tree.h"

namespace kinfs::daemon {

/// Returns {stamp, at, missing, replaced[{path, time, size}]}: how many names would come back, and which present files
/// would give way. Returns {only_as_copy} for a version that did not have this name, such as a sibling.
/// "reverted" lists the folders that would get other owners or permissions.
Result<Json> preview_restore(const ShownTree& tree, const WebRequest& request);
/// Runs `kinfs restore`, unless a present file has changed since the preview that gave "stamp".
Result<Json> restore_in_place(const ShownTree& tree, const WebRequest& request);
/// Puts a version of a file beside it, under a new name.
Result<Json> restore_as_copy(const ShownTree& tree, const WebRequest& request);

}  // namespace kinfs::daemon
