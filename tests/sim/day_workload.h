// Two days on which a laptop and a host at home work apart, each followed by an evening on which people settle the
// conflicts. Calls come one after the other and must all succeed, so day_model.h knows the exact result: names, texts
// and modes. That finds what file_workload.h must let pass: false siblings, removed files that return, duplicates, and
// siblings whose names change.
//
// A file is saved up to 100 times in a row, in the ways of several editors. Files are moved, also to names that others
// had, and mounts die between calls.
//
// With --hosts above 3, all three mounts may be on laptops, which reach their server only in the end.
#pragma once

#include "sim/workload.h"

namespace kinfs::sim {

/// Runs that in a world of its own, and adds its findings to `result`.
RunResult with_days(RunResult result, const RunOptions& options);

}  // namespace kinfs::sim
