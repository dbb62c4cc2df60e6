// Tells whether a program of this machine has a file open for writing.
//
// Threading: one thread.
#pragma once

#include "daemon/cli/tree/open_path.h"

namespace kinfs::daemon {

/// `file` is open for reading only. The kernel knows the answer for a local disk, and tells root and the file's owner.
/// In other cases, as on NFS and SMB, only the programs count that /proc shows to this user. A program that has opened
/// the file within the last second may then be missed.
bool has_writer(const OpenPath& file);

}  // namespace kinfs::daemon
