// Finds a path in the folder .kinfs of its mount, and makes requests there (fs/past/control.h).
#pragma once

#include <filesystem>

#include "fs/past/control.h"

namespace kinfs::daemon {

struct PastPath {
  std::filesystem::path mount;
  std::filesystem::path below;  // empty for the mount itself
  std::filesystem::path live() const { return below.empty() ? mount : mount / below; }
  /// Returns the path in a view, such as "removed".
  std::filesystem::path in(const std::string& view) const {
    return PastPath{mount / fs::kPastFolder / view, below}.live();
  }
};

/// `path` need not exist, and a symbolic link at its end is not followed. Fails with kRefused outside of mounts, and
/// with kUnsupported if the mount shows no history.
Result<PastPath> past_path(const std::string& path);
/// Makes a request at a folder below .kinfs. Fails with kNotFound if there is no such folder.
Result<fs::PastAnswer> ask_past(const std::string& folder, const fs::PastRequest& request);

}  // namespace kinfs::daemon
