// Goes through the names of a volume as a mount shows them, directory by directory.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "daemon/cli/common/session.h"
#include "fs/format/entry.h"
#include "fs/format/tops.h"
#include "fs/merge/siblings.h"

namespace kinfs::daemon {

std::string join_path(const std::string& folder, std::string_view name);

/// The options of a command that goes through the tree.
struct WalkOptions {
  std::string socket;
  /// A file or directory in a kinfs mount. Unset: all volumes.
  std::optional<std::string> path;
  bool json = false;
};

struct WalkStart {
  std::string socket;      // of the daemon that serves the mount
  std::string top = "/";   // the path of the volume's top directory
  std::string path = "/";  // `top`, or below it
  std::string volume = kinfs::fs::kHomeName;
};
/// Fails with kRefused if the path lies in no mount of kinfs.
Result<WalkStart> start_of_walk(const WalkOptions& options);

/// Gets the names that one row shows, the path of the directory, and the row's own name.
using RowVisit = std::function<void(const kinfs::fs::View& view, const std::string& folder, std::string_view name)>;
/// Visits all rows below `top`, whose path is "/", but none in local folders. Fails as a scan does.
Result<void> walk_tree(Session& session, const kinfs::fs::DirectoryId& top, const RowVisit& visit);

}  // namespace kinfs::daemon
