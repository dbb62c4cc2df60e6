// The calls of the page that show and settle conflicts.
#pragma once

#include "daemon/web/shown_tree.h"

namespace kinfs::daemon {

/// Returns {count, may_be_more, list[{path, kind, hosts, writers, time, stamp}]}, for all volumes of the page.
Result<Json> list_conflicts(const ShownTree& tree, const WebRequest& request);
/// Returns the conflict at "path", with its stamp and files[{path, versions}]. For a single file, "base" is the text of
/// the ancestor or else of the first version, each version has its "diff" from that, and "merged" is the diff of a
/// merge that needs no decision. Otherwise a text has "overlaps", or "merge_note" says why not. Fails with kNotFound if
/// there is no such conflict.
///
/// "overlaps" is {step, hosts[2], parts, has_ancestor, has_last_line_end, next_host, obstacle}. It merges the version
/// number "step" with those before it. A part is a list of one merged text, or of the two sides of an overlap.
Result<Json> show_conflict(const ShownTree& tree, const WebRequest& request);
/// Keeps the version named "keep", those of "host", the "newest", "both", or with "merge" the changes of all. "stamp"
/// names the conflicts at or below "path", separated by commas. Nothing changes unless each still has its stamp.
Result<Json> settle_conflict(const ShownTree& tree, const WebRequest& request);
/// Takes the body as the result of the overlaps of "step", and merges the later versions into it. Returns the next
/// {overlaps} and changes nothing, or saves the file and returns {message}. Fails with kNotFound unless the conflict at
/// "path" still has its "stamp".
Result<Json> save_merge(const ShownTree& tree, const WebRequest& request);

}  // namespace kinfs::daemon
