// Reads the ignore files of git and Syncthing, as patterns of gitignore(5).
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "storage/base/result.h"

namespace kinfs::daemon {

struct IgnoreFile {
  struct Line {
    std::string pattern;  // is valid; with "!" for an exception
    std::string source;   // "FILE:NUMBER: TEXT"
  };
  std::vector<Line> lines;            // the last one that matches counts
  std::vector<std::string> troubles;  // the lines that no rule can stand for, each with the reason
  bool is_of_syncthing = false;

  /// Whether `path`, below the file's folder, is ignored; nullopt if no line speaks of it.
  std::optional<bool> ignores(std::string_view path, bool is_folder) const;
  /// Returns the lines that match the folder `path`, and are no exceptions.
  std::vector<Line> lines_against(std::string_view path) const;
  std::vector<std::string> patterns() const;
};

/// A name with "stignore" or "stglobalignore" in it means Syncthing's syntax. Fails if the file cannot be read, or is
/// a symbolic link or no plain text.
Result<IgnoreFile> read_ignore_file(const std::string& path);

}  // namespace kinfs::daemon
