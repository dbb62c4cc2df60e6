// Finds the directories in which names were removed lately, by this host's history.
//
// Threading: the thread of the node.
#pragma once

#include <functional>
#include <vector>

#include "daemon/host/past/table.h"

namespace kinfs::daemon {

/// Returns up to 200 directories that `is_wanted` accepts, about in the order of their last removal, the latest first.
/// It reads a bounded part of the table, so it may pass over removals among many thousands of other changes.
Result<std::vector<fs::DirectoryId>> directories_with_removals(
    const PastTable& table, const std::function<bool(const fs::DirectoryId&)>& is_wanted);

}  // namespace kinfs::daemon
