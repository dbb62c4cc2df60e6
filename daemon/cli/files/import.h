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

}  // namespace kinfs::daemon
