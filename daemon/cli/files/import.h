// Moves the files of an ordinary folder into a mount.
//
// Invariants:
//  - No original is removed before all have a copy on disk that was read back and compared, with its attributes. A file
//    that the cluster had before counts as the copy if it has the same bytes.
//  - An original that has changed since the comparison stays, and nothing in the mount is overwritten.
//  - No copy comes into a folder that more users can enter than that of its original.
// There is no state on disk, so the same call continues an import that was interrupted.
#pragma once

#include <string>

#include "daemon/cli/files/ignored_files.h"
#include "daemon/cli/files/import_plan.h"

namespace kinfs::daemon {

/// Opens the folder with the originals, unless it is a symbolic link.
Result<OpenPath> open_originals(const std::string& path);
/// Moves the contents of `originals` to `mount`, and removes `originals`. Sets the patterns of `local` on the way.
/// `plan` is null if the mount has no files but those of this import. Prints the outcome; returns an exit code.
int import_folder(const OpenPath& originals, const OpenPath& mount, const IgnoredFiles& local, const ImportPlan* plan);
/// Does the same for early files (user_mounts.h). The mount is in use, so its folders keep their attributes, and each
/// original goes if its own copy is verified.
int import_early_files(const std::string& originals, const std::string& mount);

}  // namespace kinfs::daemon
