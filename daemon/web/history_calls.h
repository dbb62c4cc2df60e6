// The calls of the page that browse the history.
#pragma once

#include <map>

#include "daemon/web/shown_tree.h"

namespace kinfs::daemon {

/// Returns {days, bytes, limit, versions} of this host's history.
Result<Json> history_size(const ShownTree& tree, const WebRequest& request);
/// For a file at "path", returns {unheard, count, interim, versions[{id, host, time, size, state, is_unfinished}]}, the
/// newest first. `interim` counts the versions that are left out as no saves; with "all", none is.
/// For a folder, returns {unheard, count, entries[{path, is_folder, is_removed, time, size}]}: its names "at" a time,
/// or else the present and the removed ones. "find" leaves only the names that contain it; without it, the removed
/// swap and lock files of editors are left out.
Result<Json> browse_history(const ShownTree& tree, const WebRequest& request);

using FolderEntries = std::map<std::string, Json>;  // by name
/// Returns the entries, without their paths, that the view of removed names has in a folder. A live folder that leads
/// to such names has the time 0.
Result<FolderEntries> removed_entries(const PastPath& folder);

}  // namespace kinfs::daemon
