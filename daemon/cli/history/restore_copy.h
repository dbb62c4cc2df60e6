// `kinfs restore --to`: copies a tree from below .kinfs, with the rights of this user, and replaces nothing.
#pragma once

#include <filesystem>
#include <set>
#include <string>

#include "storage/base/result.h"

namespace kinfs::daemon {

struct CopyCounts {
  std::size_t copied = 0, failed = 0;
};

/// Copies those paths at and below `source` that are in `only`. Says on stderr what fails, and goes on with the rest.
/// Passes over equal files, so the same command continues a copy. Fails if a folder above cannot be opened.
Result<CopyCounts> copy_from_history(const std::filesystem::path& source, const std::filesystem::path& target,
                                     std::set<std::string> only);

}  // namespace kinfs::daemon
