// Moves the files of an ordinary folder into a mount.
//
// An original goes only after these steps, all in one run. So after a kill or a power cut at any moment, each file is
// whole in at least one of the two places, and the same call goes on.
//
//  1. All folders are made and all patterns set, before the first file. Whether a file is shared therefore does not
//     depend on which originals are left. Ignore files go last, so that a later run asks the same questions.
//  2. The original's stamp is taken, and no program has it open for writing.
//  3. A file in the mount is read, and has the same bytes. A new copy is compared, with its attributes, before it gets
//     its name, and replaces nothing. A file that differs from the cluster's is put beside that, and must be found
//     among the siblings afterwards. A sibling ends only as any conflict does, and then goes to the history.
//  4. The copy is on disk: its blocks by fsync(2) of the file, and its name and path by that of its folder. That holds
//     in a local folder too, whose store is on this host alone. A mount syncs only the names that it has written
//     itself, and seeded blocks come through no mount. So the file system of the data directory is synced as well.
//     A laptop may evict the copy later, but only once its owners have it on their disks (cluster/core/upkeep/room.h).
//  5. The record (import_record.h) is on disk.
//  6. The copy is still there, and remove_original() finds the stamp of step 2, and no writer. A write after step 2
//     has changed the stamp, or its program still has the file open. Both keep the original.
//
// All names of a file with hard links pass step 5 before one of them goes. A later run thus finds the remaining names
// linked, and the room of the file is free at once. Without `moves`, step 6 waits until all files have passed step 5.
//
// An original whose copy has been changed or removed fails step 3 or 6. It is neither copied again nor removed. No copy
// comes into a folder that more users can enter than that of its original.
#pragma once

#include <string>

#include "daemon/cli/import/import_plan.h"
#include "daemon/cli/local/ignored_files.h"

namespace kinfs::daemon {

struct ImportJob {
  const IgnoredFiles& local;         // its patterns are set on the way
  std::string place;                 // where the volume is mounted for now
  const ImportPlan* plan = nullptr;  // null if the mount has no files but those of this import
  bool moves = false;
  /// Is called with the path of each file, before its turn.
  std::function<void(const std::string&)> prepare = {};
};

/// Moves the contents of `originals` to `mount`, and removes `originals`. Prints the outcome; returns an exit code.
int import_folder(const OpenPath& originals, const OpenPath& mount, const ImportJob& job);
/// Does the same for early files (user_mounts.h). The mount is in use, so its folders keep their attributes, and each
/// original goes if its own copy is verified.
int import_early_files(const std::string& originals, const std::string& mount);

}  // namespace kinfs::daemon
