// Takes the files of an ordinary folder into a mount, for kinfs init --import.
//
// Invariants:
//  - No original is removed before all have a copy on disk that was read back and compared, with its attributes.
//  - An original that has changed since the comparison stays, and nothing in the mount is overwritten.
// There is no state on disk, so the same call continues an import that was interrupted.
#pragma once

#include <string>

namespace kinfs::daemon {

/// Moves the contents of `originals` to `mount`, and removes `originals`. Prints the outcome; returns an exit code.
int import_folder(const std::string& originals, const std::string& mount);
/// Does the same for early files (user_mounts.h). The mount is in use, so its folders keep their attributes, and each
/// original goes if its own copy is verified.
int import_early_files(const std::string& originals, const std::string& mount);

}  // namespace kinfs::daemon
