// Finds the files of a tree that its ignore files name, and which of them local folders can keep from other hosts.
#pragma once

#include <map>
#include <set>

#include "daemon/cli/ignore/ignore_file.h"
#include "daemon/cli/local/local_calls.h"

namespace kinfs::daemon {

/// Paths are relative to the top of the tree, and sorted. Those of folders end with a slash; that of the top is empty.
struct IgnoredFiles {
  std::map<std::string, ScopedPatterns> patterns;            // by the folder of their ignore file
  std::vector<std::string> folders;                          // that these patterns make local
  std::set<std::string> own_folders;                         // those that no pattern for all hosts makes local
  std::vector<std::string> others;                           // are ignored, but no pattern keeps them
  std::set<std::string> offered;                             // those of `others` that a LocalChoice can keep
  /// The names of single files in a .stignore, as file rules, by the folder of that file.
  std::map<std::string, std::vector<std::string>> file_rules;
  std::set<std::string> own_files;  // those of `others` that these rules match; other hosts still store them
  std::vector<std::string> troubles;                         // lines and files that do not count, each with the reason
  /// Names an ignore file with too many patterns, and the way out; empty if there is none. It is a trouble too.
  std::string oversized;
  /// The desktop's trash must be shared (is_trash_name()). So the files of these go to one of `folders`, which has the
  /// same name with kLocalSuffix.
  std::set<std::string> trashes;
  /// By their folders. The sources of their lines are relative too, because an import renames the top.
  std::multimap<std::string, IgnoreFile> files;

  void print_patterns() const;
};

/// Which of the ignored folders are to be local.
struct LocalChoice {
  bool all_lines = false;  // each line of a .gitignore or .stignore becomes a pattern
  /// The ignored folders that fs::is_marked_cache() or a name such as node_modules shows to be caches, and the lines
  /// for such names.
  bool caches = false;
  std::set<std::string> folders = {};  // some of IgnoredFiles::offered; each gets a pattern for just its path

  bool operator==(const LocalChoice&) const = default;
};

/// Goes by each .gitignore and .stignore of the tree. The other files that git reads name ignored paths too, but their
/// lines become no patterns: those of excludes_of_git(), and each .gitignore above `top` in its repository.
/// A folder with files that git tracks gets an exception, in the patterns of the folder above it.
///
/// A .gitignore speaks for a project, on all hosts. These speak for this host alone: a .stignore; a line that matches
/// every name, unless its folder is a cache; and the .gitignore of `top`, which may be a home directory.
IgnoredFiles find_ignored(const OpenPath& top, const LocalChoice& choice);
/// Does the same with all lines of `only`, as if that were the one ignore file, and `top` the folder of a project.
/// Passes the trash over.
IgnoredFiles find_ignored(const OpenPath& top, const IgnoreFile& only);

/// Returns the pattern for just the folder `name`, directly in the pattern's folder.
std::string pattern_for(const std::string& name);

/// Prints the heading with the number of the paths, and the first `most` of them. Prints nothing if there are none.
void print_paths(const std::string& heading, const std::vector<std::string>& paths, std::size_t most = 50);

}  // namespace kinfs::daemon
