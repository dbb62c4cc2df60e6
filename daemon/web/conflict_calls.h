// The calls of the page that show and settle conflicts.
#pragma once

#include "daemon/web/shown_tree.h"

namespace kinfs::daemon {

/// Returns {count, may_be_more, list[{path, kind, hosts, writers, time, stamp}]}, for all volumes of the page.
Result<Json> list_conflicts(const ShownTree& tree, const WebRequest& request);
/// Returns the conflict at "path", with its stamp and files[{path, versions}]. For a single file, "base" is the text of
/// the ancestor or else of the first version, each version has its "diff" from that, and "merged" is the diff of a
/// merge without overlaps. Fails with kNotFound if there is no such conflict.
Result<Json> show_conflict(const ShownTree& tree, const WebRequest& request);
/// Keeps the version named "keep", those of "host", the "newest", "both", or with "merge" the changes of all. "stamp"
/// names the conflicts at or below "path", separated by commas. Nothing changes unless each still has its stamp.
Result<Json> settle_conflict(const ShownTree& tree, const WebRequest& request);

}  // namespace kinfs::daemon
