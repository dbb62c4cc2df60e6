// Writes the trees in a data directory as plain files, with the names and attributes that a mount would show.
//
// Invariants:
//  - A file gets its own name only when all of its bytes are written and have matched their hashes.
//  - Nothing is overwritten, and nothing is written through a symbolic link.
//  - Each thing that is missing is named on standard error and counted; the export goes on. Standard output names the
//    parts that no export writes, such as the history.
//  - The depth of a tree costs neither stack nor descriptors.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <vector>

#include "cluster/core/upkeep/tree_shape.h"
#include "daemon/cli/export/stored_tree.h"
#include "daemon/cli/tree/file_count.h"
#include "daemon/cli/tree/open_path.h"
#include "fs/merge/siblings.h"

namespace kinfs::daemon {

class TreeExport {
 public:
  explicit TreeExport(const ExportSources& sources) : sources_(sources) {}

  /// Writes home into `to`, and all else into new folders there. Then gives `to` the attributes of home.
  void everything(const OpenPath& to, bool with_snapshots);
  /// Prints and counts the error, if there is one.
  void note(const Result<void>& done);

  struct Outcome {
    FileCount whole{"exporting"};
    std::uint64_t problems = 0;
    std::uint64_t incomplete_files = 0;  // among the problems
    std::uint64_t siblings = 0;
    std::uint64_t other_owners = 0;  // files that this user could not give to their owners
  };
  const Outcome& outcome() const { return outcome_; }

 private:
  using Folders = std::vector<std::pair<std::string, fs::DirectoryId>>;
  /// The contents of the rows that the written trees have left out.
  struct Rest {
    std::set<fs::DirectoryId> folders, named;  // with files; and those to which a name in one of these leads
    std::set<Bytes> snapshots;                 // the pools that have records
    std::uint64_t keys = 0, orphans = 0;
  };

  /// Writes the files of one directory, and returns its folders.
  Folders files(const fs::DirectoryId& directory, const OpenPath& to);
  /// Writes these folders into `to`, with all that is below them.
  Result<void> folders(Folders all, const OpenPath& to);
  Rest survey();
  void snapshots(std::set<Bytes> unlisted, const OpenPath& to, bool writes);
  void name_other_holders(const fs::DirectoryId& top, const std::string& path);
  /// Returns the name under which a file is written, and says so if it is not sound.
  std::string name_by_trust(Trust trust, const OpenPath& to, const std::string& name);
  /// Writes each volume but home into a new folder in `to`, and prints where.
  void other_volumes(const OpenPath& to);
  /// Writes the directories with files that no other call has reached, into a new folder in `to`. Damage leaves
  /// such directories, and so does a daemon that stopped while it merged the changes of two hosts.
  void strays(const Rest& rest, const OpenPath& to);
  Result<void> finish_folder(const fs::DirectoryId& id, const OpenPath& to);
  Result<void> linked(const fs::Shown& pointer, const OpenPath& to);
  Result<void> file(const fs::Entry& entry, const OpenPath& to, const std::string& name);
  Result<void> regular(const fs::Entry& entry, const OpenPath& to, const std::string& name);
  /// Returns the number of bytes that are missing.
  Result<std::uint64_t> blocks(const fs::Entry& entry, const cluster::Subtree& part, const OpenPath& to);
  void give_attributes(const fs::Entry& entry, const OpenPath& to, const std::string& name);

  const ExportSources& sources_;
  std::unique_ptr<StoredTree> tree_;  // that is being written; the next two belong to it
  std::set<fs::DirectoryId> seen_;
  std::map<std::pair<fs::DirectoryId, std::string>, std::string> first_paths_;  // by body, and the name in it
  Outcome outcome_;
};

}  // namespace kinfs::daemon
