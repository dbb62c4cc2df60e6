// Compares the originals of an import with a mount that has files already. It changes nothing.
#pragma once

#include <map>
#include <set>

#include "daemon/cli/import/import_owners.h"
#include "daemon/cli/import/import_record.h"
#include "daemon/cli/import/originals.h"
#include "daemon/cli/local/ignored_files.h"
#include "daemon/cli/tree/file_count.h"

namespace kinfs::daemon {

/// Whether the top of a mount is as a new volume has it, so that it may get the attributes of the originals' folder.
bool is_untouched(const OpenPath& top);

/// Finds the version of a name in a mount that equals an original. It lists each folder once, so it misses later
/// siblings.
class TwinSearch {
 public:
  /// Returns the name in `to`, itself or a sibling, with the type and the bytes of `name` in `from`; empty if there is
  /// none. `st` is the original's. Fails if the original or the plain name cannot be read.
  Result<std::string> find(const OpenPath& from, const std::string& name, const FileStatus& st, const OpenPath& to);

 private:
  std::map<std::string, std::multimap<std::string, std::string>> siblings_;  // by folder, and by the start of the name
};

using ChangeStamp = std::tuple<ino_t, time_t, long>;  // with the time of the last change
ChangeStamp change_stamp_of(const FileStatus& st);
/// Originals and files in the mount that had the same bytes.
using EqualPairs = std::set<std::pair<ChangeStamp, ChangeStamp>>;

/// Paths are as those of IgnoredFiles.
struct ImportPlan {
  FileCount equal{"comparing"}, added{"counting"};
  std::vector<std::string> newer, older;  // differ, by the time of the original
  std::vector<std::string> own;           // differ too, but are this host's own files (per_host.h)
  std::vector<std::string> local_siblings;  // those of both lists that lie in local folders
  std::vector<std::string> like_siblings;   // equal a sibling, and not the file with their name
  std::vector<std::string> removed;       // are in the cluster's history, but no longer under their names
  std::vector<std::string> other_rights;  // the cluster's stay
  std::vector<std::string> obstacles;     // sentences with the way out
  /// Folders that would go from one user to another: a path for each pair of owners, in the mount and here.
  IdPairs other_owners;
  EqualPairs equal_pairs;
  IgnoredFiles local;  // the patterns to set, and the folders of the mount that must be local
  /// Folders that this host ignores, and the cluster shares. One with files of its own is set apart, under its name
  /// with kLocalSuffix. The others must add nothing.
  std::set<std::string> set_apart, only_equal;
  std::set<std::string> merged;  // those of `set_apart` whose new name is taken, here or in the mount

  bool differs(const std::string& path) const;
  /// Whether both name the same files and obstacles. The counts may differ.
  bool lists_the_same(const ImportPlan& other) const;
  void print() const;
};

/// `local`: the folders and patterns to keep local. `known`: from an earlier plan; these are not read again.
/// The plan leaves out the files that have arrived by `record`.
ImportPlan plan_import(const OpenPath& originals, const OpenPath& mount, const IgnoredFiles& local,
                       const ImportRecord& record, EqualPairs known);

}  // namespace kinfs::daemon
