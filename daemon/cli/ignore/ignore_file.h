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
    std::string literal;  // the path that a line of Syncthing spells out for a file; empty if it has wildcards
  };
  std::vector<Line> lines;            // the last one that matches counts
  std::vector<std::string> troubles;  // the lines that no rule can stand for, each with the reason
  bool is_of_syncthing = false;

  /// Whether `path`, below the file's folder, is ignored; nullopt if no line speaks of it.
  /// `folds_case`: capital and small letters of ASCII are the same.
  std::optional<bool> ignores(std::string_view path, bool is_folder, bool folds_case = false) const;
  /// Returns the lines that match the folder `path`, and are no exceptions.
  std::vector<Line> lines_against(std::string_view path) const;
  std::vector<std::string> patterns() const;
  /// Returns the patterns of the lines of a .stignore that name a file without wildcards, sorted: `.env` as it is,
  /// `a/b` as `**/a/b`, and `/c` as it is. Such a line may name a folder too. With (?i), each letter becomes a class,
  /// such as [aA]. Returns none for a file of git.
  ///
  /// Leaves a line out if an earlier exception matches its path, or names such a file further down, as `!/a/.env` does
  /// for `.env`. An exception for another folder, such as `!/a`, does not count.
  std::vector<std::string> literal_files() const;
};

/// A name with "stignore" or "stglobalignore" in it means Syncthing's syntax. Fails if the file cannot be read, or is
/// a symbolic link or no plain text. Fails with kTooLarge only if it stands for more than 4096 patterns.
Result<IgnoreFile> read_ignore_file(const std::string& path);
/// Does the same for a file of excludes_of_git(), in the syntax of git, and follows symbolic links.
Result<IgnoreFile> read_exclude_file(const std::string& path);

}  // namespace kinfs::daemon
