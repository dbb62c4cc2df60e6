// Finds the files of a tree that its ignore files name, and which of them local folders can keep from other hosts.
#pragma once

#include <map>

#include "daemon/cli/files/ignore_file.h"
#include "daemon/cli/files/open_path.h"

namespace kinfs::daemon {

/// Stands for every name: only wildcards match it.
inline constexpr char kAnyFolderName[] = "\1\1\1\1\1\1\1\1\1\1\1\1\1\1\1\1\1";

/// Paths are relative to the top of the tree, and sorted. Those of folders end with a slash; that of the top is empty.
struct IgnoredFiles {
  std::map<std::string, std::vector<std::string>> patterns;  // by the folder of their ignore file
  std::vector<std::string> folders;                          // that these patterns make local
  std::vector<std::string> others;                           // are ignored, but no rule can keep them
  std::vector<std::string> troubles;                         // lines and files that do not count, each with the reason
  /// By their folders. The sources of their lines are relative too, because an import renames the top.
  std::multimap<std::string, IgnoreFile> files;
  /// Names a line that would make new folders of every name local, and says so; empty if there is none. A .gitignore
  /// counts only at the top of a volume: further down, caches such as .venv ignore their own contents in that way.
  std::string catch_all;
};

/// Goes by each .gitignore and .stignore of the tree; or by `only`, as if that were the one ignore file of `top`.
/// A folder with files that git tracks gets an exception, in the patterns of the folder above it.
IgnoredFiles find_ignored(const OpenPath& top, const IgnoreFile* only = nullptr);

/// Prints the heading with the number of the paths, and the first `most` of them. Prints nothing if there are none.
void print_paths(const std::string& heading, const std::vector<std::string>& paths, std::size_t most = 50);

}  // namespace kinfs::daemon
