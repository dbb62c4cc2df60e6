// Programs that keep one file open for seconds, and save it again and again from their memory, as a database does.
// Other programs of their mounts read the file, append to it, rename it and change its mode meanwhile, and an enemy
// does harm. With RunOptions::imports, each host also imports versions of the file, and renames folders to names that
// make them local, while other hosts append in them.
//
// Nobody removes a line. Promise held: each line that such a program has saved is in some version in the end.
#pragma once

#include "sim/workload.h"

namespace kinfs::sim {

/// Runs these programs in a cluster of their own. Returns `result` with the violations of that run added.
RunResult with_writers(RunResult result, const RunOptions& options);

}  // namespace kinfs::sim
